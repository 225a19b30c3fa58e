/** Corrects a recorded price by going back, for the suites of each engine. */
import assert from "node:assert/strict";
import { must } from "../../src/base/assert.ts";
import type { Truba } from "../../src/index.ts";
import { eventually } from "./checks.ts";

interface Setting {
  readonly id?: string;
  /** Resolves when the condition holds. Default: on the real clock. */
  readonly until?: (condition: () => Promise<boolean>) => Promise<unknown>;
  /** Runs between the dry run and the retry. */
  readonly meanwhile?: () => unknown;
}

export async function correctPrice(db: Truba, setting: Setting = {}): Promise<void> {
  const { id = "offer", until = eventually, meanwhile } = setting;
  const offers = db.workflows("offer");
  const mails = new Map<string, number>();
  let listPrice = 9;
  const worker = offers.work({ onError() {} }, async (ctx) => {
    const price = await ctx.step("price", () => listPrice);
    await ctx.step("mail", ({ key }) => void mails.set(key, price));
    await ctx.waitFor("accepted");
    return price;
  });
  await offers.start(undefined, { id });
  await until(async () => (await offers.get(id)).state === "waiting");
  listPrice = 90;
  await assert.rejects(offers.retry(id, { from: "price" }), { message: /"mail" may act again/ });
  const plan = must((await offers.retry(id, { from: "price", dryRun: true })).plan);
  await meanwhile?.();
  for (let count = 0; count < 2; count++) await offers.retry(id, { plan, requestId: "back" });
  await assert.rejects(offers.retry(id, { plan }), { code: "RUNSTATE" });
  await offers.signal(id, "accepted");
  assert.equal(await offers.result(id), 90);
  assert.deepEqual([...mails.values()], [9, 90]);
  await worker.stop();
}
