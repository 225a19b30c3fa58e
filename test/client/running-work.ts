/** Tasks, sessions and workflow steps whose handlers run until a test lets them finish. */
import assert from "node:assert/strict";
import { queue, session } from "../../src/client/definitions.ts";
import type { Truba } from "../../src/client/truba.ts";
import { Gate } from "../support/checks.ts";

interface WorkSetup {
  /** The work of each tag is one task, one session and one run. */
  readonly tags: readonly string[];
  /** Waits for a condition. */
  readonly until: (holds: () => boolean) => Promise<void>;
  /** The body of a handler. Default: it waits for {@link RunningWork.assertRunsOnce}. */
  readonly body?: () => Promise<unknown>;
  /** Whether each step emits a value, which must end up committed. */
  readonly emits?: boolean;
}

export class RunningWork {
  /** One entry, such as "task a", for each start, abort and successful end of a handler. */
  readonly started: string[] = [];
  readonly aborted: string[] = [];
  readonly ended: string[] = [];
  readonly errors: unknown[] = [];
  readonly workers: { stop(): Promise<void>; setConcurrency(count: number): void }[] = [];
  /** The names of all work, sorted. */
  readonly names: readonly string[];
  readonly #db: Truba;
  readonly #setup: WorkSetup;
  readonly #gate = new Gate();

  private constructor(db: Truba, setup: WorkSetup) {
    this.#db = db;
    this.#setup = setup;
    this.names = setup.tags
      .flatMap((tag) => [`task ${tag}`, `session ${tag}`, `step ${tag}`])
      .sort();
  }

  /** Resolves when all handlers are running. */
  static async start(db: Truba, setup: WorkSetup): Promise<RunningWork> {
    const work = new RunningWork(db, setup);
    await work.#start();
    await setup.until(() => work.started.length >= work.names.length);
    return work;
  }

  /** Lets the handlers return, stops the workers, and checks that all work was done once. */
  async assertRunsOnce(): Promise<void> {
    this.#gate.open();
    await this.#setup.until(() => this.ended.length + this.aborted.length >= this.names.length);
    await Promise.all(this.workers.map((worker) => worker.stop()));
    assert.deepEqual(this.errors.slice(0, 3), []);
    assert.deepEqual(this.aborted, []);
    assert.deepEqual(this.started.toSorted(), this.names);
    assert.equal(await this.#unfinished(), 0);
    for (const [at, tag] of this.#setup.emits ? this.#setup.tags.entries() : []) {
      const types = [];
      for await (const { type } of this.#db.workflows("imports").events(`{${tag}}${at}`))
        types.push(type);
      assert.deepEqual(types, ["value", "commit"]);
    }
  }

  /** The number of tasks, sessions and runs that are not done. */
  async #unfinished(): Promise<number> {
    const db = this.#db;
    let count = (await db.sessions("orders").list()).length;
    for (const { waiting, leased, delayed, dead } of await db.queues())
      count += waiting + leased + delayed + dead;
    const runs = await db.workflows("imports").list({ count: 1_000 });
    return count + runs.filter(({ state }) => state !== "done").length;
  }

  async #start(): Promise<void> {
    const { tags } = this.#setup;
    const onError = (error: unknown): void => void this.errors.push(error);
    const options = { concurrency: tags.length, onError };
    const orders = this.#db.sessions(session("orders"));
    const imports = this.#db.workflows("imports");
    await orders.create();
    for (const tag of new Set(tags)) {
      const jobs = this.#db.queue(queue(`{${tag}}jobs`));
      await jobs.create();
      this.workers.push(jobs.work(options, (_, { signal }) => this.#run(`task ${tag}`, signal)));
    }
    this.workers.push(
      orders.handle(options, async ({ id }, { signal }) => {
        await this.#run(`session ${id.slice(1, id.indexOf("}"))}`, signal);
        return { delete: true };
      }),
      imports.work(options, (ctx, tag) =>
        ctx.step("load", ({ signal, emit }) => {
          if (this.#setup.emits) void emit("begun");
          return this.#run(`step ${tag as string}`, signal);
        }),
      ),
    );
    const added = tags.flatMap((tag, at) => [
      this.#db.queue(`{${tag}}jobs`).push(tag),
      orders.start(tag, { tag }),
      imports.start(tag, { id: `{${tag}}${at}` }),
    ]);
    await Promise.all(added);
  }

  async #run(name: string, signal: AbortSignal): Promise<void> {
    const aborted = new Gate();
    this.started.push(name);
    signal.addEventListener("abort", () => aborted.open());
    await Promise.race([aborted.opened, this.#setup.body?.() ?? this.#gate.opened]);
    (signal.aborted ? this.aborted : this.ended).push(name);
    signal.throwIfAborted();
  }
}
