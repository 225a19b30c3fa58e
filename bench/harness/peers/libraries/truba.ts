/** A built Truba, in each of the ways that an application can run it. */
import type * as bullmq from "bullmq";
import { must, unreachable } from "../../../../src/base/assert.ts";
import type * as entry from "../../../../src/bullmq.ts";
import type * as built from "../../../../src/index.ts";
import { inFlight } from "../../callers.ts";
import type { Job } from "../../job-ledger.ts";
import { fail } from "../../serve-calls.ts";
import { type ItemKind, type Library, type Place, loopback, prefetchCount } from "../library.ts";
import { databaseUrl } from "./postgres.ts";

export type Mode = "embedded" | "shared" | "server" | "postgres";

interface MapInput {
  readonly kind: ItemKind;
  readonly numbers: number[];
  readonly width: number;
}

const concurrency = 64;

export function truba(mode: Mode): Library {
  return {
    async openQueue(place) {
      const { json, queue } = await load(place);
      const jobs = (await openDatabase(mode, place)).queue(queue("jobs", { schema: json<Job>() }));
      await jobs.create();
      return {
        push: (job) => jobs.push(job),
        pushMany: (all) => jobs.pushMany(all),
        async work(tuning, handle) {
          const options = tuning === "tuned" ? { concurrency, prefetch: prefetchCount } : {};
          const worker = jobs.work({ ...options, onError: fail }, async ({ value }) =>
            handle(value),
          );
          return () => worker.stop();
        },
        async isDrained() {
          const { waiting, leased, delayed } = await jobs.count();
          return waiting + leased + delayed === 0;
        },
      };
    },
    async openEngine(place, workflow) {
      const orders = (await openDatabase(mode, place)).workflows("order");
      orders.work({ concurrency, onError: fail }, (ctx, input: number) =>
        workflow((name, work) => ctx.step(name, work), input),
      );
      return async (input) => orders.result((await orders.start(input)).id);
    },
    async openBullMq(place) {
      const { withTruba } = (await import(new URL("bullmq.js", place.code).href)) as typeof entry;
      return { ...withTruba<typeof bullmq>(await openDatabase(mode, place)), connection: {} };
    },
    async openWrites(place) {
      const db = await openDatabase(mode, place);
      const [records, tasks] = [db.records(), db.queue("tasks")];
      const value = "x".repeat(200);
      await tasks.create();
      return (kind, number) =>
        kind === "push with an id"
          ? tasks.push(value, { requestId: `order-${number}` })
          : records.set(kind === "one record" ? "key" : `key-${number % 10_000}`, value);
    },
    async openMaps(place) {
      const { json, queue } = await load(place);
      const db = await openDatabase(mode, place);
      const definition = queue("doubles", { schema: json<number>(), result: json<number>() });
      const [doubles, maps] = [db.queue(definition), db.workflows("map")];
      await doubles.create();
      const worker = doubles.work({ onError: fail }, ({ value }) => 2 * value);
      maps.work({ onError: fail }, (run, { kind, numbers, width }: MapInput) =>
        run.map("items", numbers, { concurrency: width }, async (ctx, number) => {
          if (kind === "step") return ctx.step("double", () => 2 * number);
          if (kind === "task") return ctx.task("double", definition, number);
          await ctx.atomic("double", (group) => group.records().set(`${number}`, `${2 * number}`));
          return 2 * number;
        }),
      );
      return async (kind, numbers, width) => {
        worker.setConcurrency(width);
        if (kind !== "plain task")
          return maps.result((await maps.start({ kind, numbers, width })).id);
        const results: unknown[] = [];
        await inFlight(numbers.length, width, async (at) => {
          results[at] = await doubles.result((await doubles.push(must(numbers[at]))).task);
        });
        return results;
      };
    },
  };
}

async function openDatabase(mode: Mode, place: Place): Promise<built.Truba> {
  const { open, connect } = await load(place);
  switch (mode) {
    case "embedded":
      return open(place.data);
    case "shared":
      return open(place.data, { shared: true });
    case "server":
      return connect(`${loopback}:${must(place.server).port}`);
    case "postgres":
      return open(place.data, { log: databaseUrl(place) });
    default:
      return unreachable(mode);
  }
}

async function load({ code }: Place): Promise<typeof built> {
  return (await import(code)) as typeof built;
}
