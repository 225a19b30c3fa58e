/** The order in which a gateway sends the writes of a forwarded partition. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { firstLevel } from "../../../src/base/feature-level.ts";
import { growthRanks } from "../../../src/machines/growth.ts";
import { ForwardedWrites } from "../../../src/node/routing/forwarded-writes.ts";
import type { ForwardLink } from "../../../src/node/routing/forward-link.ts";

function add(writes: ForwardedWrites, ...texts: string[]): void {
  const sink = { settle: () => assert.fail("no write has an outcome yet") };
  const common = { growth: growthRanks.data, level: firstLevel, sink, endsBatch: false };
  for (const [tag, text] of texts.entries())
    writes.add({ ...common, tag, bytes: Buffer.from(text) });
}

/** Sends the buffered writes, and returns their operations in the order sent. */
function send(writes: ForwardedWrites): string[] {
  const sent: string[] = [];
  const writer = { u8() {}, bytesOf: (bytes: Buffer) => sent.push(bytes.toString()) };
  writes.send({ begin: () => writer } as unknown as ForwardLink);
  return sent;
}

suite("ForwardedWrites", () => {
  test("recall resends the writes that the host ignored in order, before newer writes", () => {
    const writes = new ForwardedWrites(0, { bytes: 0, operations: 0, committed: 0 });
    add(writes, "accepted");
    assert.deepEqual(send(writes), ["accepted"]);
    const acceptedId = writes.lastId;
    add(writes, "ignored 1", "ignored 2");
    assert.deepEqual(send(writes), ["ignored 1", "ignored 2"]);
    add(writes, "newer 1", "newer 2");
    writes.recall(acceptedId);
    assert.deepEqual(send(writes), ["ignored 1", "ignored 2", "newer 1", "newer 2"]);
  });
});
