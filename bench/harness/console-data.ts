/** The data behind the console's benchmark, written to a real node. */
import { setTimeout as sleep } from "node:timers/promises";
import { FatalError, connect } from "../../src/index.ts";
import { ReplyError, RespClient, command } from "./resp-client.ts";

/** Dead tasks and failed runs. Both sizes have this many, so that their pages are equally full. */
const failuresCount = 60;
const pipelineCount = 1_000;
const bulkCount = 90;
const payload = JSON.stringify({ to: "ann@example.com", text: "x".repeat(94) });

/** With a `share` of 1: 1,000,000 tasks, 10,000 queues, 100,000 runs, and more. */
export async function fill(port: number, share: number): Promise<void> {
  const client = await RespClient.connect(port);
  const send = async (count: number, wordsOf: (index: number) => string[]): Promise<void> => {
    for (let from = 0; from < count; from += pipelineCount) {
      const length = Math.min(pipelineCount, count - from);
      const commands = Array.from({ length }, (_, at) => command(...wordsOf(from + at)));
      const replies = await client.pipeline(commands.join(""), length);
      const error = replies.find((reply) => reply instanceof ReplyError);
      if (error !== undefined) throw error;
    }
  };
  const [some, many] = [Math.ceil(10_000 * share), Math.ceil(100_000 * share)];
  await send(some, (i) => ["QUEUE.CREATE", queueOf(i)]);
  // Nine tenths go to one queue. The others get 1 to 19 each, so that a sort has work.
  await send(some, () => bulk("emails", bulkCount));
  await send(some, (i) => bulk(queueOf(i), 1 + (i % 19)));
  await send(some, (i) => ["SCHEDULE.CREATE", `report-${i}`, "QUEUE", "emails", "CRON", "@yearly"]);
  await send(many, (i) => ["SET", `user:${i}`, payload]);
  await send(many, () => ["SESSION.NEW", "bench", "DATA", payload, "AFTER", "86400000"]);
  await send(1, () => ["WORKFLOW.DEFINE", "order"]);
  await send(many, (i) => ["WORKFLOW.START", "order", "ID", `order-${i}`, "INPUT", String(i)]);
  client.close();
  await work(port, many);
}

function queueOf(index: number): string {
  return index === 0 ? "emails" : `tenant-${index}`;
}

function bulk(queue: string, count: number): string[] {
  return ["QUEUE.PUSHMANY", queue, String(count), ...Array.from({ length: count }, () => payload)];
}

/** Lets a few tasks die and a few runs fail. The other runs take one step, and then sleep. */
async function work(port: number, runsCount: number): Promise<void> {
  await using db = await connect(`127.0.0.1:${port}`);
  for (const task of await db.queue("emails").popMany(failuresCount))
    await task.nack({ dead: true, reason: "the mailbox is full" });
  const orders = db.workflows("order");
  const failsEvery = Math.ceil(runsCount / failuresCount);
  orders.work({ concurrency: 256, onError() {} }, async (ctx, input) => {
    await ctx.step("charge", () => {
      if (Number(input) % failsEvery === 1) throw new FatalError("the card was declined");
    });
    await ctx.sleep("30d");
  });
  while ((await orders.list({ state: "running", count: 1 })).length > 0) await sleep(200);
}
