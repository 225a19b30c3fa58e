/** The shop's workers: for a workflow, three queues and a session kind. */
import type { Truba, Worker } from "../../index.ts";
import { cart, emails, order, reminders, reports, stock } from "./definitions.ts";
import type { Services, Shop } from "./services.ts";

/** The failures are meant to be seen in the console, not in the terminal. */
const quiet = { concurrency: 16, backoff: { first: 200, max: 5_000 }, onError: () => {} };

export function startWorkers({ db, services }: Shop): Pick<Worker<never>, "finished">[] {
  return [
    fulfilOrders(db, services),
    db
      .queue(emails)
      .work({ ...quiet, name: "mailer" }, ({ value }, task) =>
        services.call(value.subject, 200, task),
      ),
    db
      .queue(reminders)
      .work({ ...quiet, name: "reminder" }, ({ value }) =>
        db.queue(emails).push(value, { name: "review-request", expiry: "10m" }),
      ),
    db.queue(reports).work({ ...quiet, name: "reporter", concurrency: 2 }, async (task) => {
      for (let percent = 0; percent < 100; percent += 5) {
        await task.progress({ percent });
        await services.call(task.value.title, 1_200, task);
      }
      return { url: `https://example.com/reports/${task.task}.pdf` };
    }),
    db.sessions(cart).handle(quiet, async (session) => {
      const last = session.records.at(-1);
      if (last === undefined || last === "reminded") return { delete: true };
      await services.call(`remind ${last.customer}`, 200, session);
      return { append: "reminded", sleep: "1m" };
    }),
  ];
}

function fulfilOrders(db: Truba, services: Services) {
  return db.workflows(order).work(quiet, async (ctx, { item, quantity }) => {
    try {
      await ctx.step("reserve", () => addStock(db, item, -quantity), {
        undo: () => addStock(db, item, quantity),
      });
      await ctx.step("charge", (step) => services.call(`charge ${ctx.id}`, 500, step), {
        undo: (_, step) => services.call(`refund ${ctx.id}`, 500, step),
      });
      if (quantity >= 10 && (await ctx.waitFor("approved", { timeout: "3m" })) === undefined)
        throw new Error("nobody approved this large order");
    } catch (error) {
      await ctx.rollback();
      return `rolled back (${String(error)})`;
    }
    // An error from here on fails the run, which then waits for a retry or a cancel.
    await ctx.step("pack", (step) => services.call(`pack ${ctx.id}`, 800, step));
    await ctx.sleep("3s");
    await ctx.step("ship", (step) => services.call(`ship ${ctx.id}`, 600, step));
    return "shipped";
  });
}

/** If another order changes the record in between, the write fails and its step is retried. */
async function addStock(db: Truba, item: string, change: number): Promise<{ count: number }> {
  const key = `stock:${item}`;
  const before = await db.records(stock).get(key);
  const left = (before?.value.count ?? 0) + change;
  const after = { count: left >= 0 ? left : 500 }; // Restock immediately when sold out.
  await db.records(stock).set(key, after, { ifVersion: before?.version ?? 0 });
  return after;
}
