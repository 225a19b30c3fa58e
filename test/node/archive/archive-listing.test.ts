/** Listings of an archive on a store with small pages. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { SimulatedStore } from "../../../simulator/simulated-store.ts";
import { pieceKey } from "../../../src/node/archive/archive-format.ts";
import { listPieces } from "../../../src/node/archive/archive-listing.ts";
import { down, healthy } from "./archive-machines.ts";

test("a listing goes on after a failed page, and fails once it makes no progress", async () => {
  const clock = new SimulatedClock();
  const numbers = Array.from({ length: 20 }, (_, at) => at + 1);
  const objects = new Map(numbers.map((number) => [pieceKey(number), Buffer.alloc(0)]));
  const store = Object.assign(new SimulatedStore(clock, { objects }), { pageCount: 2 });
  let requestsCount = 0;
  store.fateOf = () => (++requestsCount % 3 === 0 ? down() : healthy());
  assert.deepEqual(await clock.drive(listPieces(store, 2)), numbers.slice(1));
  requestsCount = 0;
  store.fateOf = () => (++requestsCount > 2 ? down() : healthy());
  await assert.rejects(clock.drive(listPieces(store, 0)), { code: "NOCONNECTION" });
  assert.equal(requestsCount, 4);
});
