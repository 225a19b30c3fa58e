/** Plays a random program to its end, with its children, outside events and interruptions. */
import assert from "node:assert/strict";
import { drawCaches } from "../../../../simulator/ledger/cache-modes.ts";
import { partitionOfSlot, slotOfName } from "../../../../src/slots/slots.ts";
import { must } from "../../../../src/base/assert.ts";
import { delay } from "../../../../src/base/time/clock.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { present } from "../../../../src/base/present.ts";
import type { Random } from "../../../../src/base/random.ts";
import type { VirtualClock } from "../../../../src/base/time/virtual-clock.ts";
import type { Channel } from "../../../../src/protocol/channel.ts";
import { Truba } from "../../../../src/client/truba.ts";
import type { StepContext, WorkflowContext } from "../../../../src/client/workflows/context.ts";
import { Replay } from "../../../../src/client/workflows/runner/replay/replay.ts";
import { FatalError, json, queue, TrubaError, workflow } from "../../../../src/index.ts";
import type { Node } from "../../../../src/node/node.ts";
import type { AnyRequest, DeliveredSession } from "../../../../src/protocol/verbs/requests.ts";
import {
  decodeEvent,
  decodeHistory,
  firstRecord,
} from "../../../../src/protocol/workflow-history.ts";
import { isFinished } from "../../../../src/protocol/verbs/workflow-fields.ts";
import { type Life, rewoundPlaces, type Run, type Start } from "./random-oracle.ts";
import { never, WorkerProcess } from "./random-process.ts";
import {
  type Atomic,
  attemptsCount,
  type Calls,
  forGood,
  type Input,
  type Leaf,
  type Program,
  runProgram,
  type Work,
} from "./random-program.ts";

/** Faults to inject at a write. None may change the result of a deterministic program. */
export const workerFaults = [
  "dies before",
  "dies after",
  "loses the answer",
  "stops",
  "stalls briefly",
  "stalls past its silence",
  "stalls for hours",
  "gets the answer late",
] as const;
export const outsideEvents = [
  "signal x",
  "signal y",
  "cancel",
  "create the queue",
  "go back",
] as const;
export type Happening = (typeof workerFaults)[number] | (typeof outsideEvents)[number];

export interface Plan {
  readonly id: string;
  readonly program: Program;
  /** Events, each with its time in milliseconds since the start. */
  readonly script: readonly (readonly [number, Happening])[];
  /** Events by the index of the write at which they happen, starting at 0. */
  readonly atWrites: ReadonlyMap<number, Happening>;
  /** The time between the loss of a worker and the start of the next. */
  readonly gapMs: number;
  /** The timeout of the first run. */
  readonly timeout?: number | undefined;
  /** Each number picks a call to go back to, as soon as the node accepts that. */
  readonly backs?: readonly number[];
}

export interface Stage {
  readonly node: Node;
  readonly clock: VirtualClock;
  readonly channel: Channel;
  readonly db: Truba;
  readonly random: Random;
  /** The history prefixes that were already replayed, with timestamps removed. */
  readonly replayed: Set<string>;
}

export const definition = workflow("random", { silence: "1s", keep: "1h" });
export const taskQueueOf = (tag: string) =>
  queue(`{${tag}}tasks`, { schema: json<Work & { path: string }>(), result: json<string>() });
const tickMs = 100;
const playMaxMs = 60_000;
const writesMaxCount = 2_000;
/** The errors that a worker may report: a program's own failures, and the loss of a run. */
const expectedReport =
  /p[.\d]* (fails|throws)|NOQUEUE|FENCED|NOSESSION|was cancelled|given up|its timeout|may have acted without returning/;
/** The reasons for which a run that exists may refuse to go back. */
const expectedRefusal =
  /can go back$|no such step|has changed since|is within the scope|ran in parallel|would lose its undo|was undone, and|is an unfinished (child|task)|without leaving a record/;

export class Play {
  readonly runs = new Map<string, Run>();
  readonly processes: WorkerProcess[] = [];
  writesCount = 0;
  /** How many of the plan's `backs` the node has accepted. */
  backsCount = 0;
  readonly #stage: Stage;
  readonly #plan: Plan;
  readonly #bySession = new Map<string, Run>();
  readonly #written = new Set<string | undefined>();
  readonly #problems: unknown[] = [];
  #worker: { readonly process: WorkerProcess; stop(): Promise<void> } | undefined;
  /** How often a failed run was retried or cancelled. After that, no step fails permanently. */
  #repairs = 0;
  #isOver = false;

