/**
 * Runs sessions through a misbehaving handler process. Each round kills a node and the handler. In
 * a cluster, the node stays down until the others have finished the round.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { must } from "../../../src/base/assert.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { eventually } from "../../support/checks.ts";
import { DeliveringNodes, handlerSecret } from "../../support/processes/delivering-nodes.ts";
import { freePort } from "../../support/resources.ts";

// @inputs test/long/handlers/unruly-handler.mjs

/** A request as the handler has printed it. */
interface Printed {
  readonly session: string;
  readonly epoch: number;
  readonly records: readonly { readonly text: string }[];
  readonly id: string;
  readonly fault: string;
  readonly finishes: boolean;
  readonly atMs: number;
}

/** The handler's process, which is restarted whenever it exits. */
class Handler implements AsyncDisposable {
  readonly requests: Printed[] = [];
  readonly finished = new Set<string>();
  readonly ends: unknown[] = [];
  readonly #running: Promise<void>;
  #child: ChildProcess | undefined;
  #wanted = true;

  constructor(port: number) {
    this.#running = this.#run(port);
  }

  kill(): void {
    this.#child?.kill("SIGKILL");
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#wanted = false;
    this.kill();
    return this.#running;
  }

  async #run(port: number): Promise<void> {
    const args = [join(import.meta.dirname, "unruly-handler.mjs"), String(port), handlerSecret];
    while (this.#wanted) {
      const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
      this.#child = child;
      createInterface(child.stdout).on("line", (line) => {
        const request = JSON.parse(line) as Printed;
        this.requests.push(request);
        if (request.finishes) this.finished.add(request.session);
      });
      this.ends.push(
        await new Promise((resolve) =>
          child.on("close", (code, signal) => resolve(signal ?? code)),
        ),
      );
    }
  }
}

const roundMaxMs = 180_000;

/** Throws unless each session took effect exactly once, and none early. Returns a summary. */
export async function handlerRounds(size: {
  nodes: number;
  rounds: number;
  sessions: number;
}): Promise<string> {
  const port = await freePort();
  await using handler = new Handler(port);
  await using nodes = new DeliveringNodes(port, {
    delay: "20ms",
    timeout: "500ms",
    concurrency: 32,
  });
  await using db = await connect(await nodes.grow(size.nodes), { timeout: roundMaxMs });
  const jobs = db.sessions("job");
  const ids: string[] = [];
  const length = Math.ceil(size.sessions / size.rounds);
  const until = (holds: () => boolean | Promise<boolean>): Promise<void> =>
    eventually(holds, () => `stuck at ${handler.finished.size} finished sessions`, roundMaxMs);
  const start = (after: number): Promise<string> => jobs.start(`${Date.now() + after}`, { after });
  const startHalf = () =>
    Promise.all(Array.from({ length: length / 2 }, (_, i) => start(i % 4 === 0 ? 1_000 : 0)));
  for (let round = 0; round < size.rounds; round++) {
    await nodes.whole();
    const victim = round % 2 === 0 ? await nodes.leader() : nodes.node(round % size.nodes);
    const before = ids.length;
    ids.push(...(await startHalf()));
    await until(() => handler.finished.size > before + length / 10);
    const killed = victim.kill().then(() => (size.nodes === 1 ? victim.start() : undefined));
    ids.push(...(await Promise.all([startHalf(), killed]))[0]);
    await until(() => handler.finished.size > before + length / 2);
    handler.kill();
    await until(
      async () =>
        handler.finished.size >= ids.length && (await jobs.list({ count: 1 })).length === 0,
    );
    if (size.nodes > 1 && round + 1 < size.rounds) await victim.start();
  }
  await nodes.whole();
  assert.deepEqual([...handler.finished].sort(), ids.sort());
  assert.deepEqual([...new Set(handler.ends)], ["SIGKILL"]);
  checkRequests(handler.requests);
  const faults = handler.requests.filter(({ fault }) => fault !== "none").length;
  return `All held on ${size.nodes} node(s): ${ids.length} sessions, ${handler.requests.length} requests, ${faults} faults, ${size.rounds} deaths of nodes, ${handler.ends.length} of the handler`;
}

function checkRequests(requests: readonly Printed[]): void {
  const known = new Map<string, readonly string[]>();
  const idOfStep = new Map<string, string>();
  const ordered = requests.toSorted(
    (a, b) => a.epoch - b.epoch || a.records.length - b.records.length,
  );
  for (const { session, epoch, records, id, atMs } of ordered) {
    const texts = records.map(({ text }) => text);
    const earlyMs = Number(must(texts[0])) - atMs;
    assert.ok(earlyMs <= 0, `${session} came ${earlyMs} ms early`);
    const steps = texts.slice(1).map((text) => text.split(" ")[0]);
    assert.deepEqual(steps, ["reserved", "charged"].slice(0, steps.length), `steps of ${session}`);
    const earlier = known.get(session) ?? [];
    assert.deepEqual(texts.slice(0, earlier.length), earlier, `${session} has lost a record`);
    known.set(session, texts);
    const step = `${session} ${epoch} ${texts.length}`;
    assert.equal(idOfStep.get(step) ?? id, id, `${step} has two ids`);
    idOfStep.set(step, id);
  }
  assert.equal(new Set(idOfStep.values()).size, idOfStep.size, "two steps have one id");
  const answers = [...known.values()].flatMap((texts) => texts.slice(1));
  assert.equal(new Set(answers).size, answers.length, "an answer took effect twice");
}
