/** The kinds of work in an outage, written as an application would write them. */
import { must } from "../../src/base/assert.ts";
import { present } from "../../src/base/present.ts";
import type * as names from "../../src/client/public-names.ts";
import type { Truba } from "../../src/client/truba.ts";
import { type Service, receiptOf } from "./service.ts";

/** From the sources, or from the built package. */
export type Library = Pick<typeof names, "json" | "queue" | "session" | "workflow">;

export interface FlowParts {
  readonly library: Library;
  readonly db: Truba;
  readonly name: string;
  readonly service: Service;
  /** `undefined` for the default. */
  readonly attempts: number | undefined;
  readonly keepMs: number;
  readonly worker: { readonly concurrency: number; readonly onError: (error: unknown) => void };
}

/** A queue, session kind or workflow whose workers run. A payload begins with its job's number. */
export interface Flow {
  /** The attempts after which a job is dead. */
  readonly attempts: number;
  /** The number of payloads that {@link add} accepts at once. */
  readonly batchCount: number;
  add(payloads: readonly string[]): Promise<unknown>;
  /** Describes the work that is neither done nor dead, if there is any. */
  open(): Promise<string | undefined>;
  /** The numbers of the dead jobs. */
  dead(): Promise<number[]>;
  /** Revives or retries each dead job once. */
  revive(): Promise<unknown>;
}

export const flows = {
  tasks: (parts) => taskFlow(parts, {}),
  results: (parts) => taskFlow(parts, { result: parts.library.json(), keep: parts.keepMs }),
  kept: (parts) => taskFlow(parts, { keepValues: true, keep: parts.keepMs }),
  groups: (parts) => taskFlow(parts, {}, (number) => `customer ${number % 997}`),
  letters: (parts) => taskFlow(parts, { deadLetter: true }),
  sessions: sessionFlow,
  steps: async (parts) => runFlow(parts, stepAttempts, (ctx, number) => charge(parts, ctx, number)),
  children: childFlow,
  awaited: awaitedTaskFlow,
} satisfies Record<string, (parts: FlowParts) => Promise<Flow>>;

export type FlowName = keyof typeof flows;

export function isOfRuns(flow: FlowName): boolean {
  return flow === "steps" || flow === "children" || flow === "awaited";
}

/** The defaults that the manual promises. */
const deliveryAttempts = 20;
const stepAttempts = 10;
const pageCount = 200;

interface Policies {
  readonly keepValues?: true;
  readonly result?: ReturnType<Library["json"]>;
  readonly keep?: number;
  readonly deadLetter?: true;
}

async function taskFlow(
  { library, db, name, service, attempts, worker }: FlowParts,
  policies: Policies,
  groupOf?: (number: number) => string,
): Promise<Flow> {
  const queue = db.queue(
    library.queue(name, { ...policies, ...present({ maxDeliveries: attempts }) }),
  );
  await queue.create();
  queue.work(worker, async (task) => {
    const number = numberIn(task.text());
    const receipt = await service.call(number);
    service.job(number).isFinished = true;
    return policies.result && receipt;
  });
  return {
    attempts: attempts ?? deliveryAttempts,
    batchCount: groupOf === undefined ? 10 : 2,
    add: (payloads) =>
      queue.pushMany(payloads, present({ group: groupOf?.(numberIn(payloads[0])) })),
    async open() {
      const counts = await queue.count();
      return counts.waiting + counts.delayed + counts.leased > 0
        ? JSON.stringify(counts)
        : undefined;
    },
    async dead() {
      const tasks = await allPages<{ task: number; text(): string }>((last) =>
        queue.peek({ state: "dead", count: pageCount, ...present({ after: last?.task }) }),
      );
      return tasks.map((task) => numberIn(task.text()));
    },
    revive: () => queue.revive(),
  };
}

