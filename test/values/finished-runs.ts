/** Finished runs with everything that moves to disk, for the tests of each engine. */
import assert from "node:assert/strict";
import type { Truba } from "../../src/index.ts";
import { upTo } from "../support/numbered.ts";

export const orderIds = ["a", "b", "c", "d"];

/** Each text occurs in one value only, so that a test can find and damage it. */
export const textOf = (part: string, id: string, length = 600): string =>
  `<${part} of ${id}>`.padEnd(length, ".");

/** With `inputLength` above 64 KiB, each run moves to disk at once. */
export async function finishOrders(db: Truba, inputLength = 600): Promise<void> {
  const orders = db.workflows("order");
  const worker = orders.work(async (ctx) => {
    await ctx.step("large", () => textOf("step", ctx.id));
    await ctx.step("small", async ({ emit }) => {
      await Promise.all(upTo(5).map((at) => emit(textOf(`event ${at}`, ctx.id))));
      return 7;
    });
    return textOf("result", ctx.id);
  });
  for (const id of orderIds) {
    await orders.start(textOf("input", id, inputLength), { id });
    await orders.result(id);
  }
  await worker.stop();
}

export async function eventsOfOrder(db: Truba, id: string): Promise<unknown[]> {
  const events: unknown[] = [];
  for await (const { type, value } of db.workflows("order").events(id)) events.push(value ?? type);
  return events;
}

export async function assertOrders(db: Truba, ids = orderIds): Promise<void> {
  const orders = db.workflows("order");
  for (const id of ids) {
    const { input, steps, result } = await orders.get(id);
    assert.ok(String(input).startsWith(textOf("input", id)));
    assert.deepEqual(
      steps?.map((step) => step.result),
      [textOf("step", id), 7],
    );
    for (const each of [result, await orders.result(id)]) assert.equal(each, textOf("result", id));
    const values = upTo(5).map((at) => textOf(`event ${at}`, id));
    assert.deepEqual(await eventsOfOrder(db, id), [...values, "commit"]);
  }
}
