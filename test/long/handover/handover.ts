/**
 * Repeatedly replaces a program under load, starting each process before the previous one exits,
 * and checks its tasks. All processes append their events to one file, so its lines are in
 * chronological order.
 */
import assert from "node:assert/strict";
import cluster from "node:cluster";
import type { Worker } from "node:cluster";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { builtLibrary } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { Program } from "../../support/processes/library-program.ts";

const pushersCount = 8;
/** Fewer consumers than producers, so that there is a backlog to hand over. */
const waitersCount = 4;
const handoverMaxMs = 60_000;
/** The number of tasks that a new owner must push before it is replaced. */
const enoughTasks = 50;

/**
 * Opens the directory `data`, or connects to the server in its argument. A signal closes it
 * gracefully.
 */
const app = `
  import { randomUUID } from "node:crypto";
  import { appendFileSync } from "node:fs";
  import { connect, open } from ${JSON.stringify(builtLibrary)};
  const run = randomUUID().slice(0, 8);
  const tell = (...words) => appendFileSync("told", [run, ...words].join(" ") + "\\n");
  const note = (fields, text) => text.includes("waiting for the lock") && tell("waits");
  const logger = { debug() {}, info: note, warn: note, error: note };
  let going = true;
  let opened = false;
  for (const signal of ["SIGINT", "SIGTERM"])
    process.on(signal, () => (opened ? (going = false) : process.exit()));
  const [server] = process.argv.slice(2);
  tell("started");
  const db = await (server ? connect(server) : open("data", { waitForData: "60s", logger }));
  opened = true;
  tell("opened", Date.now());
  const queue = db.queue("default");
  let count = 0;
  const push = async () => {
    const name = run + "-" + count++;
    await queue.push(name);
    tell("pushed", name);
  };
  const take = async () => {
    const task = await queue.pop({ wait: "1s" });
    if (task === undefined) return;
    tell("settles", task.text());
    const code = await task.ack().then(() => "", (error) => error.code);
    // The tasks of a lost connection return to their queue.
    if (code !== "" && code !== "LEASELOST") throw new Error(code);
    tell(code === "" ? "settled" : "lost", task.text());
  };
  const again = async (step) => {
    while (going) await step();
  };
  const all = [...Array(${pushersCount}).fill(push), ...Array(${waitersCount}).fill(take)];
  await Promise.all(all.map(again));
  tell("closing", Date.now());
  await db.close();
  process.exit();
`;

export interface HandoverSummary {
  /** The number of acknowledged pushes. */
  readonly pushed: number;
  /** The number of acks that the node confirmed. */
  readonly settled: number;
  readonly left: number;
  readonly owners: number;
  /**
   * For each graceful handover, the time from one process's last task until the next has opened.
   */
  readonly pausesMs: readonly number[];
}

/** An event of a process: the process's id, the event's name, and a detail. */
type ProcessEvent = readonly [run: string, event: string, word: string];

/** A directory that contains `data` and the program that uses it. */
export class Handover {
  readonly directory: string;
  readonly app: string;
  readonly #file: number;
  readonly #told: ProcessEvent[] = [];
  /** The incomplete last line of the event file. */
  #rest = "";

  constructor(directory: string) {
    this.directory = directory;
    this.app = join(directory, "app.mjs");
    writeFileSync(this.app, app);
    this.#file = openSync(join(directory, "told"), "w+");
  }

