/** Only a limited number of large requests are received at the same time. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { LargeRequests } from "../../../src/server/resp/large-requests.ts";

class Sender {
  hasPartialRequest = true;
  heldBytes = 200_000;
  closed = false;
  isPaused = false;

  holdUntil(ready: Promise<void>): void {
    this.isPaused = true;
    void ready.then(() => (this.isPaused = false));
  }
}

suite("large requests", () => {
  test("a large request waits until the previous one completes, disconnects or uses up its time", async () => {
    const large = new LargeRequests(1);
    const senders = [new Sender(), new Sender(), new Sender(), new Sender()] as const;
    const small = Object.assign(new Sender(), { heldBytes: 1_000 });
    const paused = async (): Promise<string> => {
      await turn();
      return [...senders, small].map(({ isPaused }) => Number(isPaused)).join("");
    };
    for (const sender of [...senders, small]) large.fed(sender);
    assert.equal(await paused(), "01110");
    senders[0].heldBytes = 0;
    large.fed(senders[0]);
    assert.equal(await paused(), "00110");
    senders[1].closed = true;
    large.serve();
    assert.equal(await paused(), "00010");
    large.rotate();
    assert.equal(await paused(), "00000");
  });
});
