/** Tasks, batches, sessions and workflow steps behind one interface. A job is known by its number. */
import { must } from "../../src/base/assert.ts";
import { hasCode } from "../../src/base/errors.ts";
import { json } from "../../src/client/definitions.ts";
import type { Truba } from "../../src/client/truba.ts";
import type { Job, JobEnd, Scene } from "./scene.ts";

export type Handler = (job: number, attempt: number, signal: AbortSignal) => Promise<void>;

export interface StoppableWorker {
  finished(): Promise<void>;
  stop(options: { timeout: number }): Promise<void>;
}

export interface Work {
  create(): Promise<unknown>;
  /** Resolves with the id by which the node knows the job. */
  add(number: number, job: Job): Promise<string>;
  work(handler: Handler): StoppableWorker;
  /** `undefined` while the job is neither done nor dead. */
  endOf(id: string): Promise<JobEnd | undefined>;
}

export const workKinds = {
  tasks: taskWork,
  batches: taskWork,
  sessions: sessionWork,
  steps: stepWork,
} satisfies Record<Scene["kind"], (db: Truba, scene: Scene) => Work>;

const done: JobEnd = { isDone: true };

function optionsOf({ concurrency }: Scene) {
  return { concurrency, onError() {} };
}

function taskWork(db: Truba, scene: Scene): Work {
  const { name, leaseMs: lease, attempts: maxDeliveries, timeoutMs: timeout, prefetch } = scene;
  const queue = db.queue(name, { schema: json<number>(), lease, maxDeliveries, keep: "1d" });
  const options = { ...optionsOf(scene), timeout };
  return {
    create: () => queue.create(),
    add: async (number, { group }) => String((await queue.push(number, { group })).task),
    work: (handler) =>
      scene.kind === "tasks"
        ? queue.work({ ...options, prefetch }, ({ value, deliveries }, { signal }) =>
            handler(value, deliveries, signal),
          )
        : queue.workBatches({ ...options, size: 3, wait: 300 }, async (tasks, { signal }) => {
            await Promise.all(
              tasks.map(({ value, deliveries }) => handler(value, deliveries, signal)),
            );
          }),
    async endOf(id) {
      const { state, failures } = must(await queue.task(Number(id)));
      if (state === "dead") return { isDone: false, reason: failures?.at(-1)?.reason };
      return state === "done" ? done : undefined;
    },
  };
}

function sessionWork(db: Truba, scene: Scene): Work {
  const { name, leaseMs: silence, attempts: repeats, timeoutMs: timeout } = scene;
  const sessions = db.sessions(name, {
    record: json<number>(),
    silence,
    repeats,
    delay: 0,
    spread: 0,
  });
  return {
    create: () => sessions.create(),
    add: (number) => sessions.start(number),
    work: (handler) =>
      sessions.handle({ ...optionsOf(scene), timeout }, async (session, { signal }) => {
        await handler(Number(session.records[0]), session.repeats, signal);
        return { delete: true };
      }),
    endOf: (id) =>
      sessions.get(id).then(
        ({ state, lastError: reason }) =>
          state === "dead" ? { isDone: false, reason } : undefined,
        (error: unknown) => {
          if (!hasCode(error, "NOSESSION")) throw error;
          return done;
        },
      ),
  };
}

function stepWork(db: Truba, scene: Scene): Work {
  const runs = db.workflows(scene.name, { input: json<number>(), silence: scene.leaseMs });
  const options = { timeout: scene.timeoutMs };
  return {
    create: () => Promise.resolve(),
    async add(number) {
      await runs.start(number, { id: `job-${number}` });
      return `job-${number}`;
    },
    work: (handler) =>
      runs.work(optionsOf(scene), (ctx, number) =>
        ctx.step("work", ({ attempt, signal }) => handler(number, attempt, signal), options),
      ),
    async endOf(id) {
      const { state, error } = await runs.get(id);
      if (state === "waiting" || state === "running") return undefined;
      return state === "done" ? done : { isDone: false, reason: error?.message ?? state };
    },
  };
}