async function sessionFlow({
  library,
  db,
  name,
  service,
  attempts,
  worker,
}: FlowParts): Promise<Flow> {
  const record = library.json<string>();
  const sessions = db.sessions(
    library.session(name, { record, ...present({ repeats: attempts }) }),
  );
  await sessions.create();
  sessions.handle(worker, async ({ records }) => {
    const number = numberIn(records[0]);
    if (records.length === 1) return { append: await service.call(number) };
    service.job(number).isFinished = records[1] === receiptOf(number);
    return { delete: true };
  });
  const dead = () =>
    allPages<names.SeenSession<string>>((last) =>
      sessions.list({
        state: "dead",
        steps: true,
        count: pageCount,
        ...present({ after: last?.session }),
      }),
    );
  return {
    attempts: attempts ?? deliveryAttempts,
    batchCount: 1,
    add: ([payload]) => sessions.start(payload),
    open: () => firstIn(sessions, ["stored", "active"]),
    dead: async () => (await dead()).map(({ records }) => numberIn(records[0])),
    revive: async () => inPages(await dead(), ({ session }) => sessions.revive(session)),
  };
}

async function childFlow(parts: FlowParts): Promise<Flow> {
  const { library, db, name, keepMs, worker } = parts;
  const child = library.workflow(`${name}-child`, { keep: keepMs });
  db.workflows(child).work(worker, (ctx, number) => charge(parts, ctx, Number(number)));
  return runFlow(parts, stepAttempts, (ctx, number) => ctx.child("pay", child, number));
}

async function awaitedTaskFlow(parts: FlowParts): Promise<Flow> {
  const { library, db, name, service, attempts, keepMs, worker } = parts;
  const queue = library.queue(name, {
    schema: library.json<number>(),
    result: library.json<string>(),
    keep: keepMs,
    ...present({ maxDeliveries: attempts }),
  });
  await db.queue(queue).create();
  db.queue(queue).work(worker, ({ value }) => service.call(value));
  return runFlow(parts, deliveryAttempts, (ctx, number) => ctx.task("pay", queue, number));
}

function runFlow(
  { library, db, name, service, attempts, keepMs, worker }: FlowParts,
  defaultAttempts: number,
  pay: (ctx: names.WorkflowContext, number: number) => Promise<unknown>,
): Flow {
  const runs = db.workflows(library.workflow(name, { keep: keepMs }));
  runs.work(worker, async (ctx) => {
    const number = numberIn(ctx.id);
    const receipt = await pay(ctx, number);
    return ctx.step(
      "confirm",
      () => (service.job(number).isFinished = receipt === receiptOf(number)),
    );
  });
  const failed = () =>
    allPages<names.RunInfo>((last) =>
      runs.list({ state: "failed", count: pageCount, ...present({ after: last?.cursor }) }),
    );
  return {
    attempts: attempts ?? defaultAttempts,
    batchCount: 1,
    add: ([payload]) => runs.start(must(payload), { id: String(numberIn(payload)) }),
    open: () => firstIn(runs, ["waiting", "running", "blocked"]),
    dead: async () => (await failed()).map(({ id }) => numberIn(id)),
    revive: async () => inPages(await failed(), ({ id }) => runs.retry(id)),
  };
}

function charge({ service, attempts }: FlowParts, ctx: names.WorkflowContext, number: number) {
  return ctx.step("charge", () => service.call(number), present({ attempts }));
}

function numberIn(payload: string | undefined): number {
  return Number.parseInt(must(payload));
}

/** Reads the states twice, because an item may change its state between two reads. */
async function firstIn<const State>(
  source: { list(options: { state: NoInfer<State>; count: number }): Promise<readonly object[]> },
  states: readonly State[],
): Promise<string | undefined> {
  for (const state of [...states, ...states]) {
    const [first] = await source.list({ state, count: 1 });
    if (first !== undefined) return JSON.stringify(first).slice(0, 300);
  }
  return undefined;
}

async function allPages<T>(after: (last: T | undefined) => Promise<readonly T[]>): Promise<T[]> {
  const all: T[] = [];
  for (;;) {
    const page = await after(all.at(-1));
    if (page.length === 0) return all;
    all.push(...page);
  }
}

async function inPages<T>(items: readonly T[], call: (item: T) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < items.length; at += pageCount)
    await Promise.all(items.slice(at, at + pageCount).map(call));
}
