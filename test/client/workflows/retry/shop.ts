/** A workshop that pays people at a bank, which honours idempotency keys and so judges a retry. */
import assert from "node:assert/strict";
import {
  type DryRun,
  FatalError,
  json,
  queue,
  type RetryOptions,
  type SeenRun,
  type WorkflowContext,
  type WorkflowDefinition,
  type WorkflowFunction,
} from "../../../../src/index.ts";
import { workshop } from "../workshop.ts";

export const kinds = ["step", "task", "child"] as const;
export const once = { attempts: 1 };
export const people = ["ann", "bob", "cy", "di", "ed"];

export type Pay = (ctx: WorkflowContext, person: string) => Promise<unknown>;

interface Payment {
  /** Default `step`. */
  readonly by?: (typeof kinds)[number];
  /** The name of the call. Default: the person. */
  readonly name?: string;
  readonly undoUnfinished?: boolean;
}

export function newBank() {
  const byKey = new Map<string, string>();
  const bank = {
    /** These people are paid, but the answers are lost. */
    losing: new Set<string>(),
    /** These are not paid, and the bank says so with a FatalError. */
    declining: new Set<string>(),
    /** The person of each request, also of one that repeats a key. */
    asked: [] as string[],
    refunded: [] as string[],
    /** The person of each payment, sorted. */
    get paid() {
      return [...byKey.values()].toSorted();
    },
    transfer(person: string, key: string): string {
      bank.asked.push(person);
      if (bank.declining.has(person)) throw new FatalError(`${person} is declined`);
      const paid = byKey.getOrInsert(key, person);
      if (bank.losing.has(person)) throw new Error(`no answer for ${person}`);
      return paid;
    },
    /** Ends all failures, and forgets the requests so far. */
    recover(): void {
      bank.losing.clear();
      bank.declining.clear();
      bank.asked.length = 0;
    },
  };
  return bank;
}

/** A transfer takes 100 ms, and has one attempt. */
export async function shop(definition?: WorkflowDefinition) {
  const w = await workshop(definition);
  const bank = newBank();
  const transfer = (person: string, key: string) =>
    w.pause(100).then(() => bank.transfer(person, key));
  const transfers = queue("transfers", {
    schema: json<string>(),
    result: json<string>(),
    maxDeliveries: 1,
  });
  const quiet = { concurrency: 10, onError() {} };
  const payments = w.db.workflows("payment");
  await w.db.queue(transfers).create();
  w.db.queue(transfers).work(quiet, (task) => transfer(task.value, task.idempotencyKey));
  payments.work(quiet, (ctx, person: string) => call(ctx, person));

  function call(ctx: WorkflowContext, person: string, how: Payment & { undo?: () => void } = {}) {
    const { by = "step", name = person, ...rest } = how;
    // The overloads differ by `undoUnfinished`, which is known here only at run time.
    const options: object = rest;
    if (by === "task") return ctx.task(name, transfers, person, options);
    if (by === "child") return ctx.child(name, "payment", person, options);
    return ctx.step(name, ({ key }) => transfer(person, key), { ...once, ...options });
  }

  return {
    ...w,
    bank,
    payments,
    /** Pays without an undo. */
    pay: (ctx: WorkflowContext, person: string, how?: Payment): Promise<unknown> =>
      call(ctx, person, how),
    /** Pays with an undo, which refunds. */
    book: (ctx: WorkflowContext, person: string, how?: Payment): Promise<unknown> =>
      call(ctx, person, { ...how, undo: () => void bank.refunded.push(person) }),
    /** Deploys the code, starts the run "r", and checks its state after a minute. */
    async runUntil(state: SeenRun["state"], code: WorkflowFunction) {
      await w.deploy(code);
      await w.start();
      const run = await w.after("1m");
      assert.equal(run.state, state, run.error?.message);
      return run;
    },
    dryRun: (request?: RetryOptions) => w.runs.retry("r", { ...request, dryRun: true }),
    /** Like the next two, it returns the run a minute later. */
    retry: () => w.runs.retry("r").then(() => w.after("1m")),
    cancel: () => w.runs.cancel("r").then(() => w.after("1m")),
    async goBack(from: string) {
      const { plan } = await w.runs.retry("r", { from, dryRun: true });
      await w.runs.retry("r", { from, plan });
      return w.after("1m");
    },
    /** The request and its dry run must be refused, and leave the run "r" as it is. */
    async refuses(request: RetryOptions, message: RegExp) {
      const before = await w.after();
      const refusal = { code: "RUNSTATE", message };
      for (const dryRun of [true, false])
        await assert.rejects(w.runs.retry("r", { ...request, dryRun }), refusal);
      assert.deepEqual(await w.after(), before);
    },
  };
}

export async function withAlert<T>(ctx: WorkflowContext, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    await ctx.step("alert", () => {});
    throw error;
  }
}

export function mapOf(ctx: WorkflowContext, pay: Pay, list = people): Promise<unknown[]> {
  return ctx.map("pay", list, { key: String, concurrency: 2 }, pay);
}

/** Each returns the code of a run that does the work in that place. */
export const places: Record<string, (work: Pay) => WorkflowFunction> = {
  "the run": (work) => (ctx) => work(ctx, ""),
  "a scope": (work) => (ctx) => ctx.scope("s", (inner) => work(inner, "")),
  "an item": (work) => (ctx) => mapOf(ctx, work, ["x"]),
  "a child": (work) => (ctx, isChild) => (isChild ? work(ctx, "") : ctx.child("c", "w", true)),
};

export function listed({ calls }: DryRun): string[] {
  return calls.map(({ name, effect, key }) => [name, effect, key].join(" ").trim());
}

export function timeline({ steps = [] }: SeenRun): string {
  return steps.map(({ name, state }) => `${name} ${state}`).join(", ");
}
