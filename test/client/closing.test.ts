/** What `close` does with the calls that are in flight. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Truba } from "../../src/client/truba.ts";
import { open } from "../../src/embedded/open.ts";
import { Place } from "./place.ts";
import { ways, world } from "./ways.ts";

/** Starts three kinds of writes, closes at once, and returns the number of pushed tasks. */
async function closeDuringWrites(db: Truba): Promise<number> {
  const jobs = db.queue("default");
  const writes = Promise.all([
    ...Array.from({ length: 20 }, () => jobs.push("a")),
    db.records().set("key", "value"),
    db.atomic((group) => void group.queue("default").push("b")),
  ]);
  await Promise.all([db.close(), writes]);
  return 21;
}

for (const way of ways)
  test(`P7: writes that were sent before close get their responses ${way}`, async () => {
    await using here = await world(way);
    await closeDuringWrites(here.db);
  });

test("P7: writes get their responses when a shared handle closes, also that of the owner", async () => {
  using place = new Place();
  const owner = await open(place.data, { shared: true });
  const other = await open(place.data, { shared: true });
  const pushed = (await closeDuringWrites(other)) + (await closeDuringWrites(owner));
  await using db = await open(place.data);
  assert.equal((await db.queue("default").count()).waiting, pushed);
});

test("a pop that close has overtaken yields no task, since the node takes that back", async () => {
  await using here = await world("over RESP");
  const jobs = (await here.other()).queue("default");
  await jobs.push("a");
  await Promise.all([assert.rejects(here.db.queue("default").pop()), here.db.close()]);
  assert.equal((await jobs.pop({ wait: "10s" }))?.deliveries, 1);
});
