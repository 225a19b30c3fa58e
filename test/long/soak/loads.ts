/**
 * The loads of the soak, written as an application would use the library. Each operation leaves
 * nothing behind for longer than `keep`, except for the history of documents and the last events
 * and done or dead tasks. It resolves only when its work has been done and checked.
 */
import assert from "node:assert/strict";
import { randomBytes, randomInt, randomUUID } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Ticker } from "./ticker.ts";
import type * as front from "../../../src/bullmq.ts";
import type * as library from "../../../src/index.ts";
import { libraryBeside, programIn } from "../../support/build.ts";
import type { LoadName } from "./scenarios.ts";

/** What each operation writes to the log. Few large operations turn the log over cheaply. */
export const operationBytes = 96_000;
/** Long enough for a client to fetch its result on a busy machine. */
const keep = "10s";
const ticker = new Ticker();

export interface LoadContext {
  /** The checkout under test. */
  readonly build: string;
  /** The library of the build under test. */
  readonly truba: typeof library;
  readonly db: library.Truba;
  /** A `{tag}` that selects the lane's partition. */
  readonly tag: string;
  /** The lane's number within its load, from 0. */
  readonly lane: number;
  readonly onError: (error: unknown) => void;
}

/** A load runs in several lanes, each with one operation in flight. */
export interface Lane {
  operate(): Promise<void>;
  /** Ends the work that the node does for the lane on its own. Workers keep waiting. */
  rest?(): Promise<void>;
  /** Stops the lane's workers. */
  stop?(): Promise<void>;
}

export const loads: Record<LoadName, (context: LoadContext) => Promise<Lane>> = {
  tasks,
  tenants,
  bullmq,
  workflows,
  streams,
  sessions,
  schedules,
  records,
  documents,
};

/** Every tenth task dies. Half of the lanes limit their dead tasks by count, and half by age. */
async function tasks({ truba, db, tag, lane, onError }: LoadContext): Promise<Lane> {
  const text = truba.json<string>();
  const keepDead = lane % 2 === 0 ? { count: 2 } : ({ for: keep } as const);
  const queue = db.queue(
    truba.queue(`${tag}tasks`, {
      schema: text,
      result: text,
      keep,
      keepValues: true,
      maxLosses: 3,
      keepDead,
    }),
  );
  await queue.create();
  const reported = new EventEmitter();
  const invalid = new Error("the task is invalid");
  const worker = queue.work(
    {
      onError: (error) => error === invalid || onError(error),
      onDead: ({ key = "", value }) => reported.emit(key, value),
    },
    ({ name, value }) => (name === "invalid" ? Promise.reject(invalid) : value),
  );
  const succeed = async (key: string, value: string): Promise<void> => {
    await queue.push(value, { key, name: "echo" });
    assert.ok((await queue.result({ key })) === value, "a task has a wrong result");
  };
  const die = async (key: string, value: string): Promise<void> => {
    const item = { value, key, name: "invalid", maxDeliveries: 2, backoff: { first: 1 } };
    const [[received]] = await Promise.all([once(reported, key), queue.pushEach([item])]);
    assert.ok(received === value, "onDead has got a wrong payload");
    await assert.rejects(queue.result({ key }), { code: "TASKFAILED", message: /is invalid/ });
  };
  // In the scenario `once`, the lanes 0 and 1 have a death, and the others a result.
  let count = Math.floor(lane / 2);
  return {
    operate: () =>
      count++ % 10 === 0 ? die(randomUUID(), payload(1)) : succeed(randomUUID(), payload(1 / 2)),
    stop: () => worker.stop(),
  };
}

/**
 * Fair groups with new names, a batch handler, and keys that are kept for a time. One task of each
 * operation fails once. Every fifth operation also uses a queue of its own.
 */
async function tenants({ truba, db, tag, lane, onError }: LoadContext): Promise<Lane> {
  const text = truba.json<string>();
  const settings = { schema: text, result: text, keep, groupConcurrency: 2 } as const;
  const queue = db.queue(truba.queue(`${tag}tenants`, settings));
  await queue.create();
  const busy = new Error("the tenant is busy");
  const worker = queue.workBatches(
    {
      size: 4,
      wait: 5,
      backoff: { first: 1 },
      onError: (error) => error === busy || onError(error),
    },
    (batch, { fail }) => {
      for (const task of batch) if (task.name === "busy" && task.deliveries === 1) fail(task, busy);
      return batch.map(({ value }) => value);
    },
  );
  let count = lane;
  return {
    async operate() {
      const group = randomUUID();
      const pushes = ["busy", "echo", "echo"].map(async (name) => {
        const [key, value] = [randomUUID(), payload(1 / 6)];
        await queue.push(value, { key, name, group, keepDone: { for: keep } });
        assert.ok((await queue.result({ key })) === value, "a task of a batch has a wrong result");
      });
      await Promise.all(pushes);
      if (++count % 5 !== 0) return;
      const own = db.queue(`${tag}${group}`);
      await own.create();
      await own.push("a row");
      await (await own.pop())?.ack();
      await own.delete();
    },
    stop: () => worker.stop(),
  };
}

