/** One bound for the unread answers of all clients of a node. */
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

suite("answers that clients do not take (P8)", () => {
  const maxBytes = 1_000_000;

  function newWorld(): { clock: SimulatedClock; unread: UnreadAnswers } {
    const clock = new SimulatedClock();
    return { clock, unread: new UnreadAnswers(clock, silentLogger, maxBytes) };
  }

  test("the last quarter is for those who take what they get", () => {
    const { unread } = newWorld();
    holds(unread, 800_000);
    assert.equal(unread.bytes, 800_000);
    assert.equal(unread.admits(true, ignore), true);
    assert.equal(unread.admits(false, ignore), false);
  });

  test("while others wait, the greediest who takes nothing for long is closed; who takes slowly stays", () => {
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
      assert.ok(!greedy.closed, "not before its time");
      slow.unreadBytes -= 1_000;
      clock.advance(250);
    }
    clock.advance(500);
    assert.deepEqual([greedy.closed, slow.closed, modest.closed], [true, false, false]);
    assert.equal(wentOn, 1);
  });

  test("what is taken counts no more, and without anybody who waits nobody is closed", () => {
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