  told(): readonly ProcessEvent[] {
    const lines = (this.#rest + readFileSync(this.#file, "utf8")).split("\n");
    this.#rest = lines.pop() ?? "";
    for (const line of lines) {
      const [run = "", event = "", word = ""] = line.split(" ");
      this.#told.push([run, event, word]);
    }
    return this.#told;
  }

  /** Waits until a process that is not in `before` owns the directory and has done some work. */
  async newOwner(before: ReadonlySet<string>): Promise<void> {
    await this.#until("another process has the directory", () => {
      const last = this.told().findLastIndex(([, event]) => event === "opened");
      const [owner = ""] = this.#told[last] ?? [];
      return last >= 0 && !before.has(owner) && this.#worked(last);
    });
  }

  /** Waits until any process has pushed more tasks. */
  async work(): Promise<void> {
    const from = this.told().length;
    await this.#until("there is work", () => this.#worked(from));
  }

  #worked(from: number): boolean {
    return (
      this.told()
        .slice(from)
        .filter(([, event]) => event === "pushed").length >= enoughTasks
    );
  }

  /** Waits until more than `before` processes have started to wait for the directory. */
  async waiter(before: number): Promise<void> {
    await this.#until("the next process waits for the directory", () => this.waiters() > before);
  }

  waiters(): number {
    return this.told().filter(([, event]) => event === "waits").length;
  }

  /** Returns the ids of all processes so far. */
  runs(): Set<string> {
    return new Set(this.told().map(([run]) => run));
  }

  #until(what: string, isSo: () => boolean): Promise<void> {
    const text = `after ${handoverMaxMs / 1_000} s it is still not true that ${what}`;
    return eventually(isSo, () => text, handoverMaxMs);
  }

  /**
   * Drains the queue. Throws unless every acknowledged task is either still queued or was settled,
   * exactly once, and no process acted after its successor had opened the directory.
   *
   * `killed` is the number of processes that got SIGKILL. Their last acks have an unknown outcome.
   */
  async judge(killed = 0): Promise<HandoverSummary> {
    const told = this.told();
    closeSync(this.#file);
    const left = await tasksIn(this.directory);
    const named = (wanted: string): string[] =>
      told.filter(([, event]) => event === wanted).map(([, , name]) => name);
    const [pushed, settled] = [named("pushed"), named("settled")];
    assert.ok(pushed.length > 0 && settled.length > 0, "there was load");
    const ends = [...settled, ...left];
    const there = new Set(ends);
    assert.equal(ends.length - there.size, 0, "no task was settled twice, or is there after it");
    const lost = new Set(pushed.filter((name) => !there.has(name)));
    const unknown = unansweredIn(told);
    const gone = [...lost].filter((name) => !unknown.has(name));
    assert.deepEqual(gone, [], "every acknowledged task is there");
    assert.ok(lost.size <= killed * waitersCount, `${lost.size} acknowledgements have no outcome`);
    const { owners, pausesMs } = ownersIn(told);
    return { pushed: pushed.length, settled: settled.length, left: left.length, owners, pausesMs };
  }
}

/** Returns the tasks whose last event is that a process was about to acknowledge them. */
function unansweredIn(told: readonly ProcessEvent[]): Set<string> {
  const unknown = new Set<string>();
  for (const [, event, name] of told) {
    if (event === "settles") unknown.add(name);
    if (event === "settled" || event === "lost") unknown.delete(name);
  }
  return unknown;
}

function ownersIn(told: readonly ProcessEvent[]): { owners: number; pausesMs: number[] } {
  let owner: string | undefined;
  let closing: number | undefined;
  let owners = 0;
  const pausesMs: number[] = [];
  for (const [run, event, word] of told) {
    if (event === "started" || event === "waits") continue;
    if (event !== "opened") {
      assert.equal(run, owner, `${run} ${event} ${word}, while another process owns the directory`);
      if (event === "closing") closing = Number(word);
      continue;
    }
    if (closing !== undefined) pausesMs.push(Number(word) - closing);
    closing = undefined;
    owner = run;
    owners++;
  }
  return { owners, pausesMs };
}

/** Pops every task from the data directory in a separate process, and returns the payloads. */
export async function tasksIn(directory: string, folder = "data"): Promise<string[]> {
  const file = join(directory, "reader.mjs");
  writeFileSync(
    file,
    `import { open } from ${JSON.stringify(builtLibrary)};
    const db = await open(process.argv[2]);
    const queue = db.queue("default");
    await Promise.all(Array.from({ length: 64 }, async () => {
      for (let task; (task = await queue.pop()) !== undefined; await task.ack())
        console.log("task " + task.text());
    }));
    await db.close();
    console.log("all");`,
  );
  const reader = new Program([file, folder], directory);
  await reader.ended;
  assert.match(reader.text, /^all$/m, reader.text.slice(-2_000));
  return reader.said(/^task (.*)$/gm);
}

