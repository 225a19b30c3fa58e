/** How the arguments of a RESP command are parsed into a verb's request. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { must } from "../../../src/base/assert.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { RespDecoder } from "../../../src/protocol/resp/resp-decoder.ts";
import { type TableVerb, tableVerbs, verbs } from "../../../src/protocol/verbs/verbs.ts";
import type { Call } from "../../../src/server/resp/call.ts";
import { requestIdOf } from "../../../src/server/resp/command.ts";
import { commandTable } from "../../../src/server/resp/command-table.ts";
import { type ParsedRequest, VerbParser } from "../../../src/server/resp/verb-call.ts";
import { request } from "../test-server.ts";
import { byRound } from "../../support/round.ts";

function callOf(verb: TableVerb, words: readonly string[]): Call {
  const decoder = new RespDecoder();
  decoder.push(Buffer.from(request(verb, ...words), "latin1"));
  assert.equal(decoder.next(), "command");
  return decoder;
}

function parse(verb: TableVerb, ...words: readonly string[]): ParsedRequest {
  return new VerbParser(verb.toUpperCase(), verbs[verb].fields).parse(callOf(verb, words));
}

function priority(text: string): unknown {
  return parse("queue.push", "q", "", "PRIORITY", text)["priority"];
}

function delay(text: string): unknown {
  return parse("queue.push", "q", "", "DELAY", text)["delayMs"];
}

const table = new Map(commandTable().map((command) => [command.name, command]));

function idIn(verb: TableVerb, line: string): string | undefined {
  const command = must(table.get(verb.toUpperCase()));
  return requestIdOf(command, callOf(verb, line.split(" ")))?.toString();
}

suite("parsing RESP arguments", () => {
  test("positional fields come first, and options follow in any order and any case", () => {
    const payload = Buffer.from("hello");
    assert.deepEqual(parse("queue.push", "jobs", "hello"), { queue: "jobs", payload });
    const wanted = { queue: "jobs", payload, priority: -7, delayMs: 250, dedup: "é" };
    const dedup = Buffer.from("é", "utf8").toString("latin1");
    const options = [
      ["PRIORITY", "-7"],
      ["delay", "0.25"],
      ["Dedup", dedup],
    ];
    for (const order of [
      [0, 1, 2],
      [2, 1, 0],
      [1, 2, 0],
    ])
      assert.deepEqual(
        parse("queue.push", "jobs", "hello", ...order.flatMap((i) => options[i] ?? [])),
        wanted,
      );
  });

  test("an option keyword can be the value of a positional field", () => {
    const payload = Buffer.from("PRIORITY");
    assert.deepEqual(parse("queue.push", "DELAY", "PRIORITY", "PRIORITY", "1"), {
      queue: "DELAY",
      payload,
      priority: 1,
    });
  });

  test("a reused parser returns the right queue name for repeated and changing names", () => {
    const decoder = new RespDecoder();
    const parser = new VerbParser("QUEUE.COUNT", verbs["queue.count"].fields);
    const names = [
      "a",
      "a",
      "b",
      "ab",
      "a",
      "",
      "x".repeat(64),
      "x".repeat(65),
      "x".repeat(64),
      "y".repeat(300),
    ];
    decoder.push(Buffer.from(names.map((name) => request("QUEUE.COUNT", name)).join("")));
    for (const name of names) {
      assert.equal(decoder.next(), "command");
      assert.deepEqual(parser.parse(decoder), { queue: name });
    }
  });

  // The grammars are tested in test/protocol/int64.test.ts and test/base/time/duration.test.ts.
  test("priorities are parsed exactly over the 64-bit range", async () => {
    assert.ok(Object.is(priority("-0"), 0));
    assert.equal(priority("0000000000000000000000007"), 7);
    assert.equal(priority("9007199254740993"), 9_007_199_254_740_993n);
    for (const bad of ["-", "1.0", "0x10", "1e3", " 1", "９", "9".repeat(1_000_000)])
      assert.throws(() => priority(bad), { code: "BADVALUE" });
    await fc.assert(
      fc.property(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), (value) => {
        const parsed = priority(String(value)) as number | bigint;
        assert.equal(BigInt(parsed), value);
        assert.equal(typeof parsed === "number", Number.isSafeInteger(Number(value)));
      }),
    );
  });

  test("a duration without a unit is in seconds, rounded up to a millisecond", () => {
    const texts = ["0.0000", "0.0001", "1.005", "4.3500001", "007", "1m30s", "9999999999.999"];
    assert.deepEqual(texts.map(delay), [0, 1, 1_005, 4_351, 7_000, 90_000, 9_999_999_999_999]);
    for (const bad of ["", ".", ".5", "5.", "+1", "1.5.5", "1e3", "NaN", "Infinity", "10000000000"])
      assert.throws(() => delay(bad), { code: "BADVALUE" });
  });

  test("any number of task and lease pairs can precede the options", () => {
    assert.deepEqual(parse("queue.nack", "q", "1", "2", "3", "4", "UNCOUNTED", "DELAY", "1"), {
      queue: "q",
      leases: [
        { task: 1, lease: 2 },
        { task: 3, lease: 4 },
      ],
      uncounted: true,
      delayMs: 1_000,
    });
  });

  test("NONE clears an optional queue setting", () => {
    assert.deepEqual(parse("queue.alter", "q", "MAXSIZE", "none", "DEADLETTER", "NONE"), {
      queue: "q",
      maxSize: null,
      deadLetter: null,
    });
  });

  test("arbitrary arguments either parse into the verb's fields or fail with a TrubaError", async () => {
    const word = fc.oneof(
      fc.string({ unit: "binary", maxLength: 6 }),
      fc.constantFrom(
        ...new Set(
          tableVerbs.flatMap((verb) => verbs[verb].fields.map(({ word: text }) => text ?? "x")),
        ),
      ),
      fc.constantFrom("1", "0", "NONE", "waiting", "fifo", "-5", "0.5"),
    );
    await fc.assert(
      fc.property(
        fc.constantFrom(...tableVerbs),
        fc.array(word, { maxLength: 8 }),
        (verb, words) => {
          const bytes = words.map((text) => Buffer.from(text, "utf8").toString("latin1"));
          const fields = verbs[verb].fields;
          let parsed: ParsedRequest;
          try {
            parsed = parse(verb, ...bytes);
          } catch (error) {
            assert.ok(error instanceof TrubaError, String(error));
            return;
          }
          const names = new Set(fields.map(({ name }) => name));
          for (const [name, value] of Object.entries(parsed)) {
            assert.ok(names.has(name), name);
            assert.notEqual(value, undefined);
          }
          for (const { name, word: option } of fields)
            if (option === undefined) assert.ok(name in parsed, `${verb} lacks ${name}`);
        },
      ),
      { numRuns: byRound({ short: 300, long: 3_000 }) },
    );
  });
});

suite("RESP commands for verbs", () => {
  test("every verb has a command with the role, kind and keys that the verb table implies", () => {
    for (const verb of tableVerbs) {
      const command = table.get(verb.toUpperCase());
      assert.ok(command !== undefined, verb);
      const { kind } = verbs[verb];
      assert.equal(command.role, kind === "read" ? "read" : "write", verb);
      const wanted = { read: "plain", write: "write", take: "log", admin: "log" } as const;
      const mayWait = "waitMs" in verbs[verb].request;
      assert.equal(command.kind, mayWait ? "log" : wanted[kind], verb);
      const first = verbs[verb].fields.find(({ word }) => word === undefined);
      const hasKey = first?.type === "queue" || first?.type === "session";
      assert.deepEqual(command.keys, hasKey ? [1, 1, 1] : [0, 0, 0], verb);
    }
  });

  test("REQUEST begins a request id only where an option of a write can begin", () => {
    const cases: readonly (readonly [TableVerb, string])[] = [
      ["queue.nack", "q 1 1 2 2 REASON request DEAD"],
      ["queue.nack", "q 1 1 DEAD REASON REASON"],
      ["queue.cancel", "q KEY request"],
      ["queue.cancel", "q 7"],
      ["queue.pushmany", "q 3 GROUP REQUEST x"],
      ["session.turn", "s 1 RECORDS 2 request x"],
      ["session.turn", "s 1 RECORDS 1 request REPLACE"],
      ["workflow.start", "w ID request CREATE"],
      ["workflow.retry", "w 1 FROM request PLAN request"],
    ];
    for (const [verb, line] of cases) {
      assert.equal(idIn(verb, line), undefined, line);
      assert.equal(idIn(verb, `${line} request id`), "id", line);
    }
    assert.equal(idIn("queue.peek", "q REQUEST id"), undefined);
  });

  test("every write command requires the write or admin role", () => {
    for (const { name, role, flags } of table.values())
      if (flags.includes("write") && name !== "FCALL")
        assert.equal(
          role,
          ["DOC.EVICT", "FLUSHALL", "FLUSHDB"].includes(name) ? "admin" : "write",
          name,
        );
  });
});
