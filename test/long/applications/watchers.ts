/** The README's web process and worker, and the guide's shutdown, under file watchers and PM2. */
import assert from "node:assert/strict";
import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { limits } from "../../../src/base/limits.ts";
import { freePort } from "../../support/resources.ts";
import { guideBlock } from "./guide.ts";
import { Project } from "./project.ts";
import { blocksOf } from "./readme.ts";
import { Supervised, startLine } from "./supervised.ts";

interface Watcher {
  readonly packages: string;
  /** The command that runs `worker.mjs`. */
  readonly command: string;
  /** What an edit of one program restarts. */
  readonly restarts: "both" | "edited" | "none";
  /** Whether it takes the `node.json` of a new directory for a source file. */
  readonly seesCreation?: boolean;
  /** How long the tested handler runs on after the signal. */
  readonly handlerMs?: number;
}

/** Longer than any of the tools takes to react to a changed file. */
const reactionMs = 2_000;
/** PM2 kills after 1.6 s by default, and tsx after 5 s. */
const slowHandlerMs = 2_500;

function advised(tool: string): string {
  const commands = guideBlock("Watchers and PM2").split("\n");
  return commands.find((line) => line.includes(tool)) ?? assert.fail(`the guide omits ${tool}`);
}

export const watchers: Readonly<Record<string, Watcher>> = {
  nodemon: {
    packages: "nodemon@3",
    command: "npx nodemon worker.mjs",
    restarts: "both",
    seesCreation: true,
  },
  node: { packages: "", command: "node --watch worker.mjs", restarts: "edited" },
  tsx: { packages: "tsx@4", command: "npx tsx watch worker.mjs", restarts: "edited" },
  pm2: { packages: "pm2@7", command: "npx pm2 start worker.mjs", restarts: "none", handlerMs: 300 },
  "nodemon-advised": { packages: "nodemon@3", command: advised("nodemon"), restarts: "both" },
  "pm2-advised": { packages: "pm2@7", command: advised("pm2"), restarts: "both" },
};

export async function checkWatcher(watcher: Watcher, tarball: string): Promise<string> {
  using project = new Project();
  await project.install(`${tarball} ${watcher.packages}`);
  const mailer = new Mailer(project, watcher, await freePort());
  const restarts = await checkFirstStart(mailer);
  await checkWithoutEdits(mailer);
  await checkEdits(mailer);
  await checkShutdown(project, watcher);
  return `${mailer.acknowledged.length} mails sent; ${restarts} of 2 programs restarted at the first start`;
}

/** The README's two programs, and the mails that they have acknowledged. */
class Mailer {
  readonly project: Project;
  readonly watcher: Watcher;
  readonly acknowledged: string[] = [];
  readonly #port: number;
  readonly #started: Supervised[] = [];
  #requests = 0;

  constructor(project: Project, watcher: Watcher, port: number) {
    this.project = project;
    this.watcher = watcher;
    this.#port = port;
    const [web = "", worker = ""] = blocksOf("js");
    project.write("web.mjs", startLine + web.replace("3000", String(port)));
    project.write("worker.mjs", startLine + worker);
    project.write("fill.mjs", fillProgram);
  }

  start(name: "web" | "worker"): Supervised {
    const program = new Supervised(this.project, { command: this.watcher.command, name });
    this.#started.push(program);
    return program;
  }

  /** Requests a mail, and returns whether it was acknowledged. */
  async push(): Promise<boolean> {
    const to = `reader-${this.#requests++}`;
    const answer = await fetch(`http://127.0.0.1:${this.#port}/${to}`)
      .then((response) => response.text())
      .catch(() => "");
    const isQueued = answer.startsWith("queued task");
    if (isQueued) this.acknowledged.push(to);
    return isQueued;
  }

  async pushDuring(work: Promise<unknown>): Promise<void> {
    const isOver = work.then(() => true);
    while (!(await Promise.race([isOver, sleep(20, false)]))) await this.push();
  }