/** Jobs with ids and deduplication, removed by count, by age or at once. Every fifth one fails. */
async function bullmq({ build, db, tag, lane, onError }: LoadContext): Promise<Lane> {
  const entry = new URL("bullmq.js", libraryBeside(programIn(build)));
  const { Queue, Worker, QueueEvents } = ((await import(entry.href)) as typeof front).withTruba(db);
  const name = `${tag}jobs`;
  const queue = new Queue<string, string>(name);
  const events = new QueueEvents(name).on("error", onError);
  await events.waitUntilReady();
  // The only change to the defaults: a lane is too slow to reach 20,000 events early in the run.
  await db.queue(name).alter({ maxEvents: 20 });
  const worker = new Worker<string, string>(name, (job) =>
    job.name === "invalid"
      ? Promise.reject(new Error("the job is invalid"))
      : Promise.resolve(job.data),
  ).on("error", onError);
  const limit = lane % 2 === 0 ? 3 : { age: 10 };
  let count = lane;
  return {
    async operate() {
      const fails = ++count % 5 === 0;
      const removal = count % 3 === 0 || limit;
      const jobId = randomUUID();
      const data = payload(fails ? 1 : 1 / 2);
      const deduplication = { id: jobId, ...(count % 2 === 0 && { ttl: 10_000 }) };
      const opts = {
        jobId,
        deduplication,
        attempts: 2,
        removeOnComplete: removal,
        removeOnFail: removal,
      };
      const [[end], [, duplicate]] = await Promise.all([
        once(events, fails ? "failed" : "completed") as Promise<[Record<string, unknown>]>,
        queue.addBulk([
          { name: fails ? "invalid" : "echo", data, opts },
          { name: "duplicate", data: "", opts: { deduplication } },
        ]),
      ]);
      assert.deepEqual([end["jobId"], duplicate?.id], [jobId, jobId]);
      assert.ok(fails || end["returnvalue"] === data, "a job has a wrong result");
      assert.equal((await queue.getJob(jobId)) === undefined, removal === true);
    },
    async stop() {
      for (const each of [worker, events, queue]) await each.close();
    },
  };
}

async function workflows({ truba, db, tag, onError }: LoadContext): Promise<Lane> {
  const text = truba.json<string>();
  const definition = truba.workflow(`flow-${nameOf(tag)}`, { input: text, result: text, keep });
  const declining = truba.workflow(`child-${nameOf(tag)}`, { keep, keepFailed: { for: keep } });
  const runs = db.workflows(definition);
  const children = db
    .workflows(declining)
    .work({ onError() {} }, () => Promise.reject(new Error("declined")));
  const reviews = truba.queue(`${tag}reviews`);
  await db.queue(reviews).create();
  const reviewer = db.queue(reviews).work({ onError }, () => {});
  const torn = new Error("the paper is torn");
  const unlessTorn = (error: unknown) => error === torn || onError(error);
  const worker = runs.work({ onError: unlessTorn }, async (context, input) => {
    const copy = await context.step("copy", () => input);
    await context.sleep(1);
    // One run in sixteen also has output, a task, a failed child, a scope that stops a wait, and
    // a map, one of whose items has a counted attempt and then fails.
    if (context.id.endsWith("0")) {
      await context.step("say", ({ emit }) => emit(copy.slice(0, 100)));
      await context.task("review", reviews, "text");
      // Nothing handles the error of this child, so only `keepFailed` removes it.
      void context.child("hint", declining);
      await context.child("offer", declining).catch(() => {});
      await context.scope("reply", { timeout: "1h" }, (inner) =>
        Promise.race([inner.waitFor("reply"), inner.waitFor("never")]),
      );
      const quickly = { attempts: 3, backoff: { first: 1, max: 1 } };
      await context
        .map("pack", [0, 1, 2], (inner, item) =>
          inner.step("wrap", () => item || Promise.reject(torn), quickly),
        )
        .catch(() => {});
    }
    if (context.id.endsWith("1")) await context.answer("echo", (value) => value);
    return copy.slice(0, 100);
  });
  let previous: { id: string; input: string; atMs: number } | undefined;
  return {
    async operate() {
      const input = payload(1 / 2);
      const id = `${tag}${randomUUID()}`;
      const atMs = performance.now();
      await (id.endsWith("0")
        ? runs.signal(id, "reply", true, { start: input })
        : runs.start(input, { id, timeout: "1h", group: nameOf(tag) }));
      if (id.endsWith("1")) assert.equal(await runs.ask(id, "echo", id), id);
      assert.equal(await runs.result(id), input.slice(0, 100));
      // A history of this size moves to disk at once. It expires if the lane rests.
      if (previous !== undefined && performance.now() - previous.atMs < 2_000)
        assert.ok((await runs.get(previous.id)).input === previous.input, "a history is wrong");
      previous = { id, input, atMs };
    },
    stop: () =>
      worker
        .stop()
        .then(() => children.stop())
        .then(() => reviewer.stop()),
  };
}