/** The reason to skip a test that needs containers, or false. */
export const noContainers = whyNot(["-n", "-m"]);

/** Where possible, run the program as PID 1 of its namespace, as containers do. */
const containerFlags = ["-n", ...(whyNot(["-p", "-f"]) === false ? ["-p", "-f"] : [])];

function whyNot(flags: readonly string[]): string | false {
  const { status, error, stderr } = spawnSync("unshare", [...flags, "true"], { encoding: "utf8" });
  if (error !== undefined && process.platform === "linux") return "not installed: unshare";
  return status === 0 ? false : `unshare is not allowed here: ${error?.message ?? stderr.trim()}`;
}

/** A program in its own network and PID namespaces. */
export class Container implements AsyncDisposable {
  readonly program: Program;

  /** `more` holds further flags for `unshare`, and a command that wraps the program. */
  constructor(args: readonly string[], directory: string, more: readonly string[] = []) {
    this.program = new Program(args, directory, ["unshare", ...containerFlags, ...more]);
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    const { child, ended } = this.program;
    // `unshare` does not forward signals to the process that it forks.
    const inner = containerFlags.includes("-f") ? firstChildOf(child.pid) : undefined;
    if (inner === undefined) child.kill(signal);
    else process.kill(inner, signal);
    await ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.program.child.exitCode === null && this.program.child.signalCode === null)
      await this.end("SIGKILL");
  }
}

function firstChildOf(pid = 0): number | undefined {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "latin1");
  const first = Number.parseInt(children, 10);
  // A pid of 0 would signal this process's whole group.
  return first > 0 ? first : undefined;
}

/**
 * Replaces the container in each round, once its successor is waiting. Alternates between SIGTERM
 * and SIGKILL, and returns how many containers were killed.
 */
export async function replaceContainers(handover: Handover, rounds: number): Promise<number> {
  let killed = 0;
  let last = new Container([handover.app], handover.directory);
  try {
    await handover.newOwner(new Set());
    for (let round = 1; round <= rounds; round++) {
      const [runs, waiters] = [handover.runs(), handover.waiters()];
      const next = new Container([handover.app], handover.directory);
      try {
        await handover.waiter(waiters);
        const signal = round % 2 === 0 ? "SIGKILL" : "SIGTERM";
        if (signal === "SIGKILL") killed++;
        await last.end(signal);
      } finally {
        await last[Symbol.asyncDispose]();
        last = next;
      }
      await handover.newOwner(runs);
    }
    await last.end("SIGTERM");
  } finally {
    await last[Symbol.asyncDispose]();
  }
  return killed;
}

/**
 * Replaces two `node:cluster` workers one by one, as PM2 does. One worker owns the directory while
 * the other waits.
 */
export async function replaceWorkers(handover: Handover, rounds: number): Promise<void> {
  cluster.setupPrimary({ exec: handover.app, cwd: handover.directory, args: [], execArgv: [] });
  const workers = [cluster.fork(), cluster.fork()];
  try {
    await handover.newOwner(new Set());
    for (let round = 1; round <= rounds; round++) {
      const runs = handover.runs();
      for (const old of workers.slice()) {
        const waiters = handover.waiters();
        workers.push(cluster.fork());
        await handover.waiter(waiters);
        await endWorker(old, "SIGINT");
        workers.shift();
      }
      await handover.newOwner(runs);
    }
    for (const worker of workers) await endWorker(worker, "SIGINT");
  } finally {
    for (const worker of workers) await endWorker(worker, "SIGKILL");
  }
}

async function endWorker(worker: Worker, signal: NodeJS.Signals): Promise<void> {
  if (worker.isDead()) return;
  worker.process.kill(signal);
  await once(worker, "exit");
}
