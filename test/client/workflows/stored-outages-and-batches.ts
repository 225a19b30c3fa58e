/**
 * The runs in test/stored/ with exhausted calls, batches and signals to items, by their id. Each
 * returns what its code has seen. Their calls must stay as they are.
 */
import type { WorkflowFunction } from "../../../src/index.ts";

export const outageIds = ["exhausted", "batched", "signalled-item"] as const;

/** The run `exhausted` needs a retry for its step, its undo, its task and its child. */
export const exhaustedCount = 4;

const people = ["ann", "bob", "cy é"];
const patient = { attempts: 2, onExhausted: "fail" } as const;

/** Returns a function that throws the first `count` times. */
export function downFor(count: number, ran: string[], name: string): () => string {
  return () => {
    ran.push(name);
    if (ran.filter((each) => each === name).length <= count) throw new Error("503");
    return name;
  };
}

/** Each step, undo and group appends to `ran`. */
export function outageCode(ran: string[]): Record<(typeof outageIds)[number], WorkflowFunction> {
  const undo = downFor(patient.attempts, ran, "release");
  return {
    exhausted: async (run) => [
      await run.scope("order", { timeout: "1h" }, (scope) =>
        scope.map("charge", ["ann"], (ctx) =>
          ctx.step("card", downFor(patient.attempts, ran, "card"), patient),
        ),
      ),
      await run.step("hold", () => "held", { ...patient, undo }),
      await run.rollback().then(() => "undone"),
      await run
        .task("mail", "outage", "", { maxDeliveries: 1, onExhausted: "fail" })
        .then(() => "sent"),
      await run.child("pay", "payment"),
    ],
    batched: async (run) => [
      await run.map("book", people, async (ctx, name) => {
        await ctx.atomic("entry", (group) => (ran.push(name), group.records().set(name, "1")));
        return name;
      }),
      await run.map("ask", people, (ctx) =>
        ctx.task("bytes", "bytes", "é").then((result) => (result as Uint8Array).length),
      ),
    ],
    "signalled-item": (run) =>
      run.map("sign", ["ann", "bob"], { key: String }, (ctx) => ctx.waitFor("approved")),
  };
}
