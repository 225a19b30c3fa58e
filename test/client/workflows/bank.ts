/** A bank that honours idempotency keys, and the ways in which people write a payroll for it. */
import type { StepContext, WorkflowContext } from "../../../src/index.ts";
import { workshop } from "./workshop.ts";

export async function bankWorkshop() {
  const w = await workshop();
  const byKey = new Map<string, unknown>();
  const bank = {
    /** The payments of these people are made, but their answers are lost. */
    losing: new Set<unknown>(),
    refunded: [] as unknown[],
    get paid() {
      return [...byKey.values()];
    },
    transfer(person: unknown, key: string) {
      if (!byKey.has(key)) byKey.set(key, person);
      if (bank.losing.has(person)) throw new Error(`no answer for ${String(person)}.`);
      return byKey.get(key);
    },
    pay(ctx: WorkflowContext, person: number | string, name = `pay ${person}`) {
      const work = ({ key }: StepContext) => w.pause(100).then(() => bank.transfer(person, key));
      return ctx.step(name, work, { attempts: 1, undo: (paid) => bank.refunded.push(paid) });
    },
  };
  return { ...w, bank };
}

export async function withAlert<T>(ctx: WorkflowContext, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    await ctx.step("alert", () => {});
    throw error;
  }
}

export const people = [0, 1, 2, 3, 4, 5, 6, 7];

type Pay = (person: number) => Promise<unknown>;

/** Works on at most `count` people at a time, and throws at the end if one has failed. */
const limited = (count: number) => async (pay: Pay) => {
  const waiting = [...people];
  const results: unknown[] = [];
  let failedCount = 0;
  const lane = async () => {
    for (let person; (person = waiting.shift()) !== undefined;)
      results[person] = await pay(person).catch(() => failedCount++);
  };
  await Promise.all(Array.from({ length: count }, lane));
  if (failedCount > 0) throw new Error(`${failedCount} payments have failed`);
  return results;
};

export const payrolls = {
  all: (pay: Pay) => Promise.all(people.map((person) => pay(person))),
  allSettled: limited(people.length),
  limiter: limited(3),
  loop: limited(1),
};
