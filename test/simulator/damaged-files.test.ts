/** The damage that the simulator may expect a node to notice. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Damage, noticeable } from "../../simulator/damage/damaged-files.ts";

const none = Buffer.alloc(0);
const image = new Map([
  ["/wal/1.wal", none],
  ["/wal/2.wal", none],
]);

/** Takes and returns the kinds of damage to the two segments. */
function kindsOf(...kinds: Damage["kind"][]): string[] {
  const damages = kinds.map((kind, at) => ({
    path: `/wal/${at + 1}.wal`,
    kind,
    offset: 0,
    earlier: none,
  }));
  return noticeable(damages, image).map(({ kind }) => kind);
}

test("only the last remaining segment is never replaced by an old copy", () => {
  assert.deepEqual(kindsOf("stale", "stale"), ["stale", "flipped"]);
  assert.deepEqual(kindsOf("stale", "missing"), ["flipped", "missing"]);
  assert.deepEqual(kindsOf("stale", "empty"), ["stale", "empty"]);
});
