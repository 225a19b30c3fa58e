/** How the REPL formats responses and help. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { answerOf } from "../../../src/cli/repl/answer-text.ts";
import { helpAnswer } from "../../../src/cli/repl/help-text.ts";
import type { TypedRequest } from "../../../src/cli/repl/typed-line.ts";
import { factsOf, typedName } from "../../../src/cli/repl/verb-usage.ts";
import { RespError } from "../../../src/protocol/resp/resp-reply.ts";
import type { RespReply } from "../../../src/protocol/resp/resp-reply.ts";
import { tableVerbs } from "../../../src/protocol/verbs/verbs.ts";

const pipe = { isTerminal: false, hasColors: false };
const terminal = { isTerminal: true, hasColors: false };
const colors = { isTerminal: true, hasColors: true };
const pushedAtMs = Date.UTC(2026, 10, 21, 6, 35, 49, 123);

suite("record responses, worded as in Warehouse", () => {
  for (const [status, copies, text] of [
    ["created", 2, "Created (2 replicas)"],
    ["created", 1, "Created (1 replicas)"],
    ["updated", 3, "Updated (3 replicas)"],
    ["deleted", 2, "Deleted (2 replicas)"],
    ["missing", 0, "Not found"],
  ] as const) {
    test(`the status "${status}" is shown as "${text}"`, () => {
      const answer = answerOf(asked("SET"), map({ status, copies, version: 5 }), pipe);
      assert.deepEqual(answer, { text, succeeded: true });
    });
  }

  test('an error is shown as "Error:" and its message, without its code', () => {
    const error = new RespError("BADKEY Key is not a proper UUID4");
    const text = "Error: Key is not a proper UUID4";
    assert.deepEqual(answerOf(asked("SET"), error, pipe), { text, succeeded: false });
  });

  test("GET writes exact bytes to a pipe, but escaped text or hexadecimal to a terminal", () => {
    const get = (bytes: Buffer, screen: typeof pipe): unknown =>
      answerOf(asked("GET"), map({ status: "found", value: bytes }), screen).text;
    const plain = Buffer.from(`'{"name": "Chapayev's Mustache comb"}'`);
    assert.equal(get(plain, terminal), plain.toString());
    assert.deepEqual(get(plain, pipe), plain);
    const evil = Buffer.from("a\tb\n\u001b[2Jc\u009b");
    assert.equal(get(evil, terminal), "a\tb\n\\u001b[2Jc\\u009b");
    assert.deepEqual(get(evil, pipe), evil);
    const binary = Buffer.from([0xff, 0x00]);
    assert.equal(get(binary, terminal), "0xff00");
    assert.deepEqual(get(binary, pipe), binary);
    assert.equal(get(Buffer.alloc(0), terminal), "");
  });

  test('a missing record prints "Not found" and does not count as a failure', () => {
    const answer = answerOf(asked("GET"), map({ status: "missing", value: null }), pipe);
    assert.deepEqual(answer, { text: "Not found", succeeded: true });
  });
});

suite("queue and session responses", () => {
  test("a single result is shown as name-value pairs, and ids have no digit separators", () => {
    const text = answerOf(asked("queue.push"), map({ task: 1234567, duplicate: false }), pipe).text;
    assert.equal(text, "task       1234567\nduplicate  no");
  });

  test("durations are shown in seconds, times in UTC, and unset values as a dash", () => {
    const stats = { queue: "emails", leaseMs: 1_500, deadLetter: null, createdAtMs: pushedAtMs };
    const text = answerOf(asked("queue.stats"), map({ ...stats, nextPushedAtMs: 0 }), pipe).text;
    assert.deepEqual(String(text).split("\n"), [
      "queue           emails",
      "lease           1.5 s",
      "dead letter     -",
      "created at      2026-11-21 06:35:49.123Z",
      "next pushed at  -",
    ]);
  });

  test("tasks are shown as a table with one line each, and payloads as text or hexadecimal", () => {
    const task = { task: 17, priority: 2n ** 63n - 1n, pushedAtMs };
    const tasks = [
      map({ ...task, payload: "hello\nworld" }),
      map({ ...task, task: 18, payload: Buffer.from([0xff]) }),
    ];
    const text = answerOf(asked("queue.pop"), map({ tasks }), pipe).text;
    assert.deepEqual(String(text).split("\n"), [
      "task             priority  pushed at                 payload",
      "  17  9223372036854775807  2026-11-21 06:35:49.123Z  hello\\u000aworld",
      "  18  9223372036854775807  2026-11-21 06:35:49.123Z  0xff",
    ]);
  });

  test("table headers are bold when colours are enabled", () => {
    const reply = map({ kinds: [map({ kind: "order", number: 1 })] });
    const text = answerOf(asked("session.kinds"), reply, colors).text;
    assert.equal(text, "\u001b[1mkind   number\u001b[0m\norder       1");
  });

  test("the other fields of a list response are shown above its table", () => {
    const member = { source: "n1", kind: "self" };
    const reply = map({ name: "default", members: [map(member)], total: 3 });
    const text = answerOf(asked("doc.status"), reply, pipe).text;
    assert.deepEqual(String(text).split("\n"), [
      "name   default",
      "total  3",
      "",
      "source  kind",
      "n1      self",
    ]);
  });

  test("the queue list shows only the columns that fit on a line", () => {
    const queue = { queue: "a", implementation: "fifo", maxSize: null, waiting: 3, dead: 0 };
    const text = String(
      answerOf(asked("queue.list"), map({ queues: [map({ ...queue })] }), pipe).text,
    );
    assert.match(text, /^queue +implementation +order +paused +waiting +delayed +leased +dead /);
    assert.ok(!text.includes("max size"));
  });

  test('an empty list is shown as "No tasks" or as a dash', () => {
    const text = answerOf(asked("queue.pop"), map({ tasks: [] }), pipe).text;
    assert.equal(text, "No tasks");
    const lost = answerOf(asked("queue.ack"), map({ settled: 1, lost: [] }), pipe).text;
    assert.equal(lost, "settled  1\nlost     -");
    const some = answerOf(asked("queue.ack"), map({ settled: 1, lost: [7, 9] }), pipe).text;
    assert.equal(some, "settled  1\nlost     7, 9");
  });

  test("each record of a session is shown on its own line", () => {
    const session = { session: "{t}0000000000000001", epoch: 5, records: ["one", "two"] };
    const expected = [
      "session   {t}0000000000000001",
      "epoch     5",
      "record 1  one",
      "record 2  two",
    ];
    const one = answerOf(asked("session.get"), map(session), pipe).text;
    assert.deepEqual(String(one).split("\n"), expected);
    const sessions = [map(session), map(session)];
    const two = answerOf(asked("session.take"), map({ sessions }), pipe).text;
    assert.deepEqual(String(two).split("\n"), [...expected, "", ...expected]);
  });
});

suite("workflow responses", () => {
  const atMs = Date.UTC(2026, 0, 1);
  const run = { id: "order-7", state: "waiting", version: 1, restarts: 0, createdAtMs: atMs };

  test("workflow get shows what the run waits for, a line for each step, and the errors", () => {
    const step = { type: "step", state: "waiting", attempts: 0, startedAtMs: atMs, errors: [] };
    const errors = [map({ atMs, message: "declined" })];
    const steps = [
      { name: "charge", state: "done", attempts: 2, endedAtMs: atMs + 120, output: "7", errors },
      { name: "approved", type: "waitFor", untilMs: atMs + 1_000 },
    ].map((fields) => map({ ...step, ...fields }));
    const signals = [map({ name: "note", atMs })];
    assert.deepEqual(lines("workflow.get", { ...run, input: '"pear"', steps, signals }), [
      "id             order-7",
      "state          waiting",
      "waits for      signal approved, until 2026-01-01 00:00:01.000Z",
      "version        1",
      "started at     2026-01-01 00:00:00.000Z",
      'input          "pear"',
      "unused signal  note, sent at 2026-01-01 00:00:00.000Z",
      "",
      "step      type     state    started at                   took  attempts  output",
      "charge    step     done     2026-01-01 00:00:00.000Z  0.120 s         2  7",
      "approved  waitFor  waiting  2026-01-01 00:00:00.000Z        -         -  -",
      "",
      "step    type  failed at                 error",
      "charge  step  2026-01-01 00:00:00.000Z  declined",
    ]);
  });

  test("workflow list and workflow result show the error of a failed run", () => {
    const failed = { state: "failed", error: map({ name: "Error", message: "no stock" }) };
    const [, row = ""] = lines("workflow.list", { runs: [map({ ...run, ...failed })] });
    assert.match(row, /^order-7 +failed +2026-01-01 .* no stock$/);
    assert.deepEqual(lines("workflow.result", failed), ["state  failed", "error  Error: no stock"]);
  });
});

suite("help", () => {
  test("help lists and explains every verb except those for workers", () => {
    const all = String(helpAnswer("", pipe).text);
    for (const verb of tableVerbs) {
      if (verb === "workflow.turn" || verb === "workflow.receipt") {
        assert.ok(!all.includes(verb.replace(".", " ")), "worker verbs are omitted");
        continue;
      }
      assert.ok(all.includes(`  ${typedName(verb)}`), verb);
      for (const topic of [typedName(verb), verb.toUpperCase()]) {
        const { text, succeeded } = helpAnswer(topic, pipe);
        assert.ok(succeeded && String(text).includes(factsOf(verb).help), topic);
        for (const field of factsOf(verb).fields) assert.ok(String(text).includes(field.help));
      }
    }
    for (const name of ["SET key value", "GET key", "DELETE key", "exit", "auth token"])
      assert.ok(all.includes(`  ${name}`), name);
  });

  test("help accepts a command group or a record command as its topic", () => {
    const group = String(helpAnswer("session", pipe).text);
    assert.ok(group.includes("session new kind") && !group.includes("queue push"));
    assert.match(String(helpAnswer("set", pipe).text), /^SET key value\n/);
  });

  test("help for an unknown command fails and suggests the closest one", () => {
    const { text, succeeded } = helpAnswer("queue psh", pipe);
    assert.equal(succeeded, false);
    assert.equal(text, 'Error: unknown command "queue psh"; did you mean queue push?');
  });
});

function lines(verb: TypedRequest["verb"], fields: Record<string, unknown>): string[] {
  return String(answerOf(asked(verb), map(fields), pipe).text).split("\n");
}

function asked(verb: TypedRequest["verb"]): TypedRequest {
  return {
    kind: "request",
    verb,
    words: [],
    writes: false,
    takesRequestId: false,
    onlyOnce: false,
  };
}

/** Builds a map as a node sends it, with keys and text as bulk strings. */
function map(fields: Readonly<Record<string, unknown>>): Map<RespReply, RespReply> {
  return new Map(Object.entries(fields).map(([name, value]) => [Buffer.from(name), sent(value)]));
}

function sent(value: unknown): RespReply {
  if (typeof value === "string") return Buffer.from(value);
  return Array.isArray(value) ? value.map(sent) : (value as RespReply);
}
