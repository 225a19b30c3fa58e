/** A saga: `node examples/order.ts [ID] [APPROVER]`. Kill it and run it again: it resumes. */
import { json, open, workflow } from "../src/index.ts";
import { charge, refund, release, reserve, ship } from "./shop.ts";

await using db = await open("./order-data");
const input = json<{ sku: string; cents: number }>();
// An outage fails the run without a rollback, and `db.retryExhaustedRuns()` continues it.
const orders = db.workflows(workflow("order", { input, onExhausted: "fail" }));

orders.work(async (ctx, { sku, cents }) => {
  try {
    await ctx.step("charge", ({ key }) => charge(cents, key), { undo: refund });
    await ctx.step("reserve", () => reserve(sku), { undo: () => release(sku) });
    if (!(await ctx.waitFor("approved", { timeout: "3s" }))) throw new Error("nobody approved it");
    await ctx.step("ship", () => ship(sku));
    return "completed";
  } catch (error) {
    await ctx.rollback();
    return `rolled back (${String(error)})`;
  }
});

const [id = "order-7", by] = process.argv.slice(2);
await orders.start({ sku: "pear", cents: 120 }, { id });
if (by) await orders.signal(id, "approved", { by }).catch((late) => console.log(String(late)));
console.log(id, await orders.result(id));
