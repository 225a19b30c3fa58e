import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { OperationWriter } from "../../src/machines/operation.ts";

function batchOf(writer: OperationWriter, bytes: Buffer): Buffer {
  writer.reserve(0);
  writer.bytesOf(bytes);
  return writer.take();
}

suite("arenas", () => {
  test("large batches reuse the same two buffers once they are released", () => {
    const writer = new OperationWriter();
    const buffers = new Set<ArrayBufferLike>();
    for (let i = 0; i < 100; i++) {
      const batch = batchOf(writer, Buffer.alloc(800_000, i));
      buffers.add(batch.buffer);
      writer.arenas.releaseBefore(batch);
    }
    assert.equal(buffers.size, 2);
  });

  test("a batch keeps its bytes until it is released", async () => {
    const size = fc.integer({ min: 1, max: 30 }).map((steps) => steps * 10_000);
    const step = fc.oneof({ arbitrary: size, weight: 3 }, fc.constantFrom("release", "clear"), {
      arbitrary: fc.constant("release"),
      weight: 2,
    });
    const property = fc.property(fc.array(step, { minLength: 40, maxLength: 60 }), (steps) => {
      const writer = new OperationWriter();
      const pending: { batch: Buffer; written: Buffer }[] = [];
      for (const [at, next] of steps.entries()) {
        if (typeof next === "number") {
          const written = Buffer.alloc(next, at);
          pending.push({ batch: batchOf(writer, written), written });
        } else if (next === "clear") writer.arenas.clear();
        else {
          pending.shift();
          writer.arenas.releaseBefore(pending[0]?.batch);
        }
        for (const { batch, written } of pending) assert.ok(batch.equals(written));
      }
    });
    await fc.assert(property, { numRuns: 40 });
  });
});
