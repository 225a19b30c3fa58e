/** The clients of one process. Whatever the store does, their writes must neither fail nor wait. */
import { must } from "../../src/base/assert.ts";
import { errorText } from "../../src/base/errors.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import { delay } from "../../src/base/time/clock.ts";
import { pick } from "../draws.ts";
import { SimulationError } from "../node-state.ts";
import type { ArchiveProcess } from "./archive-process.ts";
import type { ArchiveWorld } from "./archive-world.ts";
import type { Contents, History } from "./history.ts";
import { type Subject, subjects } from "./subjects.ts";

/** More than the slowest disk needs, and far less than a hanging call of the store. */
const writeMaxMs = 1_000;

export class ArchiveClients {
  readonly process: ArchiveProcess;
  readonly history: History;
  readonly #world: ArchiveWorld;
  readonly #contents: Map<string, readonly number[]>;
  readonly #busy = new Set<Subject>();
  #leftCount = 0;

  constructor(world: ArchiveWorld, process: ArchiveProcess, history: History, contents: Contents) {
    this.#world = world;
    this.process = process;
    this.history = history;
    this.#contents = new Map(contents);
    history.resume(contents, world.time.wallMs());
    process.onFatal = (cause) => {
      if (history.abandonedMs === Infinity)
        world.fail(new SimulationError("the owner of the archive has stopped", { cause }));
    };
  }

  get isIdle(): boolean {
    return this.#busy.size === 0 || this.process.phase !== "serving";
  }

  /** Begins `count` writes, in place of any that have not begun. */
  begin(count: number, pauseMaxMs = pick(this.#world.random, [10, 300, 2_000])): void {
    this.#leftCount = count;
    for (const subject of subjects.filter((each) => !this.#busy.has(each)))
      this.#work(subject, pauseMaxMs).catch((error: unknown) => this.#fail("a write", error));
  }

  async write(count: number, pauseMaxMs?: number): Promise<void> {
    this.begin(count, pauseMaxMs);
    await this.#world.until("the writes", () => this.isIdle);
  }

  /** Calls `archived()`, and lets time pass until it has answered or the process has ended. */
  async confirm(onAnswer?: () => void): Promise<void> {
    let isAnswered = false;
    void this.#ask()
      .then(onAnswer)
      .then(() => (isAnswered = true));
    await this.#world.until("archived()", () => isAnswered || this.process.phase === "ended");
  }

  async #ask(): Promise<void> {
    const { time, counts, trace } = this.#world;
    const { length } = this.history.writes;
    const confirm = this.history.ask(time.wallMs());
    try {
      await must(this.process.node.archive).archived();
      if (this.process.phase === "ended") return;
      trace.say("client", -1, `${length} writes are archived`);
      counts.confirmations++;
      confirm(time.wallMs());
    } catch (error) {
      const isOwner = this.history.abandonedMs === Infinity;
      if (isOwner && this.process.report.state !== "off") this.#fail("archived()", error);
    }
  }

  async #work(subject: Subject, pauseMaxMs: number): Promise<void> {
    const { random, shape } = this.#world;
    this.#busy.add(subject);
    for (;;) {
      await delay(this.process.clock, randomBelow(random, pauseMaxMs));
      if (this.#leftCount-- <= 0 || this.process.phase !== "serving") break;
      await this.#writeOnce(subject);
      if (chance(random, shape.asks)) void this.#ask();
    }
    this.#busy.delete(subject);
  }

  async #writeOnce(subject: Subject): Promise<void> {
    const { time, counts, trace } = this.#world;
    const { process, history } = this;
    if (process.report.lagMs === 0 && process.report.baseAtMs !== undefined) this.#noteNoLag();
    const id = ++counts.writes;
    const ids = must(this.#contents.get(subject.name));
    const write = history.submit(subject.name, subject.next(ids, id), time.wallMs());
    const timer = process.clock.after(writeMaxMs, () => this.#fail("a write", "it is waiting"));
    await subject.write(process.node, ids, id).finally(() => timer.cancel());
    if (process.phase === "ended") return;
    trace.say("message", -1, `${subject.name} has [${write.ids.join()}]`);
    history.acknowledge(write, time.wallMs());
    this.#contents.set(subject.name, write.ids);
  }

  /** The lag is also 0 for a write of this very millisecond. */
  #noteNoLag(): void {
    const { history } = this;
    const count = history.countBefore(this.#world.time.wallMs());
    history.confirmedCount = Math.max(history.confirmedCount, count);
  }

  #fail(what: string, error: unknown): void {
    // An emergency stop fails the writes in flight, and is judged by `onFatal`.
    if (this.process.phase === "serving" && this.process.node.failure === undefined)
      this.#world.fail(new SimulationError(`${what} has failed: ${errorText(error)}`));
  }
}
