/** How committed entries decide the outcome of pending proposals (thesis 3.6.2). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { PendingEntries } from "../../../src/log/raft/pending-entries.ts";
import { codeOf } from "../../contract/shared-log.ts";

const parse = (entry: string) => entry.split(":").map(Number) as [number, number];

/** Returns each pending entry's outcome after the commits. An entry is `position:term`. */
async function after(waiting: string[], confirmed: string[]) {
  const pending = new PendingEntries<number>();
  const known = waiting.map(() => "waits");
  for (const [i, [position, term]] of waiting.map(parse).entries()) {
    void codeOf(pending.add(position, term)).then((code) => {
      known[i] = code;
    });
  }
  for (const [position, term] of confirmed.map(parse))
    pending.committed(position, term)?.resolve(position);
  await Promise.resolve();
  await new Promise(setImmediate);
  return known;
}

suite("PendingEntries", () => {
  test("a pending entry resolves when the entry with its position and term commits", async () => {
    const waiting = ["4:2", "5:2", "6:2"];
    assert.deepEqual(await after(waiting, ["3:2"]), ["waits", "waits", "waits"]);
    assert.deepEqual(await after(waiting, ["3:1", "4:2", "5:2"]), [
      "resolved",
      "resolved",
      "waits",
    ]);
  });

  test("a pending entry fails when an entry of a later term commits at or before its position", async () => {
    const waiting = ["4:2", "5:2"];
    assert.deepEqual(await after(waiting, ["4:3"]), ["NOTLEADER", "NOTLEADER"]);
    assert.deepEqual(await after(waiting, ["4:2", "5:3"]), ["resolved", "NOTLEADER"]);
  });

  test("a pending entry keeps waiting when an entry of an earlier term commits", async () => {
    assert.deepEqual(await after(["9:5"], ["7:3"]), ["waits"]);
  });

  test("a re-elected leader's entry resolves even at a lower position than its older pending entries", async () => {
    const waiting = ["10:1", "11:1", "9:3"];
    assert.deepEqual(await after(waiting, ["8:3"]), ["NOTLEADER", "NOTLEADER", "waits"]);
    assert.deepEqual(await after(waiting, ["8:3", "9:3"]), ["NOTLEADER", "NOTLEADER", "resolved"]);
  });

  test("resolves many pending entries while later ones keep waiting", async () => {
    const waiting = Array.from({ length: 300 }, (_, i) => `${i + 1}:1`);
    const known = await after(waiting, waiting.slice(0, 250));
    assert.deepEqual(known, [
      ...Array.from({ length: 250 }, () => "resolved"),
      ...Array.from({ length: 50 }, () => "waits"),
    ]);
  });
});
