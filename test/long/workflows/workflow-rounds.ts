/**
 * Runs sagas on three real nodes and three worker processes, while workers are killed and paused
 * and nodes are killed. Halfway through, a bad release is deployed and then corrected. The seed
 * determines the faults, but not their timing.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../../src/base/assert.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import * as truba from "../../../src/index.ts";
import { pluck, eventually } from "../../support/checks.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { WorkerPrograms } from "./worker-programs.ts";
import {
  type Execution,
  fateOf,
  journalIn,
  type Release,
  repairOf,
  sagaOf,
} from "./workflow-saga.ts";
import { waitingTexts } from "../../support/processes/waiting-texts.ts";

export interface WorkflowRounds {
  readonly runs: number;
  readonly seed: number;
  /** Flags for every node. */
  readonly flags: readonly string[];
  readonly say: (line: string) => void;
}

const inFlightCount = 100;
const waitMaxMs = 300_000;
/** Longer than the saga's silence timeout, so that a paused worker loses its runs. */
const stopMs = 5_000;

/** Resolves with a line for the summary. */
export async function workflowRounds({ runs, seed, flags, say }: WorkflowRounds): Promise<string> {
  await using cluster = await ProcessCluster.start({ flags });
  const folder = cluster.directory.path;
  await using db = await truba.connect(pluck(cluster.nodes, "address"), { timeout: "2m" });
  await db.queue("mails").create();
  await db.queue("labels").create();
  const labels = new Map<number, number>();
  db.queue("labels").work(
    { concurrency: 8 },
    (task) => void labels.set(task.task, Number(task.json())),
  );
  await using faults = new Faults(cluster, seed);
  const orders = new Orders(db, folder, seed);
  const numbers = Array.from({ length: runs }, (_, number) => number);
  const early = numbers.slice(0, runs * 0.45);
  const middle = numbers.slice(early.length, runs / 2);
  const late = numbers.slice(early.length + middle.length);
  // These runs wait for their signal or cancellation during the deploy.
  const parked = middle.filter((number) => fateOf(number) !== "expires");

  async function play(): Promise<void> {
    await inLanes(early, (number) => orders.play(number, "first"));
    say(`${early.length} runs have ended; ${faults.text}`);
    await inLanes(middle, async (number) => {
      await orders.start(number, "first");
      await (parked.includes(number) ? orders.untilParked(number) : orders.finish(number));
    });

    assert.deepEqual(await orders.check("unguarded"), parked.map(idOf).sort());
    assert.deepEqual(await orders.check("guarded"), []);

    await faults.deploy(["unguarded", "unguarded", "unguarded"]);
    await inLanes(parked, (number) => orders.decide(number));
    await eventually(
      async () => (await orders.blockedCount()) === parked.length,
      undefined,
      waitMaxMs,
    );
    await faults.untilNextRound();
    assert.equal(await orders.blockedCount(), parked.length);
    say(`the bad deploy has blocked the ${parked.length} runs that check listed; ${faults.text}`);

    await faults.deploy(["guarded", "first", "guarded"]);
    await Promise.all([
      inLanes(parked, (number) => orders.finish(number)),
      inLanes(late, (number) => orders.play(number, number % 4 === 0 ? "first" : "guarded")),
    ]);
  }

  await faults.deploy(["first", "first", "first"]);
  await Promise.race([play(), faults.play()]);
  await faults.stop();

  const shipped = numbers.filter((number) => ["ships", "fails"].includes(fateOf(number)));
  assert.deepEqual(await mailsOf(db), shipped, "each atomic group must push one task");
  assert.deepEqual(
    [...labels.values()].sort((a, b) => a - b),
    shipped,
    "each ctx.task must push one task",
  );
  const lines = readFileSync(journalIn(folder), "utf8").trimEnd().split("\n");
  const journal = lines.map((line) => JSON.parse(line) as Execution);
  const recorded = new Set([...orders.steps.values()].flatMap((steps) => pluck(steps, "result")));
  const repeated = checkJournal(inOrderOfStarts(journal, faults.pauses, recorded), orders.steps);
  return `All held: ${runs} runs, ${shipped.length} tasks, ${orders.retries} retries, ${parked.length} runs blocked and healed; ${faults.text}; ${repeated} of ${journal.length} executions repeated an unrecorded attempt`;
}

const idOf = (number: number): string => `order-${number}`;

/** The application: it starts the orders, approves or cancels them, and retries failed ones. */
class Orders {
  /** The steps of each finished order, including those of its child run. */
  readonly steps = new Map<number, readonly truba.SeenStep[]>();
  retries = 0;
  readonly #db: truba.Truba;
  readonly #runs: truba.Workflows;
  readonly #outputs = new Map<number, Promise<unknown[]>>();
  readonly #folder: string;
  readonly #random: SeededRandom;

  constructor(db: truba.Truba, folder: string, seed: number) {
    this.#db = db;
    this.#runs = db.workflows("order");
    this.#folder = folder;
    this.#random = new SeededRandom(seed);
  }

