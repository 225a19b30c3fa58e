/**
 * The runs in test/stored/ with maps, questions and exact retries, by their id. Each returns what
 * its code has seen. Their calls must stay as they are.
 */
import { FatalError, type WorkflowContext, type WorkflowFunction } from "../../../src/index.ts";

export const laterIds = [
  "mapped",
  "retried-map",
  "stopped-map",
  "asked",
  "kept-calls",
  "repeated-item",
  "rewound-map",
] as const;

/** Version 0.8.0 has retried these in ways that no later version can. */
export const releasedIds: readonly string[] = ["kept-calls", "repeated-item", "rewound-map"];

const people = ["ann", "bob", "cy é"];

/** Each step and undo appends to `ran`. */
export function laterCode(ran: string[]): Record<(typeof laterIds)[number], WorkflowFunction> {
  const timesOf = (name: string): number => ran.filter((each) => each === name).length;
  const work = (name: string) => (): string => (ran.push(name), `${name} ${timesOf(name)}`);
  /** Throws the first `count` times. */
  const failing = (name: string, count: number, error: Error) => (): string => {
    const result = work(name)();
    if (timesOf(name) <= count) throw error;
    return result;
  };
  const declined = new FatalError("declined");
  const undo = work("undo");
  const payAll = (run: WorkflowContext, payBob = work(`${run.id} bob`)) =>
    run.map("pay", people, { concurrency: 2, key: String }, (ctx, name) =>
      ctx.step("transfer", name === "bob" ? payBob : work(name), { attempts: 5, undo }),
    );
  return {
    mapped: async (run) => [
      await payAll(run, failing("busy", 3, new Error("busy"))),
      await run.map("outer", [1, 2], (ctx, n) =>
        ctx.map("inner", [n], async (item) => [
          await item
            .task("ask", "questions", `"${n}"`)
            .then((result) => (result as Uint8Array).length),
          await item.child("part", "part", false),
          await item.sleep("1s").then(() => item.now()),
          item.uuid(),
        ]),
      ),
      await run.map("own undo", [0], async (ctx) => {
        await ctx.step("book", work("book"), { undo });
        await ctx.rollback();
        return "undone";
      }),
      await payAll(run, failing("never", Infinity, declined)).catch(({ keys }) => keys),
      await run.step("end", work("end")),
    ],
    "retried-map": (run) => payAll(run, failing("frozen", 1, declined)),
    "stopped-map": async (run) => [
      await run
        .scope("deadline", { timeout: "1s" }, (scope) =>
          scope.map("book", people, { concurrency: 2 }, async (ctx) => {
            await ctx.step("hotel", work("hotel"), { undo });
            await ctx.sleep("1h");
          }),
        )
        .catch(String),
      await run.step("end", work("end")),
    ],
    async asked(ctx) {
      const seen: unknown[] = [];
      const functions = {
        add: async (value: unknown) => seen.push(value, await ctx.step("add", work("add"))),
        refuse: () => Promise.reject(new Error("refused")),
      };
      for (let count = 0; count < 3; count++)
        seen.push((await ctx.answer(functions, { timeout: "10s" })) ?? "timeout");
      return seen;
    },
    async "kept-calls"(ctx) {
      const quote = await ctx.step("quote", failing("estimate", 1, declined)).catch(() => "none");
      const seen = [quote, ctx.uuid(), await ctx.step("book", work("book"), { undo })];
      if (quote !== "none") return seen;
      await ctx.step("alert", work("alert"));
      throw new Error("no quote");
    },
    "repeated-item": async (run) => [await payAll(run), await run.waitFor("approved")],
    "rewound-map": async (run) => [
      await run.step("rate", work("rate")),
      await payAll(run),
      await run.waitFor("approved"),
    ],
  };
}
