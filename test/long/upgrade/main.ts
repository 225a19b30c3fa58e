/**
 * A rolling upgrade from the last release, with real processes on both engines and in a shared
 * directory. The released library sends every verb meanwhile. Nodes are upgraded in turn, and one is
 * rolled back. A day later the upgrade must have finished by itself. After each step the digests must be equal, and every node must return the
 * large values of all steps. At the end no write is lost or doubled. Workers of both versions share
 * runs throughout. The programs of the released manual must still compile and run.
 *
 *     npm run build && node test/long/upgrade/main.ts
 *
 * `--release` names a clone of the release that is built already.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes, randomInt } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { must } from "../../../src/base/assert.ts";
import type * as browser from "../../../src/browser.ts";
import { connect as currentHttp } from "../../../src/client/http/connect-http.ts";
import * as current from "../../../src/index.ts";
import { main, builtLibrary, libraryBeside, programIn } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { PostgresServer, noPostgres } from "../../support/postgres/postgres-server.ts";
import { ClusterLoad } from "../cluster/cluster-load.ts";
import { sameDigests } from "../cluster/cluster-rounds.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { everyVerbKinds, playEveryVerb } from "./every-verb.ts";
import { ServerProcess, run, fourPartitions } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { environmentAhead, laterStarts, sqlAhead } from "./later.ts";
import { upgradeSharedDirectory } from "./shared-directory.ts";
import { SharedRuns } from "./shared-runs.ts";
import { buildRelease } from "./released-build.ts";
import { assertManualHolds } from "./released-manual.ts";

const releaseCommit = "b501a00c";
/** A lost connection ends its leases and sessions, and a change of a document is never resent. */
const lostConnection = new Set(["LEASELOST", "FENCED", "REPEATLIMIT", "UNKNOWNOUTCOME"]);
/** A client stays with its node, so its calls must outlast a restart on a busy machine. */
const patient = { discover: false, timeout: "2m" } as const;
const largeBytes = 50_000;

const { values } = parseArgs({
  options: { release: { type: "string" } },
});
using scratch = new TemporaryDirectory();
const release =
  values.release ??
  buildRelease({ commit: releaseCommit, directory: join(scratch.path, "release") });
const oldMain = programIn(release);
const load = (file: string) => import(pathToFileURL(join(release, "dist", file)).href);
const released = (await load("index.js")) as typeof current;
const { connect: connectHttp } = (await load("browser.js")) as typeof browser;

/** A run with a step and a signal. */
async function playWorkflow(db: current.Truba, id: string): Promise<void> {
  const runs = db.workflows("round");
  await runs.start(id, { id });
  await runs.signal(id, "go", "ann");
  assert.deepEqual(await runs.result(id), [id, "ann"]);
}

const roundCode: current.WorkflowFunction = async (ctx, input) => [
  await ctx.step("echo", () => input),
  await ctx.waitFor("go"),
];

/** A client of one node that plays rounds until it is closed. */
class Player implements AsyncDisposable {
  readonly finished: string[] = [];
  interrupted = 0;
  /** Awaited between rounds. */
  pause: Promise<unknown> = Promise.resolve();
  readonly #db: current.Truba;
  readonly #loop: Promise<void>;
  #isOver = false;

  constructor(db: current.Truba, name: string) {
    this.#db = db;
    db.workflows("round").work({ onError: () => {} }, roundCode);
    this.#loop = this.#play(name);
    // Its failure is reported by whoever waits next, after the nodes were ended.
    this.#loop.catch(() => {});
  }

