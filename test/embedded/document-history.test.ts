/** The option `documents.history` of `open`. test/documents/ covers the rules of trimming. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { open } from "../../src/embedded/open.ts";

test("open trims the history of documents only with documents.history", async () => {
  for (const documents of [undefined, { history: "2d" } as const]) {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock, documents });
    const notes = db.document("notes");
    for (let day = 0; day < 6; day++) {
      await clock.until(notes.put({ day }));
      // A backup makes a checkpoint.
      await clock.until(Array.fromAsync(db.backup()));
      await clock.advance("1d");
    }
    const first = clock.until(notes.history({ from: 1 }));
    if (documents === undefined) assert.equal((await first).transactions.length, 6);
    else await assert.rejects(first, { code: "HISTORYTRIMMED" });
    assert.deepEqual((await notes.get()).value, { day: 5 });
  }
});

test("documents.history must be whole days", async () => {
  for (const history of [30, "36h", "36501d"] as const)
    await assert.rejects(open({ memory: true, documents: { history } }), {
      code: "BADCONFIG",
      message: /^documents\.history is .*; it must be whole days from "1d" to "36500d"$/,
    });
});
