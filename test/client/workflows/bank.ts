/** A workshop with a bank that honours idempotency keys. */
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

export const people = [0, 1, 2, 3, 4, 5, 6, 7];
