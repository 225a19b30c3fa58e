/** The workflow whose histories are in test/stored/. Its calls must stay as they are. */
import * as z from "zod";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { Truba } from "../../../src/client/truba.ts";
import { FatalError, queue, workflow, type WorkflowFunction } from "../../../src/index.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import { RequestsWorld } from "../../node/requests/requests-world.ts";
import { correctedCode, correctedIds } from "./stored-corrections.ts";
import { laterCode, laterIds } from "./stored-maps-and-questions.ts";
import { outageCode, outageIds } from "./stored-outages-and-batches.ts";
import { retriedCode, retriedIds } from "./stored-retries.ts";

export const sample = workflow("sample", {
  signals: {
    approved: z.string(),
    never: z.string(),
    dated: z.object({ at: z.coerce.date(), n: z.number().default(Math.random) }),
  },
});

/** The run `rare` has this definition. Its schemas make the other kinds of stored changes. */
export const rareSample = workflow("sample", {
  input: z.object({ sku: z.string(), n: z.number().default(Math.random) }),
  signals: {
    list: z.tuple([z.number().transform(Math.random), z.string().transform(BigInt)]),
  },
  maxBytes: 8_000,
});

export const questions = queue("questions", { schema: z.string(), result: z.coerce.date() });

export interface StoredRun {
  readonly id: string;
  readonly records: readonly unknown[];
  /** The state that `get` returned. */
  readonly state: string;
  readonly result?: unknown;
  readonly steps: unknown;
}

/** Returns the workflow function, which appends the name of each step, undo and group to `ran`. */
export function sampleCode(ran: string[]): WorkflowFunction {
  const work =
    (name: string, failures = 0) =>
    ({ attempt }: { attempt: number }): string => {
      ran.push(name);
      if (attempt <= failures) throw Object.assign(new Error("busy"), { code: "EBUSY" });
      return `${name} é`;
    };
  const decline = (): void => {
    const isRetried = ran.includes("ship");
    ran.push("ship");
    if (!isRetried) throw new FatalError("declined");
  };
  const undo = (): void => void ran.push("undo");
  const scoped: WorkflowFunction = async (run) => {
    const seen: unknown[] = [run.now(), run.uuid()];
    const booking = run.scope("booking", { timeout: "1m", undoUnfinished: true }, async (ctx) => {
      await ctx.scope("part", (inner) => inner.child("part", "part", false, { undo }));
      await Promise.all([
        ctx.step("hotel", () => new Promise(() => {}), { undo }),
        ctx.sleep("1h"),
      ]);
    });
    seen.push(await booking.catch(String));
    const charge = run.step("charge", work("charge", 1), { undo });
    await run.sleep(1).then(() => run.rollback());
    return [...seen, await charge.catch(String), await run.waitFor("dated"), run.now(), run.uuid()];
  };
  const queued: WorkflowFunction = async (ctx) => [
    await ctx.task("ask", questions, "7"),
    await ctx.task("ask", questions, "bad").catch(({ code }) => code),
    [...((await ctx.task("bytes", "bytes", "é")) as Uint8Array)],
    await ctx.step("quote", work("quote")),
    await ctx.waitFor("approved"),
    ctx.uuid(),
    await ctx.waitFor("dated"),
  ];
  const refuse = (): never => {
    ran.push("refuse");
    throw Object.assign(new Error("refused"), { code: 402 });
  };
  const rare: WorkflowFunction = async (ctx, input) => {
    const seen = [
      input,
      await ctx.step("refuse", refuse, { attempts: 1 }).catch(({ code }) => code),
    ];
    const [random, big] = (await ctx.waitFor("list")) as unknown[];
    seen.push(random, typeof big, ctx.now(), ctx.isLong);
    await ctx.step("fill", () => "x".repeat(4_000));
    await ctx.step("book", work("book"), { attempts: 2, undo: refuse });
    return [...seen, ctx.isLong, await ctx.rollback().catch(String)];
  };
  return async (ctx, input) => {
    const corrected = correctedIds.find((id) => id === ctx.id);
    if (corrected !== undefined) return correctedCode(ran)[corrected](ctx, input);
    const later = laterIds.find((id) => id === ctx.id);
    if (later !== undefined) return laterCode(ran)[later](ctx, input);
    const outage = outageIds.find((id) => id === ctx.id);
    if (outage !== undefined) return outageCode(ran)[outage](ctx, input);
    const retried = retriedIds.find((id) => id === ctx.id);
    if (retried !== undefined) return retriedCode(ran)[retried](ctx, input);
    if (ctx.id === "rare") return rare(ctx, input);
    if (ctx.id === "rewound") return queued(ctx, input);
    if (ctx.id === "scoped") return scoped(ctx, input);
    const seen: unknown[] = [input, await ctx.step("charge", work("charge", 1), { undo })];
    seen.push(await ctx.step("charge", work("charge", 1), { attempts: 1 }).catch(String));
    seen.push(await Promise.race([ctx.sleep("1h"), ctx.waitFor("never", { timeout: "1m" })]));
    seen.push(await ctx.waitFor(["approved", "never"]));
    await ctx.sleep("1s");
    for (const key of [`{${ctx.id}}near`, "far"])
      await ctx.atomic(key, (group) => (ran.push(key), group.records().set(key, "1")));
    for (const fails of [false, true])
      seen.push(await ctx.child("part", "part", fails).catch(String));
    await ctx.step("ship", decline);
    return seen.map((value) => value ?? "nothing");
  };
}

/** A node on a virtual clock, with a client. */
export async function sampleWorld(given?: RequestsWorld) {
  const world = given ?? (await RequestsWorld.open({ partitions: 4 }));
  const { clock } = world;
  const channel = new LocalChannel(world.node, clock, () => world.stop());
  const db = new Truba(channel, { clock, random: new SeededRandom(1), logger: silentLogger });
  return { world, db, [Symbol.asyncDispose]: () => db.close() };
}