/** Each of the eight lanes streams 125 runs. Its operations are runs that emit one large value. */
async function streams({ truba, db, tag, onError }: LoadContext): Promise<Lane> {
  const runs = db.workflows(truba.workflow(`stream-${nameOf(tag)}`, { keep }));
  const worker = runs.work({ onError, concurrency: 128 }, (context, count: number) =>
    context.step("emit", async ({ emit }) => {
      if (count === 1) return emit(payload(1));
      let left = count;
      await ticker.repeat(() => {
        void emit("word ");
        return --left > 0;
      });
    }),
  );
  const stream = async (count: number): Promise<void> => {
    const { id } = await runs.start(count, { id: `${tag}${randomUUID()}` });
    let read = 0;
    for await (const { type } of runs.events(id))
      assert.equal(type, read++ < count ? "value" : "commit");
    assert.equal(read, count + 1);
  };
  const rested = new AbortController();
  const repeat = async (): Promise<void> => {
    while (!rested.signal.aborted) await stream(randomInt(2, 400));
  };
  const streaming = Promise.all(Array.from({ length: 125 }, repeat)).catch(onError);
  return {
    operate: () => stream(1),
    async rest() {
      rested.abort();
      await streaming;
    },
    stop: () => worker.stop(),
  };
}

async function sessions({ truba, db, tag, onError }: LoadContext): Promise<Lane> {
  const name = nameOf(tag);
  const kind = db.sessions(truba.session(`kind-${name}`, { record: truba.json<string>() }));
  await kind.create();
  const handled = new EventEmitter();
  const handling = kind.handle({ onError }, async (session) => {
    const { id, records: written } = session;
    const length = written.join("").length;
    await session.delete();
    handled.emit(id, length);
  });
  return {
    async operate() {
      const session = await kind.new(payload(1 / 2), { tag: name });
      await session.append(payload(1 / 2));
      const [[length]] = await Promise.all([once(handled, session.id), session.sleep(1)]);
      assert.equal(length, operationBytes);
    },
    stop: () => handling.stop(),
  };
}

/** A firing writes no payload to the log, so each operation creates schedules that fire once. */
async function schedules({ truba, db, tag, onError }: LoadContext): Promise<Lane> {
  const queue = db.queue(truba.queue(`${tag}fired`, { schema: truba.json<string>() }));
  await queue.create();
  const fired = new EventEmitter();
  const worker = queue.work({ onError }, ({ value }) => {
    fired.emit(value === "tick" ? "tick" : "single", value);
  });
  await queue.schedules.create(`${tag}ticks`, "tick", { cron: "* * * * * *" });
  await queue.schedules.create(`${tag}skips`, "tick", { every: "1s", overlap: "skip" });
  const fireOnce = async (value: string): Promise<void> => {
    const name = `${tag}${randomUUID()}`;
    const [[received]] = await Promise.all([
      once(fired, "single"),
      queue.schedules.create(name, value, { at: Date.now() }),
    ]);
    assert.ok(received === value, "a schedule has fired a wrong payload");
    await queue.schedules.delete(name);
  };
  return {
    async operate() {
      // A schedule's payload is limited to 64 KiB.
      await fireOnce(payload(1 / 2));
      await fireOnce(payload(1 / 2));
    },
    async rest() {
      await queue.schedules.delete(`${tag}skips`);
      // The pattern must still be firing.
      await once(fired, "tick");
      await queue.schedules.delete(`${tag}ticks`);
    },
    stop: () => worker.stop(),
  };
}

/** Each operation overwrites one record, and adds one that expires. */
async function records({ db, tag }: LoadContext): Promise<Lane> {
  const store = db.records();
  return {
    async operate() {
      const [key, value] = [`${tag}fixed-${randomInt(4)}`, payload(1 / 2)];
      await Promise.all([
        store.set(key, value),
        store.set(`${tag}${randomUUID()}`, payload(1 / 2), { expiry: keep }),
      ]);
      assert.ok((await store.get(key))?.text() === value, "a record has a wrong value");
    },
  };
}

async function documents({ db, tag }: LoadContext): Promise<Lane> {
  const document = db.document(`notes-${nameOf(tag)}`);
  return {
    async operate() {
      const { verdict } = await document.patch([{ op: "add", path: "/text", value: payload(1) }]);
      assert.equal(verdict.kind, "ok");
    },
    async rest() {
      const last = await document.patch([{ op: "remove", path: "/text" }], { until: "final" });
      assert.equal(last.verdict.kind, "ok");
      // A final change may not have reached the other members yet.
      while ((await document.status()).agreement !== "converged") await sleep(500);
    },
  };
}

/** Random text, which PostgreSQL cannot compress. `share` is its part of an operation's bytes. */
function payload(share: number): string {
  return randomBytes((operationBytes * share * 3) / 4).toString("base64");
}

function nameOf(tag: string): string {
  return tag.slice(1, -1);
}