  constructor(stage: Stage, plan: Plan) {
    this.#stage = stage;
    this.#plan = plan;
  }

  /** Resolves when all runs have finished. Workers that stall for hours remain alive. */
  async play(): Promise<void> {
    const { clock, db } = this.#stage;
    const { id, program, script, timeout } = this.#plan;
    await db
      .workflows(definition)
      .start({ body: program, restarts: 0 }, { id, ...present({ timeout }) });
    for (const [atMs, what] of script) clock.after(atMs, () => this.#watch(this.#happen(what)));
    this.#startWorker();
    for (let ms = 0; !this.#isOver; ms += tickMs) {
      await clock.advance(tickMs);
      if (this.#problems.length > 0) throw this.#problems[0];
      assert.ok(ms < playMaxMs, "a run hangs");
      this.#isOver = await this.#attend();
    }
    this.#worker?.process.kill();
  }

  /** The node must have the acknowledged events, and each of their prefixes must replay. */
  async checkHistories(): Promise<void> {
    const { channel, random, replayed } = this.#stage;
    const code = (ctx: WorkflowContext, input: unknown) => this.#code(ctx, input as Input);
    for (const [name, { id, lives }] of this.runs) {
      if (name !== id) continue;
      await this.#checkOutput(id, lives);
      const stored = await channel.call("workflow.history", { workflow: "random", id });
      assert.deepEqual(decodeHistory(stored.records).events, lives.at(-1)?.events ?? []);
      for (const { input, events } of lives) {
        const records = [Buffer.from(firstRecord(JSON.stringify(input)))];
        for (const event of events) {
          records.push(Buffer.from(JSON.stringify(event)));
          const prefix = records.join().replaceAll(/Ms":\d+|"(id|seed)":"[^"]*"/g, "");
          if (replayed.has(prefix)) continue;
          replayed.add(prefix);
          await new Replay({ definition, code, id, version: 1, random }).run(records);
        }
      }
    }
  }

  /** A reader that follows the rules is left with the output of the recorded attempts. */
  async #checkOutput(id: string, lives: readonly Life[]): Promise<void> {
    const open = new Map<number, unknown[]>();
    const committed = new Map<number, unknown[]>();
    let count = 0;
    for await (const { number, type, first, value } of this.#stage.db
      .workflows(definition)
      .events(id)) {
      assert.ok(number === ++count && type !== "missed", "the events have a gap");
      if (number === first) open.set(first, []);
      if (type === "value") must(open.get(first), "a value follows its attempt's end").push(value);
      else
        assert.ok(
          open.has(first) || (type === "discard" && committed.delete(first)),
          "an attempt ends twice",
        );
      if (type === "commit") committed.set(first, must(open.get(first)));
      if (type !== "value") open.delete(first);
    }
    const recorded = lives.flatMap((life) =>
      [...life.recorded].filter(
        ([at, { output }]) => output.length > 0 && !rewoundPlaces(life).includes(at),
      ),
    );
    assert.equal(open.size, 0, "an attempt is neither committed nor discarded");
    assert.deepEqual(
      [...committed.values()],
      recorded.map(([, { output }]) => output),
    );
  }

  queueName(target: Atomic["queue"]): string {
    return target === "late"
      ? `{far}late-${this.#plan.id.slice(6)}`
      : `{${target === "near" ? "near" : "far"}}${target}`;
  }

  /** Supplies the outside actions that runs wait for. Returns whether all runs have finished. */
  async #attend(): Promise<boolean> {
    const runs = this.#stage.db.workflows(definition);
    const back = this.#plan.backs?.[this.backsCount];
    if (back !== undefined && (await this.#goBack(back))) this.backsCount++;
    const seen = await runs.list({ count: 1_000, state: "running" });
    let isOver = seen.length === 0;
    for (const { id } of await runs.list({ state: "waiting" })) {
      isOver = false;
      const { steps = [], signals } = await runs.get(id);
      const wait = steps.find(
        ({ type, state, untilMs }) =>
          type === "waitFor" && state === "waiting" && untilMs === undefined,
      );
      const name = wait?.name[0];
      // Sends no second signal, so that a run which misses its signal hangs and fails the test.
      if (name !== undefined && !signals.some((each) => each.name === name))
        await this.#signal(id, name);
    }
    const { state } = await runs.get(this.#plan.id);
    for (const { id, cancelRequested } of await runs.list({ state: "failed" })) {
      isOver = false;
      // A failed child is left to its parent until the parent has finished.
      if (id !== this.#plan.id && !isFinished({ state })) continue;
      const cancels = ++this.#repairs > 2 && !cancelRequested;
      await (cancels ? this.#cancel(id) : this.#retry(id));
    }
    return isOver && isFinished({ state });
  }

  async #signal(id: string, name: string): Promise<void> {
    const { signals } = this.#run(id);
    const value = signals.filter((each) => each.name === name).length + 1;
    signals.push({ name, value, atMs: this.#stage.clock.wallMs() });
    await this.#stage.db
      .workflows(definition)
      .signal(id, name, value)
      .catch((error: TrubaError) => assert.equal(error.code, "RUNSTATE"));
  }

  async #retry(id: string): Promise<void> {
    await this.#stage.db
      .workflows(definition)
      .retry(id)
      .catch((error: TrubaError) => {
        assert.equal(error.code, "RUNSTATE");
        return this.#cancel(id);
      });
  }

  /** Tries the picked call, and then the others. Returns whether the node has accepted one. */
  async #goBack(pick: number): Promise<boolean> {
    const { id } = this.#plan;
    const runs = this.#stage.db.workflows(definition);
    const { steps = [] } = await runs.get(id);
    const calls = steps.filter(({ type, state }) => type !== "undo" && state !== "skipped");
    const { targets } = this.#run(id);
    for (const at of calls.keys()) {
      const { type, name } = must(calls[(pick + at) % calls.length]);
      const [plain, occurrence = 1] = name.split("#");
      const target = `${type} ${occurrence} ${plain}`;
      try {
        const { plan } = await runs.retry(id, { from: `${type}:${name}`, dryRun: true });
        // A worker may receive the event before the answer arrives here.
        targets.push(target);
        await runs.retry(id, { plan: must(plan) }).catch((error: unknown) => {
          targets.splice(targets.lastIndexOf(target), 1);
          throw error;
        });
        return true;
      } catch (error) {
        const { message } = error as Error;
        assert.match(message, expectedRefusal);
        if (message.endsWith("can go back")) break;
      }
    }
    return false;
  }

  async #cancel(id: string): Promise<void> {
    const isAcknowledged = await this.#stage.db.workflows(definition).cancel(id);
    if (isAcknowledged) this.#run(id).isCancelled = true;
  }

  async #happen(what: Happening): Promise<void> {
    if (this.#isOver) return;
    if (what === "cancel") await this.#cancel(this.#plan.id);
    else if (what === "go back") await this.#goBack(this.writesCount);
    else if (what === "create the queue")
      await this.#stage.db.queue(this.queueName("late")).create();
    else await this.#signal(this.#plan.id, what.slice(-1));
  }

  #startWorker(): void {
    if (this.#isOver) return;
    const { node, clock, random } = this.#stage;
    const process: WorkerProcess = new WorkerProcess(node, clock, {
      delivered: (session) => this.#delivered(session),
      write: (requests, send, id) =>
        this.#interrupt(process, () =>
          send().then((answer) => (this.#note(requests, id, process), answer)),
        ),
    });
    this.processes.push(process);
    const onError = (error: unknown): void => {
      const { code, message } = error as TrubaError;
      if (!expectedReport.test(`${code} ${message}`)) this.#problems.push(error);
    };
    const runs = new Truba(
      process.channel,
      { clock: process.clock, random, logger: silentLogger },
      { timeout: "1d" },
    ).workflows(definition);
    const workers = drawCaches(random).map((cache) =>
      runs.work({ onError, ...cache }, (ctx, input) => this.#code(ctx, input as Input, process)),
    );
    this.#worker = {
      process,
      stop: async () => {
        await Promise.all(workers.map((each) => each.stop()));
      },
    };
  }

  async #interrupt<T>(process: WorkerProcess, send: () => Promise<T>): Promise<T> {
    const { clock } = this.#stage;
    const worker = this.#worker;
    const what = this.#plan.atWrites.get(this.writesCount++);
    if (this.writesCount > writesMaxCount) {
      this.#problems.push(new Error("a worker writes in a busy loop"));
      return never();
    }
    if (what === undefined || process !== worker?.process) return send();
    if (outsideEvents.some((each) => each === what)) return this.#happen(what).then(send);
    if (what === "loses the answer") {
      await send().catch(() => {});
      throw new TrubaError("UNKNOWNOUTCOME", "the answer was lost");
    }
    this.#worker = undefined;
    clock.after(this.#plan.gapMs, () => this.#startWorker());
    if (what === "stops") this.#watch(worker.stop());
    else if (what === "dies before") process.kill();
    else if (what === "dies after") return send().finally(() => process.kill());
    else if (what === "gets the answer late") {
      clock.after(1_100 + this.#plan.gapMs, () => process.resume());
      return send().finally(() => process.stall());
    } else {
      process.stall();
      if (what === "stalls briefly") clock.after(300, () => process.resume());
      if (what === "stalls past its silence")
        clock.after(1_100 + this.#plan.gapMs, () => process.resume());
    }
    return send();
  }

  #delivered({ session, run }: DeliveredSession): void {
    const { id, restarts } = must(run);
    // The delivery has only the last records.
    const { partitions } = this.#stage.node;
    const { stack } = must(partitions[partitionOfSlot(slotOfName(session), partitions.length)]);
    const stored = stack.workflows.reads.read({
      verb: "workflow.history",
      request: { workflow: "random", id },
    });
    const { input, events } = decodeHistory("records" in stored ? stored.records : []);
    if (!this.#bySession.has(session) && this.#run(id).lives.length > 0) {
      this.runs.set(`${id} before ${session}`, this.#run(id));
      this.runs.delete(id);
    }
    this.#bySession.set(session, this.#run(id));
    const life = (this.#run(id).lives[restarts] ??= {
      input: input as Input,
      events: [],
      writtenMs: [],
      ends: [],
      starts: [],
      recorded: new Map(),
      targets: new Map(),
    });
    // Only the node writes these events.
    for (const event of events.slice(life.events.length)) {
      const isOfRetry =
        event.event === "failed" &&
        event.skips.length > 0 &&
        event.skips.every((at) => events[at]?.event === "begun");
      if (event.event !== "rewind" && !isOfRetry) break;
      if (event.event === "rewind") {
        life.ends.push({ at: life.events.length, next: "rewind", wasCancelled: false });
        life.targets.set(life.events.length, must(this.#run(id).targets.shift()));
      }
      life.events.push(event);
      life.writtenMs.push(event.atMs);
    }
  }

  /** Records requests that the node has acknowledged. */
  #note(
    [first]: readonly AnyRequest[],
    requestId: string | undefined,
    worker: WorkerProcess,
  ): void {
    if (first?.verb !== "workflow.turn" || this.#written.has(requestId)) return;
    this.#written.add(requestId);
    const { session, records = [], next = "hold", data } = first.request;
    const run = must(this.#bySession.get(session));
    const life = must(run.lives.find(({ ends }) => ends.at(-1)?.next !== "restart"));
    for (const record of records) {
      const event = decodeEvent(Buffer.from(record).toString(), life.events);
      if (event.event === "done" && event.type === "step")
        life.recorded.set(
          life.events.length,
          must(
            life.starts.findLast(
              (start) =>
                start.worker === worker && start.type === "step" && start.path === event.value,
            ),
          ),
        );
      life.events.push(event);
      life.writtenMs.push(this.#stage.clock.wallMs());
    }
    if (next === "blocked") this.#problems.push(new Error(`run ${run.id} is blocked: ${data}`));
    else if (next !== "hold" && next !== "release" && next !== "waiting") {
      // A failure record belongs to the next pass, which skips the events that it lists.
      const hasOwnRecord = records.length > 0 && life.events.at(-1)?.event === "failed";
      const outcome = JSON.parse(data ?? "0") as string & Error;
      life.ends.push({
        at: life.events.length - Number(hasOwnRecord),
        next,
        wasCancelled: run.isCancelled,
        ...(next === "done" && { data: outcome }),
        ...(next === "failed" && { data: outcome.message }),
      });
    }
  }

  /** The workflow function. Without `process`, it may only replay. */
  #code(outermost: WorkflowContext, input: Input, process?: WorkerProcess): Promise<string> {
    const attempt = async (
      called: Pick<Start, "type" | "path" | "stamp">,
      work: Work & { emits?: boolean },
      step: StepContext,
    ) => {
      const { path } = called;
      const { clock, isDead } = must(process, "a replay has run a step");
      if (isDead) return never();
      const life: Life = must(this.#run(outermost.id).lives[input.restarts]);
      const durable = { at: life.events.length, ends: life.ends.length, atMs: clock.wallMs() };
      const start: Start = {
        ...called,
        key: step.key,
        attempt: step.attempt,
        ...durable,
        worker: process,
        output: [],
      };
      const number = life.starts.push(start);
      const emit = (): void => {
        if (work.emits !== true) return;
        start.output.push(`${input.restarts} ${number} ${start.output.length}`);
        void step.emit(start.output.at(-1));
      };
      emit();
      if (work.ms > 0) await delay(clock, work.ms);
      emit();
      // Long steps honour their abort signal; short ones finish regardless.
      if (work.ms > 50) step.signal.throwIfAborted();
      const fails = work.fails === forGood && this.#repairs > 0 ? 0 : work.fails;
      start.hasActed = step.attempt > fails;
      if (start.hasActed) return path;
      throw new (fails === forGood && work.ms === 0 ? FatalError : Error)(`${path} fails`);
    };
    const call = (ctx: WorkflowContext, leaf: Leaf, path: string): Promise<unknown> => {
      const stamp = leaf.is === "step" && leaf.ms === 10 ? `${ctx.now()} ${ctx.uuid()}` : "";
      const undoing = "undo" in leaf && {
        undo(result: unknown, step: StepContext) {
          const wanted = step.key.includes(".undo.") ? path : undefined;
          if (leaf.is !== "child")
            assert.equal(result, wanted, "an undo has the wrong result or key");
          return attempt({ type: "undo", path, stamp }, must(leaf.undo), step);
        },
      };
      if (leaf.is === "sleep") return ctx.sleep(leaf.ms);
      if (leaf.is === "child")
        return ctx.child(leaf.name, definition, { body: leaf.body, restarts: 0 }, { ...undoing });
      if (leaf.is === "task") {
        const work = { path, ms: leaf.ms, fails: this.#repairs > 0 ? 0 : leaf.fails };
        return ctx.task(leaf.name, taskQueueOf(leaf.queue), work, { ...undoing });
      }
      if (leaf.is === "atomic") {
        const target = queue(this.queueName(leaf.queue), { schema: json<string>() });
        return ctx.atomic(leaf.name, (group) =>
          group.queue(target).push(`${ctx.id} ${input.restarts} ${path}`),
        );
      }
      if (leaf.is === "waitFor") {
        const names = (leaf.names.length > 1 ? leaf.names : leaf.names[0]) as string;
        return leaf.ms === undefined
          ? ctx.waitFor(names)
          : ctx.waitFor(names, { timeout: leaf.ms });
      }
      return ctx.step(leaf.name, (step) => attempt({ type: "step", path, stamp }, leaf, step), {
        attempts: attemptsCount,
        backoff: { first: 20 },
        ...undoing,
      });
    };
    const callsOf = (ctx: WorkflowContext): Calls => ({
      call: (leaf, path) => call(ctx, leaf, path),
      scope: ({ name, ms: timeout, grace, undoUnfinished }, _, work) =>
        ctx.scope(name, present({ timeout, grace, undoUnfinished }), (inner) =>
          work(callsOf(inner)),
        ),
      restart: () => ctx.restart({ ...input, restarts: 1 }),
      rollback: () => ctx.rollback(),
    });
    return runProgram(input, callsOf(outermost));
  }

  #run(id: string): Run {
    const run = this.runs.get(id) ?? {
      id,
      lives: [],
      signals: [],
      targets: [],
      isCancelled: false,
    };
    this.runs.set(id, run);
    return run;
  }

  #watch(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.#problems.push(error));
  }
}
