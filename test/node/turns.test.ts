import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { openWorld } from "../documents/documents-world.ts";

suite("turns of a node", () => {
  test("back-to-back turns yield to other work on the event loop", async () => {
    await using node = await openWorld().open();
    let turnsOfOthers = 0;
    let isOver = false;
    const other = (): void => {
      turnsOfOthers++;
      if (!isOver) setImmediate(other);
    };
    setImmediate(other);
    for (let n = 0; n < 100; n++)
      await node.documents.patch("notes", `[{"op":"add","path":"/n","value":${n}}]`);
    isOver = true;
    assert(turnsOfOthers >= 90, `others had ${turnsOfOthers} turns while 100 patches were made`);
  });
});
