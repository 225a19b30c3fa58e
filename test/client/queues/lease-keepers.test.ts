/** A client forgets the queues that it no longer uses. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { Task } from "../../../src/client/queues/task.ts";
import { SystemRandom } from "../../../src/base/system-random.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { Truba } from "../../../src/client/truba.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import { until } from "../../support/checks.ts";
import { TestNode } from "../test-node.ts";

async function useOthers(db: Truba, prefix: string): Promise<void> {
  for (let i = 0; i < 3 * limits.unusedQueuesKeptCount; i++) {
    const other = db.queue(`${prefix}-${i}`);
    await other.create();
    await other.push("a");
    if (i % 2 === 0) await (await other.pop())?.ack();
    else await other.work(() => {}).stop();
    await other.delete();
  }
}

test("a client keeps only the queues in use, whose tasks still get their notices", async (t) => {
  const node = await TestNode.start();
  const clock = new SystemClock();
  const channel = new LocalChannel(node.node, clock, () => node.stop());
  const [added, removed] = [t.mock.method(channel, "onLoss"), t.mock.method(channel, "offLoss")];
  await using db = new Truba(channel, { clock, random: new SystemRandom() });
  const [popped, worked, idle] = [db.queue("popped"), db.queue("worked"), db.queue("idle")];
  for (const each of [popped, worked, idle]) await each.create();
  for (const each of [popped, idle]) await each.push("a");
  const tasks: Task<unknown>[] = [must(await popped.pop())];
  const first = must(await idle.pop());
  await first.nack({ delay: 0 });
  worked.work((task) => (tasks.push(task), new Promise(() => {})));

  await useOthers(db, "other");
  const keptCount = added.mock.callCount() - removed.mock.callCount();
  assert.ok(keptCount < limits.unusedQueuesKeptCount + 10, `${keptCount} listeners are left`);
  const again = must(await idle.pop());
  assert.notEqual(Task.partsOf(again).keeper, Task.partsOf(first).keeper);
  await worked.push("a");
  await until(() => tasks.length === 2);
  tasks.push(again);
  for (const [at, each] of [popped, worked, idle].entries())
    await each.cancel(must(tasks[at]).task);
  await until(() => tasks.every(({ signal }) => signal.aborted));
});

test("a jump of log time ends the leases that it has passed, before their next check", async (t) => {
  const node = await TestNode.start();
  const clock = new SystemClock();
  const channel = new LocalChannel(node.node, clock, () => node.stop());
  const jumps = t.mock.method(channel, "onTimeJump");
  await using db = new Truba(channel, { clock, random: new SystemRandom() });
  await db.queue("default").push("a");
  const task = must(await db.queue("default").pop({ lease: "1h" }));
  t.mock.method(channel, "serverNowMs", () => task.leaseEndsAt.getTime());
  for (const { arguments: given } of jumps.mock.calls) given[0]();
  await Promise.resolve();
  assert.ok(task.signal.aborted);
});
