/** Parsing of REPL lines: record commands, verbs, and shell-style quoting. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { readTypedLine, type TypedLine } from "../../../src/cli/repl/typed-line.ts";
import { splitWords } from "../../../src/cli/repl/words.ts";
import { documentVerbNames } from "../../../src/protocol/verbs/document-verbs.ts";
import { tableVerbs } from "../../../src/protocol/verbs/verbs.ts";

const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";

suite("shell-style splitting", () => {
  for (const [line, words] of [
    ["a b  c\td", ["a", "b", "c", "d"]],
    ["  a  ", ["a"]],
    ["", []],
    ["'a b' c", ["a b", "c"]],
    [`"a 'b' c"`, ["a 'b' c"]],
    [`'a "b" \\n'`, [`a "b" \\n`]],
    [`"\\"\\\\\\n\\r\\t\\x41\\q"`, ['"\\\n\r\tAq']],
    [`'it'\\''s'`, ["it's"]],
    [`"\\xZZ"`, ["xZZ"]],
    [`a\\ b \\"`, ["a b", '"']],
    [`'b c'"d e"`, ["b cd e"]],
    [`'' ""`, ["", ""]],
    ["труба", ["труба"]],
  ] as const) {
    test(`splits ${JSON.stringify(line)} into ${JSON.stringify(words)}`, () => {
      assert.deepEqual(wordsOf(line), words);
    });
  }

  for (const [line, problem] of [
    ["a 'b", "a single quote is not closed"],
    ['a "b', "a double quote is not closed"],
    ['a "b\\', "a double quote is not closed"],
    ["a \\", "the line ends with a backslash"],
  ] as const) {
    test(`rejects ${JSON.stringify(line)} because ${problem}`, () => {
      assert.deepEqual(splitWords(Buffer.from(line)), { problem });
    });
  }

  for (const word of [
    `{"a":1}`,
    `["a"]`,
    `"a","b"`,
    `a="b"`,
    `a'b'`,
    `'b'a`,
    "C:\\temp",
    "\\\\server\\share",
  ]) {
    test(`${word} must be in single quotes, because a shell would change it`, () => {
      const words = splitWords(Buffer.from(`queue push emails ${word}`));
      assert.ok("problem" in words && /single quotes, as in '/.test(words.problem));
      if (!word.includes("'")) assert.deepEqual(wordsOf(`'${word}'`), [word]);
    });
  }

  test("any bytes round-trip as escapes in double quotes, or literally in single quotes", async () => {
    await fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 20 }), { maxLength: 5 }), (words) => {
        const escaped = words.map((word) => `"${hexEscaped(word)}"`).join(" ");
        assert.deepEqual(
          splitWords(Buffer.from(escaped)),
          words.map((word) => Buffer.from(word)),
        );
        const plain = words.map((word) => Buffer.from(word.filter((byte) => byte !== 0x27)));
        const line = Buffer.concat(
          plain.flatMap((word) => [Buffer.from("'"), word, Buffer.from("' ")]),
        );
        assert.deepEqual(splitWords(line), plain);
      }),
    );
  });
});

suite("parsing a REPL line", () => {
  test("the value of SET is the raw rest of the line after one space", () => {
    for (const value of [
      `'{"name": "Chapayev's Mustache comb"}'`,
      "  two blanks before, and behind  ",
      "",
      '"a" \\n',
    ]) {
      const typed = requestOf(`  set   ${key} ${value}`);
      assert.deepEqual(typed.words.map(String), ["RECORD.SET", key, value]);
      assert.ok(typed.writes && typed.takesRequestId);
    }
  });

  test("tabs separate arguments as spaces do, but are preserved inside a value", () => {
    for (const [line, words] of [
      [`SET\t${key}\ta\tb `, ["RECORD.SET", key, "a\tb "]],
      [`\tREQUEST\tr1 set \t${key}\t\t`, ["RECORD.SET", key, "\t", "REQUEST", "r1"]],
      [`GET\t${key}\t`, ["RECORD.GET", key]],
    ] as const) {
      assert.deepEqual(requestOf(line).words.map(String), words);
    }
  });

  for (const line of ["", " \t ", "# a comment", "\t# SET a b"])
    test(`ignores the line ${JSON.stringify(line)}`, () => {
      assert.equal(readTypedLine(Buffer.from(line)).kind, "nothing");
    });

  test("the value of SET may contain any bytes", () => {
    const value = Buffer.from([0xff, 0x00, 0x0d, 0x22, 0x80]);
    const typed = readTypedLine(Buffer.concat([Buffer.from(`SET ${key} `), value]));
    assert.ok(typed.kind === "request");
    assert.deepEqual(typed.words[2], value);
  });

  test("a request id given by the user replaces the automatic one", () => {
    const typed = read(`REQUEST r1 SET ${key} v`);
    assert.ok(typed.kind === "request" && !typed.takesRequestId);
    assert.deepEqual(typed.words.map(String), ["RECORD.SET", key, "v", "REQUEST", "r1"]);
    const pushed = read("queue push emails hello request r2");
    assert.ok(pushed.kind === "request" && !pushed.takesRequestId);
    assert.equal(pushed.words.map(String).join(" "), "QUEUE.PUSH emails hello REQUEST r2");
  });

  for (const [line, words] of [
    [`GET ${key}`, `RECORD.GET ${key}`],
    [`get ${key}   `, `RECORD.GET ${key}`],
    [`DELETE ${key}`, `RECORD.DELETE ${key}`],
    ["queue push emails hello PRIORITY 3", "QUEUE.PUSH emails hello PRIORITY 3"],
    ["QUEUE.PUSH emails hello priority 3", "QUEUE.PUSH emails hello PRIORITY 3"],
    ["Queue.Push emails hello", "QUEUE.PUSH emails hello"],
    ["queue push emails PRIORITY PRIORITY 3", "QUEUE.PUSH emails PRIORITY PRIORITY 3"],
    ["queue ack emails 1 2 3 4", "QUEUE.ACK emails 1 2 3 4"],
    ["queue nack emails 1 2 uncounted delay 0.5", "QUEUE.NACK emails 1 2 UNCOUNTED DELAY 0.5"],
    ["queue list", "QUEUE.LIST"],
    ["session new order DATA x detached", "SESSION.NEW order DATA x DETACHED"],
    ["session kinds", "SESSION.KINDS"],
  ] as const) {
    test(`"${line}" is sent as "${words}"`, () => {
      assert.equal(requestOf(line).words.map(String).join(" "), words);
    });
  }

  test("an object or array after INPUT or DATA needs no quotes", () => {
    for (const json of [String.raw`{"a": ["it's \"}", {}]}`, "[1, 2]"]) {
      const { words } = requestOf(`workflow start order input ${json} ID {a}1`);
      assert.deepEqual(words.slice(2).map(String), ["INPUT", json, "ID", "{a}1"]);
      assert.equal(String(requestOf(`WORKFLOW.SIGNAL o a b DATA ${json}`).words.at(-1)), json);
    }
    assert.equal(read(`session new order DATA {"a":1}`).kind, "refused");
  });

  test("every verb except those for workers is accepted with a dot or with a space", () => {
    for (const verb of [...tableVerbs, ...documentVerbNames]) {
      if (verb === "workflow.turn" || verb === "workflow.receipt") continue;
      for (const name of [verb.toUpperCase(), verb.replace(".", " ")]) {
        const typed = read(`${name} a 1 2 3 4 5`);
        const isVerb: boolean = typed.kind === "request" && typed.verb === verb;
        const isUsage = typed.kind === "refused" && typed.text.includes("usage: ");
        assert.ok(isVerb || isUsage, `${name}: ${JSON.stringify(typed)}`);
      }
    }
  });

  for (const [line, text] of [
    ["SET", /^invalid command; usage: SET key value$/],
    [`SET ${key}`, /^invalid command; usage: SET key value$/],
    [`GET ${key} more`, /^invalid command; usage: GET key$/],
    ["DELETE", /^invalid command; usage: DELETE key$/],
    ["REQUEST r1", /^invalid command; usage: REQUEST id /],
    [`REQUEST r1 GET ${key}`, /REQUEST is allowed only on writes/],
    ["DEL a", /^unknown command "DEL"; did you mean DELETE\?$/],
    ["FLUSHALL", /^unknown command "FLUSHALL"; help lists the commands$/],
    ["qeue push", /^unknown command "qeue"; did you mean queue\?$/],
    ["queue psh emails", /^unknown command "queue psh"; help queue lists the commands$/],
    ["queue", /^unknown command "queue"; help queue /],
    ["QUEUE.NONE a", /^unknown command "QUEUE.NONE"/],
    ["queue push emails", /missing the task's data; usage: queue push queue payload /],
    ["queue push emails hello COLOUR red", /^unknown option "COLOUR"; usage: /],
    ["queue push emails hello PRIORITY", /PRIORITY requires a value/],
    ["queue peek emails REQUEST r1", /^unknown option "REQUEST"/],
    ["queue ack emails", /missing pairs of task number and lease number/],
    ["queue ack emails 1 2 3", /a task has no lease/],
    ["queue push 'emails hello", /a single quote is not closed/],
    ["auth", /usage: auth token/],
    ["auth a b", /usage: auth token/],
    ["\u001b[2J", /^unknown command "\\u001b\[2J"/],
  ] as const) {
    test(`rejects ${JSON.stringify(line)} with the message ${text.source}`, () => {
      const typed = read(line);
      assert.ok(typed.kind === "refused", JSON.stringify(typed));
      assert.match(typed.text, text);
    });
  }

  test("recognizes the REPL's own commands: exit, quit, help and auth", () => {
    assert.deepEqual(read("   "), { kind: "nothing" });
    assert.deepEqual(read("exit"), { kind: "exit" });
    assert.deepEqual(read("QUIT"), { kind: "exit" });
    assert.deepEqual(read("help"), { kind: "help", topic: "" });
    assert.deepEqual(read("help queue push"), { kind: "help", topic: "queue push" });
    assert.deepEqual(read("AUTH secret"), { kind: "auth", secret: Buffer.from("secret") });
  });
});

function wordsOf(line: string): readonly string[] {
  const words = splitWords(Buffer.from(line));
  assert.ok(!("problem" in words));
  return words.map((word) => word.toString("utf8"));
}

function hexEscaped(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
}

function requestOf(line: string) {
  const typed = read(line);
  assert.ok(typed.kind === "request", JSON.stringify(typed));
  return typed;
}

function read(line: string): TypedLine {
  return readTypedLine(Buffer.from(line));
}
