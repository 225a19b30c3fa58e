/** A process whose CPU time is measured: it starts runs, works on them, or does both. */
import assert from "node:assert/strict";
import { silentLogger } from "../../../src/base/logger.ts";
import { loadLibrary } from "../../../test/support/build.ts";

/** The argument of the process, as JSON. Without `address`, it has a database in memory. */
export interface Role {
  readonly program?: string;
  readonly address?: string;
  /** It works on runs, but starts none and handles no tasks. */
  readonly isHelper?: true;
}

/** A message to the process, which answers when it has checked the results. */
export interface Job {
  readonly load: "plain" | "rated" | "steps";
  /** The items of one map, or the runs of three steps. */
  readonly count: number;
}

const { program, address, isHelper } = JSON.parse(process.argv[2] ?? "") as Role;
const { connect, json, open, queue, VirtualClock } = await loadLibrary(program);
/** With it, each reply of the rated queue wakes the run, however slow the machine is. */
const clock = new VirtualClock();
const db = await (address === undefined
  ? open({ memory: true, clock, logger: silentLogger })
  : connect(address));
const values = { schema: json<number>(), result: json<number>() };
const queues = {
  plain: queue("plain", values),
  rated: queue("rated", { ...values, rate: { max: 1, per: "5ms" } }),
};
const [maps, orders] = [db.workflows("map"), db.workflows("order")];

maps.work(async (run, { load, count }: { load: keyof typeof queues; count: number }) => {
  const doubles = await run.map(
    "double",
    [...Array(count).keys()],
    { concurrency: 20 },
    (ctx, item) => ctx.task("task", queues[load], item),
  );
  return doubles.filter((double, item) => double === 2 * item).length;
});
orders.work({ concurrency: 64 }, async (ctx, input: number) => {
  const charged = await ctx.step("charge", async () => input + 1);
  const reserved = await ctx.step("reserve", async () => charged * 2);
  return ctx.step("ship", async () => reserved + 3);
});
for (const definition of isHelper ? [] : Object.values(queues)) {
  await db.queue(definition).create();
  db.queue(definition).work({ concurrency: 20 }, ({ value }) => 2 * value);
}

async function runMap(job: Job): Promise<void> {
  const { id } = await maps.start(job);
  if (address === undefined) await clock.advance(1_000 + 5 * job.count);
  assert.equal(await maps.result(id), job.count);
}

async function runSteps({ count }: Job): Promise<void> {
  let started = 0;
  const lane = async (): Promise<void> => {
    for (let input; (input = started++) < count;)
      assert.equal(await orders.result((await orders.start(input)).id), 2 * input + 5);
  };
  await Promise.all(Array.from({ length: 64 }, lane));
}

process.on("message", (job: Job) => {
  void (job.load === "steps" ? runSteps(job) : runMap(job)).then(() => process.send?.(0));
});
process.on("disconnect", () => void db.close().then(() => process.exit()));
process.send?.(0);