  /** Waits for a restart that may be due, and until both programs work and all mails are sent. */
  async settle(web: Supervised, worker: Supervised): Promise<void> {
    for (const pauseMs of [0, reactionMs]) {
      await sleep(pauseMs);
      await web.reaches(() => this.push());
      await worker.reaches(() => this.#areAllSent());
    }
  }

  #areAllSent(): boolean {
    const sent = new Set(this.#started.flatMap((program) => program.printed("sending to")));
    return this.acknowledged.every((to) => sent.has(to));
  }
}

/** Writes enough log for a checkpoint with the default settings. */
const fillProgram = `import { open } from "truba";
const db = await open("./data", { shared: "client" });
const filler = db.queue("filler");
await filler.create();
const value = Buffer.alloc(1_000_000);
for (let bytes = 0; bytes < ${(limits.checkpointSegmentsCount + 1) * limits.walSegmentBytes}; bytes += value.length)
  await filler.push(value);
await db.close();`;

function assertStarts(program: Supervised, count: number, when: string): void {
  const { starts, output } = program;
  assert.equal(starts.length, count, `${starts.length} starts, not ${count}, ${when}:\n${output}`);
}

/** Starts both programs without a data directory. Returns how many of them restarted. */
async function checkFirstStart(mailer: Mailer): Promise<number> {
  await using web = mailer.start("web");
  await using worker = mailer.start("worker");
  await mailer.settle(web, worker);
  const restarted = [web, worker].filter(({ starts }) => starts.length > 1);
  for (const program of restarted)
    assertStarts(program, mailer.watcher.seesCreation ? 2 : 1, "with a new directory");
  return restarted.length;
}

async function checkWithoutEdits(mailer: Mailer): Promise<void> {
  const { project } = mailer;
  const assertNoRestart = async (when: string, ...programs: [Supervised, Supervised]) => {
    await mailer.settle(...programs);
    for (const program of programs) assertStarts(program, 1, when);
  };
  // The web process starts first, so it is the owner.
  await using web = mailer.start("web");
  await web.reaches(() => mailer.push());
  await using worker = mailer.start("worker");
  await assertNoRestart("after a reopen", web, worker);

  await sleep(2 * (limits.ownerHeartbeatMs + limits.ownerCheckMs));
  await assertNoRestart("after two idle heartbeats", web, worker);

  const hasCheckpoint = () => existsSync(join(project.path, "data/partitions/0000/manifest"));
  assert.ok(!hasCheckpoint());
  await mailer.pushDuring(project.run("node fill.mjs"));
  await web.reaches(hasCheckpoint);
  await assertNoRestart("after pushes and a checkpoint", web, worker);

  await mailer.pushDuring(web.end());
  await using nextWeb = mailer.start("web");
  await assertNoRestart("after the worker took over", nextWeb, worker);

  await mailer.pushDuring(worker.end());
  await nextWeb.reaches(() => mailer.push());
  await using nextWorker = mailer.start("worker");
  await assertNoRestart("after the web process took over", nextWeb, nextWorker);
}

async function checkEdits(mailer: Mailer): Promise<void> {
  const { restarts } = mailer.watcher;
  await using web = mailer.start("web");
  await using worker = mailer.start("worker");
  await mailer.settle(web, worker);
  for (const [name, edited] of Object.entries({ web, worker })) {
    const expected = [web, worker].map((program) => {
      const isDue = restarts === "both" || (restarts === "edited" && program === edited);
      return { program, count: program.starts.length + Number(isDue) };
    });
    edit(mailer.project, name);
    for (const { program, count } of expected)
      await mailer.pushDuring(program.reaches(() => program.starts.length >= count));
    await mailer.settle(web, worker);
    for (const { program, count } of expected)
      assertStarts(program, count, `after an edit of ${name}.mjs`);
  }
}

/** With the guide's signal handler, a running task outlasts a restart and repeated signals. */
async function checkShutdown(project: Project, watcher: Watcher): Promise<void> {
  project.write("slow.mjs", slowWorker(watcher.handlerMs ?? slowHandlerMs));
  await project.run("npx truba queue push default ann --data data");
  await using worker = new Supervised(project, { command: watcher.command, name: "slow" });
  await worker.reaches(() => worker.printed("began").length > 0);
  await sleep(reactionMs);
  if (watcher.restarts === "none") await worker.pm2("restart slow");
  else edit(project, "slow");
  await worker.reaches(() => worker.starts.length > 1);
  await project.run("npx truba queue push default bob --data data");
  await worker.reaches(() => worker.printed("began").length > 1);
  assert.deepEqual(worker.printed("finished"), ["ann"], worker.output);
  assert.deepEqual(worker.printed("began"), ["ann", "bob"], worker.output);
  assert.deepEqual(worker.printed("exit code"), ["0"], worker.output);
}

/** Its handler waits for `stop`, because a listener of its own would keep a signal from killing. */
function slowWorker(handlerMs: number): string {
  return `${startLine}
import { setTimeout as sleep } from "node:timers/promises";
import { open } from "truba";

const db = await open("./data", { shared: true });
const worker = db.queue("default").work(async (task) => {
  console.log("began", task.text());
  await stopping;
  for (const signal of ["SIGINT", "SIGTERM", "SIGUSR2"]) process.kill(process.pid, signal);
  await sleep(${handlerMs});
  console.log("finished", task.text());
});
const stop = worker.stop.bind(worker);
const stopping = new Promise((resolve) => (worker.stop = () => (resolve(), stop())));
process.on("exit", (code) => console.log("exit code", String(code)));
${guideBlock("Shut down cleanly", "docs/guides/production.md")}`;
}

function edit(project: Project, name: string): void {
  appendFileSync(join(project.path, `${name}.mjs`), "// edited\n");
}