  async play(number: number, release: Release): Promise<void> {
    await this.start(number, release);
    await sleep(randomBelow(this.#random, 400));
    await this.decide(number);
    await this.finish(number);
  }

  async start(number: number, release: Release): Promise<void> {
    const { orders } = sagaOf(truba, release, this.#folder);
    await this.#db.workflows(orders).start(number, { id: idOf(number) });
    this.#outputs.set(number, outputOf(this.#runs.events(idOf(number))));
  }

  async untilParked(number: number): Promise<void> {
    const isParked = async (): Promise<boolean> => {
      await sleep(200);
      const { state, steps } = await this.#runs.get(idOf(number));
      return state === "waiting" && steps?.at(-1)?.type === "waitFor";
    };
    await eventually(isParked, () => `${idOf(number)} does not reach its wait`, waitMaxMs);
  }

  async decide(number: number): Promise<void> {
    if (fateOf(number) === "is cancelled") assert.ok(await this.#runs.cancel(idOf(number)));
    else if (fateOf(number) !== "expires") await this.#runs.signal(idOf(number), "approved");
  }

  async finish(number: number): Promise<void> {
    const id = idOf(number);
    const fate = fateOf(number);
    const outcome = (): Promise<unknown> =>
      this.#runs
        .result(id, { signal: AbortSignal.timeout(waitMaxMs) })
        .catch(async (error: Error) =>
          error.name === "TimeoutError" ? JSON.stringify(await this.#runs.get(id)) : error.message,
        );
    if (fate === "fails") {
      assert.match(String(await outcome()), /failed: out of boxes$/);
      writeFileSync(repairOf(this.#folder, number), "");
      await this.#runs.retry(id);
      this.retries++;
    }
    let wanted = fate === "expires" ? "expired" : `shipped parcel ${number}`;
    if (fate === "is cancelled") wanted = `run "${id}" of workflow "order" was cancelled`;
    assert.equal(await outcome(), wanted);
    const { steps = [], version } = await this.#runs.get(id);
    if (fate !== "is cancelled")
      assert.equal(pluck(steps, "name").includes("audit"), version === 2);
    const done = steps.filter(({ type, state }) => type === "step" && state === "done");
    assert.deepEqual(new Set(await this.#outputs.get(number)), new Set(pluck(done, "result")), id);
    const child = steps.find(({ type }) => type === "child")?.child;
    const ofChild = child && (await this.#db.workflows(child.workflow).get(child.id)).steps;
    this.steps.set(number, [...steps, ...(ofChild ?? [])]);
  }

  /** The ids of the runs that this release would block. */
  async check(release: Release): Promise<string[]> {
    const { orders, fulfil } = sagaOf(truba, release, this.#folder);
    return pluck(await this.#db.workflows(orders).check(fulfil), "id").sort();
  }

  async blockedCount(): Promise<number> {
    let count = 0;
    let page = await this.#runs.list({ state: "blocked" });
    while (page.length > 0) {
      count += page.length;
      page = await this.#runs.list({ state: "blocked", after: must(page.at(-1)).cursor });
    }
    return count;
  }
}

/** Owns the workers. Each round kills a worker, pauses one, kills another, and kills a node. */
class Faults implements AsyncDisposable {
  readonly pauses: Pause[] = [];
  readonly #cluster: ProcessCluster;
  readonly #random: SeededRandom;
  readonly #workers = new WorkerPrograms("workflow-worker.ts");
  readonly #counts = { kills: 0, stops: 0, rounds: 0 };
  #releases: readonly Release[] = [];
  /** The last queued fault or deploy. They run one at a time. */
  #last: Promise<void> = Promise.resolve();
  #isOver = false;

  constructor(cluster: ProcessCluster, seed: number) {
    this.#cluster = cluster;
    this.#random = new SeededRandom(seed);
  }

  get text(): string {
    const { kills, stops, rounds } = this.#counts;
    return `${kills} kills and ${stops} stops of workers, ${rounds} kills of nodes`;
  }

  deploy(releases: readonly Release[]): Promise<void> {
    return this.#inTurn(async () => {
      this.#releases = releases;
      await Promise.all(releases.map((_, place) => this.#replace(place)));
    });
  }

  async play(): Promise<void> {
    const faults = [this.#killWorker, this.#stopWorker, this.#killWorker, this.#killNode];
    for (let turn = 0; !this.#isOver; turn++) {
      await sleep(200 + randomBelow(this.#random, 1_000));
      await this.#inTurn(() => must(faults[turn % faults.length])(randomBelow(this.#random, 3)));
    }
  }

  untilNextRound(): Promise<void> {
    const { rounds } = this.#counts;
    return eventually(() => this.#counts.rounds > rounds, undefined, waitMaxMs);
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#last;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop().catch(() => {});
    await this.#workers[Symbol.asyncDispose]();
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    this.#last = this.#last.then(() => (this.#isOver ? undefined : work()));
    return this.#last;
  }

  readonly #killWorker = async (place: number): Promise<void> => {
    await this.#replace(place);
    this.#counts.kills++;
  };

  readonly #stopWorker = async (place: number): Promise<void> => {
    const { child } = must(this.#workers.programs[place]);
    child.kill("SIGSTOP");
    const atMs = Date.now();
    await sleep(stopMs);
    this.pauses.push({ pid: must(child.pid), atMs, endMs: Date.now() });
    child.kill("SIGCONT");
    this.#counts.stops++;
  };

  readonly #killNode = async (place: number): Promise<void> => {
    const node = this.#cluster.node(place);
    assert.equal((await node.end("SIGKILL")).signal, "SIGKILL", node.stderr);
    await sleep(randomBelow(this.#random, 3_000));
    await node.start();
    await this.#cluster.whole();
    this.#counts.rounds++;
  };

  async #replace(place: number): Promise<void> {
    const { directory, nodes } = this.#cluster;
    const words = [must(this.#releases[place]), directory.path, ...pluck(nodes, "address")];
    await this.#workers.replace(place, words);
  }
}

interface Pause {
  readonly pid: number;
  readonly atMs: number;
  readonly endMs: number;
}

/**
 * A worker may be paused after the library's last check, and before a step reads the clock. So the
 * steps of one run count as begun before the pause, if they are the first to follow it at once. One
 * whose result is `recorded` has held its run, so it keeps its time.
 */
function inOrderOfStarts(
  journal: readonly Execution[],
  pauses: readonly Pause[],
  recorded: ReadonlySet<unknown>,
): Execution[] {
  const startedAtMs = new Map<Execution, number>();
  for (const { pid, atMs, endMs } of pauses) {
    const next = journal.filter(
      (each) => each.pid === pid && each.atMs > atMs + stopMs / 2 && each.atMs < endMs + 100,
    );
    for (const each of next)
      if (each.order === next[0]?.order && !recorded.has(each.mark)) startedAtMs.set(each, atMs);
  }
  const startOf = (each: Execution): number => startedAtMs.get(each) ?? each.atMs;
  return journal.toSorted((a, b) => startOf(a) - startOf(b));
}

/** Returns how many executions have repeated an attempt. */
function checkJournal(journal: readonly Execution[], stepsOf: Orders["steps"]): number {
  assert.deepEqual(
    journal.filter(({ release }) => release === "unguarded"),
    [],
    "a blocked run has had an effect",
  );
  const byOrder = new Map([...stepsOf.keys()].map((order) => [order, [] as Execution[]]));
  for (const execution of journal) must(byOrder.get(execution.order)).push(execution);
  for (const [order, steps] of stepsOf) {
    const executions = must(byOrder.get(order));
    const shown = `${idOf(order)}: ${JSON.stringify({ executions, steps })}`;
    const done = steps.filter(({ type, state }) => type === "step" && state === "done");
    for (const { name, result } of done) {
      const own = executions.filter((each) => each.name === name);
      assert.equal(own.at(-1)?.mark, result, `${name} ran after its recorded execution; ${shown}`);
      assert.equal(new Set(pluck(own, "key")).size, 1, `the key of ${name} changed; ${shown}`);
    }
    const isUndone = ["expires", "is cancelled"].includes(fateOf(order));
    const undoable = pluck(done, "name").filter((name) => isUndone && name !== "audit");
    const undos = steps.filter(({ type, state }) => type === "undo" && state === "done");
    assert.deepEqual(pluck(undos, "name").sort(), undoable.sort(), `undos are missing; ${shown}`);
    const started = pluck(executions, "name").filter((name) => name.startsWith("undo"));
    assert.deepEqual(
      started.filter((name, at) => name !== started[at - 1]),
      undos.map(({ name }) => `undo ${name}`),
      `an undo ran after a later one; ${shown}`,
    );
    if (undos.length > 0) assert.equal(undos.at(-1)?.name, "charge", shown);
  }
  const attempts = new Set(journal.map(({ key, attempt }) => `${key} ${attempt}`));
  return journal.length - attempts.size;
}

/** The values of steps that a reader still shows at the end. Each attempt emits one. */
async function outputOf(events: AsyncIterable<truba.RunEvent>): Promise<unknown[]> {
  const shown = new Map<number | undefined, unknown>();
  let last = 0;
  for await (const { number, type, step = "", first, value } of events) {
    assert.equal(number, ++last);
    if (type === "discard") shown.delete(first);
    if (type !== "value") continue;
    assert.equal(first, number);
    if (!step.endsWith("(undo)")) shown.set(first, value);
  }
  return [...shown.values()];
}

async function mailsOf(db: truba.Truba): Promise<number[]> {
  const texts = await waitingTexts(db, "mails");
  return texts.map((text) => Number(JSON.parse(text))).sort((a, b) => a - b);
}

async function inLanes(numbers: readonly number[], work: (number: number) => Promise<void>) {
  const rest = numbers.values();
  const lane = async (): Promise<void> => {
    for (const number of rest) await work(number);
  };
  await Promise.all(Array.from({ length: inFlightCount }, lane));
}