  /** Resolves when a round that begins from now on has finished. */
  async nextRound(): Promise<void> {
    const wanted = this.finished.length + 2;
    const isDone = () => this.finished.length >= wanted;
    await Promise.race([this.#loop, eventually(isDone, () => "no round finishes", 90_000)]);
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#loop;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop().finally(() => this.#db.close());
  }

  async #play(name: string): Promise<void> {
    for (let round = 0; !this.#isOver; round++) {
      const tag = `${name}-${round}`;
      try {
        await playEveryVerb(this.#db, released, tag);
        await playWorkflow(this.#db, tag);
        this.finished.push(tag);
      } catch (error) {
        if (!(error instanceof released.TrubaError)) throw error;
        const { code } = error.code === "EXECABORT" ? (error.cause as current.GroupRefusal) : error;
        if (!lostConnection.has(code)) throw error;
        this.interrupted++;
      }
      await this.pause;
    }
  }
}

async function upgrade(engine: string, database?: PostgresServer): Promise<void> {
  const logFlags = database ? ["--log", database.url] : [];
  const config = join(scratch.path, "truba.yaml");
  const isOwn = logFlags.length === 0;
  writeFileSync(config, everyVerbKinds + (isOwn ? "" : "documents: {keep: disk}\n"));
  await using cluster = new ProcessCluster({
    flags: [...fourPartitions, ...logFlags, "--config", config],
  });
  const players: Player[] = [];
  for (const name of ["n1", "n2", "n3"])
    await cluster.add({ main: oldMain, flags: ["--name", name] });
  const whole = () => (isOwn ? cluster.whole() : Promise.resolve());
  await whole();
  await using writes = new ClusterLoad();
  await writes.start(cluster, { connect: released.connect, connectHttp });
  for (const [at, { address }] of cluster.nodes.entries())
    players.push(new Player(await released.connect(address, patient), `p${at}`));
  const addresses = cluster.nodes.map(({ address }) => address);
  await using operator = await current.connect(addresses, patient);
  await playEveryVerb(operator, current, "new-library");
  const libraries = {
    old: libraryBeside(oldMain),
    new: builtLibrary,
  };
  await using shared = new SharedRuns(operator, libraries, addresses);
  await shared.start();
  const large = new Map<string, Buffer>();
  const step = async (title: string, change?: () => Promise<unknown>): Promise<void> => {
    await Promise.all([change?.(), shared.play()]);
    await whole();
    await addLargeValue(cluster, large, title);
    await Promise.all(players.map((player) => player.nextRound()));
    const compared = writes.pauseFor(sameDigests(cluster));
    for (const player of players) player.pause = compared.catch(() => {});
    await compared;
    console.log(`${engine}: ${title}; equal digests`);
  };
  const restart = (at: number, program: string) => async () => {
    const { code, stdout, stderr } = await cluster.node(at).end("SIGTERM");
    assert.equal(code, 0, stderr);
    assert.doesNotMatch(stdout + stderr, /has lost|copies differ|replicas have diverged/);
    await cluster.node(at).start({ main: program });
  };
  const command = (...words: string[]) => run([...words, "--address", cluster.node(1).address]);
  await step("three old nodes");
  await assertDefinitionsWait(cluster.node(0));
  await step("n1 upgraded", restart(0, main));
  await assertGoingBackWaits(cluster.node(0));
  await step("n2 upgraded", restart(1, main));
  await step("n3 upgraded", restart(2, main));
  await step("n1 rolled back", restart(0, oldMain));
  assert.match((await command("upgrade", "finish")).stderr, /n1/);
  const backup = join(scratch.path, "before-finish.backup");
  assert.equal((await command("backup", backup)).code, 0);
  await step("n1 upgraded again", restart(0, main));
  assert.match((await command("status")).stdout, /feature level 6 begins by itself at/);
  await step("n3 restarted", restart(2, main));
  assert.match((await command("status", "--json")).stdout, /"truba_values_live_bytes":[1-9]/);
  console.log(`${engine}: All held: ${shared.check()}`);
  for (const player of players) await player[Symbol.asyncDispose]();
  const { operations, tasks } = await writes.check();
  const tags = players.flatMap(({ finished }) => finished);
  await operator.close();
  for (const { aheadMs, level } of laterStarts) {
    await Promise.all(cluster.nodes.map((node) => node.end("SIGTERM")));
    await database?.sql(sqlAhead(aheadMs));
    const environment = environmentAhead(aheadMs);
    await Promise.all(cluster.nodes.map((node) => node.start({ environment })));
    await whole();
    await sleep(3_000);
    for (const node of cluster.nodes) await eventually(async () => (await levelOf(node)) === level);
    console.log(`${engine}: at level ${level} after ${aheadMs / 3_600_000} hours`);
  }
  for (const { address } of cluster.nodes) await assertKept(address, tags);
  await sameDigests(cluster);
  await cluster.node(2).end("SIGTERM");
  await assert.rejects(cluster.node(2).start({ main: oldMain }), "an old version must not serve");
  await assertRollsBack(backup, must(tags[0]), config);
  const interrupted = players.reduce((sum, player) => sum + player.interrupted, 0);
  console.log(
    `${engine}: All held: ${tags.length} rounds of every verb (${interrupted} more lost their connection), ${operations} linearizable accesses, ${tasks} tasks done once`,
  );
}

/** An old node lacks the verbs of definitions. Settings wait, and schedules are refused. */
async function assertDefinitionsWait({ address, url }: ServerProcess): Promise<void> {
  for (const connect of [() => current.connect(address), () => currentHttp(url)]) {
    await using db = await connect();
    await db.queue("declared", { maxSize: 5 }).create();
    const scheduled = db.queue("declared", { schedules: { nightly: { cron: "@daily" } } });
    await assert.rejects(scheduled.create(), { code: "NOTSUPPORTED", message: /upgrade it/ });
  }
}

/** A new node refuses to take a run back while an old one serves, and leaves the run as it is. */
async function assertGoingBackWaits({ address }: ServerProcess): Promise<void> {
  await using db = await current.connect(address, patient);
  const runs = db.workflows("round");
  const { id } = await runs.start("kept");
  await eventually(async () => (await runs.get(id)).state === "waiting");
  await assert.rejects(runs.retry(id, { from: "echo" }), { code: "NOTSUPPORTED" });
  await runs.signal(id, "go", "ann");
  assert.deepEqual(await runs.result(id), ["kept", "ann"]);
}

async function levelOf({ url }: ServerProcess): Promise<number> {
  return ((await (await fetch(`${url}/v1/status`)).json()) as { level: number }).level;
}

/** Writes one more large record, and reads all of them at every node. */
async function addLargeValue(
  { nodes }: ProcessCluster,
  written: Map<string, Buffer>,
  newKey: string,
): Promise<void> {
  for (const { address } of nodes) {
    await using db = await released.connect(address, patient);
    if (!written.has(newKey)) {
      written.set(newKey, randomBytes(largeBytes));
      await db.records().set(newKey, must(written.get(newKey)));
    }
    for (const [key, value] of written) {
      // The released library gives bytes.
      const stored: unknown = must(await db.records().get(key)).value;
      assert.ok(value.equals(stored as Uint8Array), `${key} at ${address}`);
    }
  }
}

async function assertKept(address: string, tags: readonly string[]): Promise<void> {
  await using db = await released.connect(address, { discover: false });
  for (const tag of tags) assert.ok(await db.records().get(`{${tag}}key that stays`), tag);
  const hasAll = async (): Promise<boolean> => {
    const { value } = await db.document("board").get();
    return tags.every((tag) => Object.hasOwn(value as object, tag));
  };
  await eventually(hasAll, () => `the document of ${address} lacks changes`);
}

/** The way back after the finish: the old version opens the restore of an earlier backup. */
async function assertRollsBack(backup: string, tag: string, config: string): Promise<void> {
  using directory = new TemporaryDirectory();
  writeFileSync(config, everyVerbKinds);
  // The second backup is that of a single old node's folder.
  for (const name of ["cluster", "single"]) {
    const data = join(directory.path, name);
    assert.equal((await run(["restore", backup, "--data", data])).code, 0);
    const flags = ["--config", config];
    await using node = await ServerProcess.start({ main: oldMain, data, flags });
    await assertKept(node.address, [tag]);
    const db = await released.connect(node.address);
    await playEveryVerb(db, released, name).finally(() => db.close());
    await node.kill();
    assert.equal((await run(["backup", backup, "--data", data])).code, 0);
  }
}

console.log(`the released manual: All held: ${await assertManualHolds(release)} programs`);
for (const [script, count] of Object.entries({
  "ledger-main.ts": 500,
  "ledger-retries-main.ts": 100,
})) {
  const programs = ["--seed", String(randomInt(2 ** 30)), "--programs", String(count)];
  const ledger = [join(import.meta.dirname, script), "--release", release, ...programs];
  execFileSync(process.execPath, ledger, { stdio: "inherit" });
}
console.log(
  `shared directory: All held: ${await upgradeSharedDirectory(libraryBeside(oldMain))} mails sent once`,
);
await upgrade("own log");
if (noPostgres === false) {
  await using server = await PostgresServer.create();
  await upgrade("PostgreSQL", server);
} else console.log(`skipped: ${noPostgres}`);
