/** Four ways in which people charge money, each with `onExhausted: "fail"`, and a bank that can be down. */
import type { StepContext, Truba, WorkflowContext } from "../../../src/index.ts";

export function outageBank() {
  const byKey = new Map<string, string>();
  const bank = {
    /** While it is down, it takes each payment and loses the answer. */
    isDown: false,
    refunded: [] as string[],
    mails: [] as string[],
    get paid() {
      return [...byKey.values()].toSorted();
    },
    pay: (ctx: WorkflowContext, name: string, item: string) =>
      ctx.step(
        name,
        ({ key }: StepContext) => {
          if (!byKey.has(key)) byKey.set(key, item);
          if (bank.isDown) throw new Error("503 from the bank");
          return item;
        },
        { undo: (paid) => void bank.refunded.push(paid) },
      ),
    mail: (ctx: WorkflowContext, text: string) =>
      ctx.step("mail", () => void bank.mails.push(text)),
  };
  return bank;
}

type Bank = ReturnType<typeof outageBank>;

const months = Array.from({ length: 12 }, (_, index) => `month ${index + 1}`);
const people = Array.from({ length: 30 }, (_, index) => `person ${index}`);

/** Each has paid something after an hour, and pays again after two. */
const programs: Record<string, (ctx: WorkflowContext, bank: Bank) => Promise<unknown>> = {
  async billing(ctx, bank) {
    for (const month of months) {
      try {
        await bank.pay(ctx, "charge", month);
      } catch (error) {
        await bank.mail(ctx, "your payment has failed");
        throw error;
      }
      await bank.mail(ctx, `receipt for ${month}`);
      await ctx.sleep("15m");
    }
  },
  async saga(ctx, bank) {
    try {
      await bank.pay(ctx, "hotel", "hotel");
      await ctx.sleep("2h");
      await bank.pay(ctx, "flight", "flight");
    } catch {
      await ctx.rollback();
    }
  },
  transfers: (ctx, bank) =>
    ctx.map("pay", people, { key: String, concurrency: 30 }, (item, person) =>
      item.scope("transfer", { timeout: "3h" }, async (scope) => {
        await bank.pay(scope, "debit", `debit ${person}`);
        await scope.sleep("2h");
        await bank.pay(scope, "credit", `credit ${person}`);
      }),
    ),
  async fallback(ctx, bank) {
    await ctx.sleep("2h");
    await bank.pay(ctx, "card", "card").catch(() => bank.pay(ctx, "wallet", "wallet"));
  },
};

export const outageWorkflows = Object.keys(programs);

/** What the bank must have in the end. */
export const outagePayments = [
  ...months,
  "hotel",
  "flight",
  "card",
  ...people.flatMap((person) => [`debit ${person}`, `credit ${person}`]),
].toSorted();

/** Starts a worker and the run "r" of each workflow. */
export async function startOutagePrograms(db: Truba, bank: Bank): Promise<void> {
  for (const [name, code] of Object.entries(programs)) {
    const runs = db.workflows(name, { onExhausted: "fail", keep: "7d" });
    runs.work({ onError() {} }, (ctx) => code(ctx, bank));
    await runs.start(null, { id: "r" });
  }
}
