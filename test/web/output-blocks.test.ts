import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { OutputEvent } from "../../src/protocol/verbs/workflow-fields.ts";
import { noOutput, type Output, withEvents } from "../../web/output-blocks.ts";

const event = (type: OutputEvent["type"], first: number) => ({
  number: 0,
  type,
  step: "s",
  attempt: 1,
  first,
});
const value = (first: number, given: unknown) => ({
  ...event("value", first),
  data: JSON.stringify(given),
});
const add = (output: Output, events: OutputEvent[], missed = 0) =>
  withEvents(output, { events, missed, last: 0 });
const texts = ({ blocks }: Output) => blocks.map(({ text }) => text);

suite("the console's blocks of output", () => {
  test("parallel attempts stay apart, and a discard removes even a committed one", () => {
    const output = add(noOutput, [
      value(1, "a"),
      value(2, { n: 1 }),
      value(1, "b"),
      event("commit", 1),
    ]);
    assert.deepEqual([texts(output), output.isPartial], [["ab", '{"n":1}\n'], false]);
    assert.deepEqual(
      output.blocks.map(({ isCommitted }) => isCommitted),
      [true, false],
    );
    assert.deepEqual(texts(add(output, [event("discard", 1)])), ['{"n":1}\n']);
  });

  test("only the newest output is kept after missed events and beyond the limits", () => {
    const missed = add(add(noOutput, [value(1, "a")]), [value(5, "b")], 3);
    const many = add(
      noOutput,
      Array.from({ length: 51 }, (_, at) => value(at, String(at))),
    );
    const long = add(noOutput, [value(1, "a"), value(1, "b".repeat(100_000))]);
    assert.deepEqual(
      [missed, many, long].map((output) => output.isPartial && texts(output)[0]?.[0]),
      ["b", "1", "b"],
    );
  });
});
