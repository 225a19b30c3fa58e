/** Command output (tables, JSON and progress) and the format of log lines. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { createLogger } from "../../src/cli/log.ts";
import { jsonLine, pairsText, ProgressLine, tableText } from "../../src/cli/output.ts";

suite("output", () => {
  test("a narrow table omits minor columns and truncates long cells, but never an id", () => {
    const columns = ["id", { title: "when", mayOmit: true }, { title: "text", mayTruncate: true }];
    const rowAt = (width: number) =>
      tableText(columns, [["order-1017", "yesterday", "я".repeat(40)]], width).split("\n")[1];
    assert.equal(rowAt(63), `order-1017  yesterday  ${"я".repeat(40)}`);
    assert.equal(rowAt(50), `order-1017  yesterday  ${"я".repeat(26)}…`);
    assert.equal(rowAt(40), `order-1017  ${"я".repeat(27)}…`);
    assert.equal(rowAt(5), `order-1017  ${"я".repeat(9)}…`);
  });

  test("tables align columns, right-align numbers and have no trailing spaces", () => {
    const columns = [
      { title: "Name" },
      { title: "Rows", align: "right" },
      { title: "Where" },
    ] as const;
    const rows = [
      ["первый", 1_234_567, "a"],
      ["b", 5n, ""],
    ];
    assert.equal(
      tableText(columns, rows),
      "Name         Rows  Where\nпервый  1,234,567  a\nb               5\n",
    );
  });

  test("control characters in table cells are escaped", () => {
    const text = tableText([{ title: "Name" }], [["a\u001b[2Jb\n\u202e\u0085"]]);
    assert.equal(text, "Name\na\\u001b[2Jb\\u000a\\u202e\\u0085\n");
  });

  test("the values of name-value pairs are aligned", () => {
    assert.equal(
      pairsText([
        ["a", 1],
        ["long", "x"],
      ]),
      "a     1\nlong  x\n",
    );
  });

  test("JSON output supports bigints, maps and bytes", () => {
    const value = {
      n: 2n ** 64n,
      m: new Map([["a", 1]]),
      b: Buffer.from("hi"),
      u: new Uint8Array([104, 105]),
    };
    assert.equal(
      jsonLine(value),
      '{"n":"18446744073709551616","m":{"a":1},"b":"aGk=","u":"aGk="}\n',
    );
  });

  test("progress is drawn only on a terminal, at most ten times a second, and then erased", () => {
    let written: string[] = [];
    let now = 0;
    const sink = { isTTY: true, columns: 60, write: (text: string) => written.push(text) };
    const progress = new ProgressLine("Loading", sink, () => now);
    for (now = 0; now < 1_000; now++) progress.update(now, 1_000);
    assert.equal(written.length, 10);
    assert.match(written.at(-1) ?? "", /Loading \[█+░+\] {2}90 %$/);
    progress.finish();
    assert.match(written.at(-1) ?? "", /^\r\s+\r$/);
    written = [];
    new ProgressLine("Loading", { write: (text: string) => written.push(text) }).update(1, 2);
    assert.deepEqual(written, []);
  });
});

suite("log", () => {
  test("a log line is one JSON object, and lines below the log level are omitted", () => {
    const lines: string[] = [];
    const logger = createLogger("info", { write: (line) => void lines.push(line) });
    logger.debug({}, "not this");
    logger.warn({ position: 5, error: new Error("disk") }, "line\nbreak");
    assert.equal(lines.length, 1);
    assert.equal(lines[0]?.indexOf("\n"), (lines[0]?.length ?? 0) - 1);
    const { time, pid, error, ...rest } = JSON.parse(lines[0] ?? "");
    assert.deepEqual(rest, { level: "warn", position: 5, message: "line\nbreak" });
    assert.equal(pid, process.pid);
    assert.equal(error.message, "disk");
    assert.match(time, /^\d{4}-\d\d-\d\dT[\d:.]+Z$/);
  });

  test("a log line escapes invisible characters, and parses to the same text", () => {
    let line = "";
    const text = "é\\\u202e\u009b\u2028\u{e0041}";
    createLogger("info", { write: (written) => (line = written) }).warn(
      { error: new Error(text) },
      text,
    );
    assert.doesNotMatch(line, /[\p{Cf}\p{Zl}\u009b]/u);
    const { message, error } = JSON.parse(line);
    assert.deepEqual([message, error.message], [text, text]);
  });

  test('the log level "silent" prints nothing', () => {
    const lines: string[] = [];
    createLogger("silent", { write: (line) => void lines.push(line) }).error({}, "no");
    assert.deepEqual(lines, []);
  });
});
