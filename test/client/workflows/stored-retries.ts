/**
 * The runs in test/stored/ that were retried at feature level 6, by their id. Each returns what its
 * code has seen. Their calls must stay as they are.
 */
import { FatalError, type WorkflowFunction } from "../../../src/index.ts";

export const retriedIds = ["back-to-map", "back-past-alert", "interrupted"] as const;

/** Each step and undo appends to `ran`. */
export function retriedCode(ran: string[]): Record<(typeof retriedIds)[number], WorkflowFunction> {
  const timesOf = (name: string): number => ran.filter((each) => each === name).length;
  const work = (name: string) => (): string => (ran.push(name), `${name} ${timesOf(name)}`);
  const declinedOnce = (): string => {
    const result = work("wire")();
    if (timesOf("wire") === 1) throw new FatalError("declined");
    return result;
  };
  return {
    "back-to-map": async (run) => [
      await run.step("book", work("book"), { undo: work("unbook") }),
      await run.map("quote", ["ann", "bob"], { key: String }, (ctx, name) =>
        ctx.step("price", work(`price of ${name}`)),
      ),
      await run.child("part", "part", false),
      await run.waitFor("approved"),
    ],
    "back-past-alert": (ctx) =>
      ctx.step("wire", declinedOnce).catch(async (error: unknown) => {
        await ctx.step("warn", work("warn"));
        throw error;
      }),
    // Its worker is lost in `ship`. The next one fails the run before it starts that step again.
    async interrupted(ctx) {
      const shipped = ctx.step("ship", () =>
        work("first ship")() === "first ship 1" ? new Promise<string>(() => {}) : "shipped",
      );
      if (ran.includes("bug") && !ran.includes("fix")) throw new Error("bug");
      return shipped;
    },
  };
}
