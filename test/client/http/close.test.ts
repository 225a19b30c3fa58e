/** A closed HTTP client leaves no timer and no request, which would keep a process alive. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { onAbort } from "../../../src/base/abort.ts";
import { BrowserRandom } from "../../../src/base/browser-random.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { HttpChannel } from "../../../src/client/http/http-channel.ts";
import { Truba } from "../../../src/client/truba.ts";
import { Gate, until } from "../../support/checks.ts";
import { withPendingTimers } from "../pending-timers.ts";
import { TestNode } from "../test-node.ts";

/** The requests whose method and path match `silent` get no response. */
async function clientOf(node: TestNode, silent?: RegExp) {
  const clock = withPendingTimers(new SystemClock());
  const url = await node.httpUrl();
  const unanswered = new Set<object>();
  const channel = new HttpChannel({
    clock,
    url,
    fetch(address, init) {
      if (!silent?.test(`${init.method} ${address.slice(url.length)}`)) return fetch(address, init);
      return new Promise((_, reject) => {
        init.signal?.throwIfAborted();
        unanswered.add(init);
        onAbort(
          init.signal ?? undefined,
          () => (unanswered.delete(init), reject(init.signal?.reason)),
        );
      });
    },
  });
  await channel.ready();
  const db = new Truba(channel, { clock, random: new BrowserRandom() });
  const closeAll = async (): Promise<void> => {
    await db.close();
    await until(() => clock.timers.size + unanswered.size === 0);
  };
  return { db, channel, unanswered, closeAll };
}

const sink = { items() {}, ended() {} };

suite("a closed HTTP client leaves nothing running", () => {
  test("it keeps no timer for a step that never ends", async () => {
    await using node = await TestNode.start();
    const { db, closeAll } = await clientOf(node);
    const started = new Gate();
    const runs = db.workflows("import");
    runs.work((ctx) => ctx.step("load", () => new Promise<void>(() => started.open())));
    await runs.start(undefined);
    await started.opened;
    await closeAll();
  });

  for (const method of ["GET", "POST", "DELETE"])
    test(`it aborts an unanswered ${method} of the shared stream`, async () => {
      await using node = await TestNode.start();
      const client = await clientOf(node, new RegExp(`^${method} /v1/streams`));
      client.channel.watch("stays", sink);
      const leaves = client.channel.watch("leaves", { ...sink, items: () => leaves.close() });
      await until(() => client.unanswered.size > 0);
      await client.closeAll();
    });

  test("it opens no stream for a reclaim while it waits for the others to end", async () => {
    await using node = await TestNode.start();
    const { channel, closeAll } = await clientOf(node);
    channel.tasks({ queue: "default", credit: 1 }, sink);
    const closing = channel.close();
    assert.throws(() => channel.tasks({ queue: "default", credit: 0 }, sink), { code: "CLOSED" });
    await closing;
    await closeAll();
  });
});
