/** A waiter of sessions stands at every partition. None of them may be forgotten or starved. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { session } from "../../src/client/definitions.ts";
import { open } from "../../src/embedded/open.ts";

const job = session("job");

/** Twelve due sessions, spread over the partitions, the oldest first. */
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

suite("a waiter of sessions on several partitions", () => {
  test("gets the oldest due session first, wherever it is", async () => {
    await using here = await backlog();
    const seen: string[] = [];
    here.db.sessions(job).handle(({ id }) => {
      seen.push(id);
      return { delete: true };
    });
    await here.clock.advance(10);
    assert.deepEqual(seen, here.ids);
  });

  test("uses at once the credit that one partition has left over", async () => {
    await using here = await backlog();
    const handling = here.db.sessions(job).handle({ concurrency: 12 }, () => new Promise(() => {}));
    await here.clock.advance(10);
    assert.equal(handling.inHand, 12);
  });
});
