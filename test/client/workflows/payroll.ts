/** A workshop that pays people by steps, tasks or children, and counts every execution. */
import { FatalError, json, queue, type WorkflowContext } from "../../../src/index.ts";
import { workshop } from "./workshop.ts";

export const kinds = ["step", "task", "child"] as const;

export const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

export async function payroll(kind: (typeof kinds)[number]) {
  const w = await workshop();
  const bank = { resultBytes: 10, isDown: false, attempts: 3 };
  const [paid, refunded]: [number[], number[]] = [[], []];
  let failures = 0;
  const transfer = (person: unknown): string => {
    if (!bank.isDown) return String(paid.push(Number(person))).padEnd(bank.resultBytes, "x");
    // Only the attempts of a step reach the run's history.
    const error = new (kind === "step" ? Error : FatalError)(`request ${failures++} `.repeat(100));
    throw Object.assign(error, { status: 503 });
  };
  const transfers = queue("transfers", { schema: json(), result: json() });
  const options = { concurrency: 20, onError() {} };
  if (kind === "task") {
    await w.db.queue(transfers).create();
    w.db.queue(transfers).work(options, ({ value }) => transfer(value));
  } else if (kind === "child")
    w.db.workflows("transfer").work(options, (ctx, n) => ctx.step("send", () => transfer(n)));
  return {
    ...w,
    bank,
    paid: () => paid.toSorted((a, b) => a - b),
    refunded: () => refunded.toSorted((a, b) => a - b),
    pay(ctx: WorkflowContext, person: number, hasUndo = true): Promise<unknown> {
      const undoing = hasUndo ? { undo: () => refunded.push(person) } : {};
      if (kind === "task") return ctx.task("transfer", transfers, person, undoing);
      if (kind === "child") return ctx.child("transfer", "transfer", person, undoing);
      return ctx.step("transfer", () => transfer(person), {
        ...undoing,
        attempts: bank.attempts,
        backoff: { first: 1, max: 1 },
      });
    },
    settled: () => w.after("1m"),
  };
}
