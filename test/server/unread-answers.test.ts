/** The unread replies of all clients of a node share one limit. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { limits } from "../../src/base/limits.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { UnreadAnswers } from "../../src/server/unread-answers.ts";

const ignore = (): void => {};

class Client {
  unreadBytes = 0;
  closed = false;

  destroy(): void {
    this.closed = true;
    this.unreadBytes = 0;
  }
}

function holds(unread: UnreadAnswers, bytes: number): Client {
  const client = new Client();
  client.unreadBytes = bytes;
  unread.count(client);
  return client;
}

suite("the limit on unread replies (P8)", () => {
  const maxBytes = 1_000_000;

  function newWorld(): { clock: SimulatedClock; unread: UnreadAnswers } {
    const clock = new SimulatedClock();
    return { clock, unread: new UnreadAnswers(clock, silentLogger, maxBytes) };
  }

  test("the last quarter of the unread limit is reserved for clients that keep reading", () => {
    const { unread } = newWorld();
    holds(unread, 800_000);
    assert.equal(unread.bytes, 800_000);
    assert.equal(unread.admits(true, ignore), true);
    assert.equal(unread.admits(false, ignore), false);
  });

  test("while others wait, the largest stalled client is closed and a slow reader is kept", () => {
    const { clock, unread } = newWorld();
    const greedy = holds(unread, 600_000);
    const slow = holds(unread, 700_000);
    const modest = holds(unread, 50_000);
    let wentOn = 0;
    const goOn = (): void => {
      if (unread.admits(true, goOn)) wentOn++;
    };
    goOn();
    for (let ms = 0; ms < limits.unreadStallMaxMs; ms += 250) {
      assert.ok(!greedy.closed, "the client is not closed before the stall timeout");
      slow.unreadBytes -= 1_000;
      clock.advance(250);
    }
    clock.advance(500);
    assert.deepEqual([greedy.closed, slow.closed, modest.closed], [true, false, false]);
    assert.equal(wentOn, 1);
  });

  test("read replies are no longer counted, and no client is closed unless another waits", () => {
    const { clock, unread } = newWorld();
    const client = holds(unread, 2_000_000);
    clock.advance(60_000);
    assert.equal(client.closed, false);
    client.unreadBytes = 0;
    unread.count(client);
    assert.equal(unread.bytes, 0);
    const gone = holds(unread, 2_000_000);
    unread.forget(gone);
    assert.equal(unread.bytes, 0);
    assert.equal(clock.timerCount, 0);
  });
});
