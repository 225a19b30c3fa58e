/**
 * The cases in which rules 3 differ from those of version 0.6.0, by the id of their run in
 * test/stored/. Each returns what its code has seen. Their calls must stay as they are.
 */
import { FatalError, type WorkflowFunction } from "../../../src/index.ts";

export const correctedIds = [
  "caught",
  "raced",
  "stopped-task",
  "unfinished",
  "failed-child",
  "failed-undo",
  "gone-back",
] as const;

function traits(error: unknown): unknown[] {
  const { name, message, code, status } = error as Record<string, unknown>;
  return [name, message, code ?? "no code", status ?? "no status", error instanceof FatalError];
}

function decline(): never {
  throw Object.assign(new FatalError("declined"), { status: 402 });
}

/** The code of the child `booking`. It fails by itself, or else its undo does. */
export const bookingCode: WorkflowFunction = async (ctx, fails) => {
  await ctx.step("book", () => "booked", { undo: fails ? () => {} : decline });
  await (fails ? ctx.step("confirm", decline) : ctx.sleep("1h"));
};

/** Each step and undo appends to `ran`. */
export function correctedCode(
  ran: string[],
): Record<(typeof correctedIds)[number], WorkflowFunction> {
  const pay = (): string => (ran.push("pay"), "paid");
  const undo = (): void => void ran.push("undo");
  const declined = (): never => (ran.push("declined"), decline());
  const unanswered = () => (ran.push("unanswered"), Promise.reject(new Error("no answer")));
  const declinedOnce = () => (ran.includes("alert") ? pay() : declined());
  return {
    caught: async (ctx) => [
      await ctx.step("pay", declined).catch(traits),
      await ctx.task("ask", "questions", '"bad"').catch(traits),
      await ctx.child("book", "booking", true).catch(traits),
      await ctx.scope("late", { timeout: 1 }, (inner) => inner.sleep("1h")).catch(traits),
      await ctx.step("end", pay),
    ],
    raced: async (run) => [
      await run.scope("tie", (ctx) =>
        Promise.race(["a", "b"].map((name) => ctx.step(name, pay, { undo }))),
      ),
      await run.scope("branches", (ctx) =>
        Promise.race([
          ctx.step("c", pay, { undo }).then(() => ctx.sleep("1h")),
          ctx.child("book", "booking", true).catch(() => ctx.sleep("1h")),
          ctx.step("d", unanswered, { undo, undoUnfinished: true }),
          ctx.sleep(100).then(() => "slept"),
        ]),
      ),
      await run.step("end", pay),
    ],
    "stopped-task": async (run) => [
      await run
        .scope("deadline", { timeout: "1s" }, (ctx) => ctx.task("ship", "slow", "", { undo }))
        .catch(traits),
      await run.step("end", pay),
    ],
    unfinished: async (ctx) => [
      await ctx.step("first", pay, { undo }),
      await ctx.step("pay", unanswered, { attempts: 2, undo, undoUnfinished: true }).catch(traits),
      await ctx.rollback().then(() => ctx.step("end", pay)),
    ],
    async "failed-child"(ctx) {
      await ctx.child("book", "booking", true, { undo }).catch(() => ctx.rollback());
      await ctx.step("pay", pay, { undo });
      await ctx.child("book", "booking", true, { undo });
    },
    "failed-undo": async (run) => [
      await run
        .scope("outer", { timeout: "1s" }, async (ctx) => {
          await ctx.step("pay", pay, { undo });
          await ctx.scope("inner", (inner) => inner.child("book", "booking", false));
        })
        .catch(traits),
      await run.step("end", pay),
    ],
    "gone-back": (ctx) =>
      Promise.all([pay, declinedOnce, pay].map((work) => ctx.step("pay", work, { undo }))).catch(
        async (error: unknown) => {
          await ctx.step("alert", () => void ran.push("alert"));
          throw error;
        },
      ),
  };
}
