/** A session waiter waits at every partition. No partition may be forgotten or starved. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import { session } from "../../../src/client/definitions.ts";
import { open } from "../../../src/embedded/open.ts";

const job = session("job");

/** Creates twelve due sessions across the partitions. `ids` lists the oldest first. */
async function backlog() {
  const clock = new VirtualClock();
  const db = await open({ memory: true, clock, sessions: [job] });
  const ids: string[] = [];
  for (let i = 0; i < 12; i++) {
    const own = await db.sessions(job).new("", { tag: `t${i}` });
    await own.store(0);
    ids.push(own.id);
    await clock.advance(1);
  }
  return { db, clock, ids, [Symbol.asyncDispose]: () => db.close() };
}

suite("a session waiter on several partitions", () => {
  test("a session handler gets the oldest due session first, whichever partition has it", async () => {
    await using here = await backlog();
    const seen: string[] = [];
    here.db.sessions(job).handle(({ id }) => {
      seen.push(id);
      return { delete: true };
    });
    await here.clock.advance(10);
    assert.deepEqual(seen, here.ids);
  });

  test("credit that one partition leaves unused goes to the other partitions immediately", async () => {
    await using here = await backlog();
    const handling = here.db.sessions(job).handle({ concurrency: 12 }, () => new Promise(() => {}));
    await here.clock.advance(10);
    assert.equal(handling.inHand, 12);
  });
});
