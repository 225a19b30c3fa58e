/**
 * An archived application in a real process, and the notes that are kept outside its disk. Restores
 * are judged only by these notes.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { must } from "../../../src/base/assert.ts";
import type { EmbeddedTruba, Truba } from "../../../src/index.ts";
import type { VerifiedArchive } from "../../../src/node/archive/reading/archive-verify.ts";
import { builtLibrary, loadLibrary } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { type Ended, RunningProcess, run } from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { sumOf } from "../soak/sampling.ts";
import type { Place } from "./places.ts";

// @inputs test/long/archive/application.mjs

/** Each is on another partition. */
const queueNames = ["{a}turns", "{b}turns", "{c}turns"];
const waitMaxMs = 120_000;

/** A time, and how many writes a restore of it may have. */
export interface Moment {
  readonly at: string;
  readonly min: number;
  readonly max: number;
}

export class Shop implements AsyncDisposable {
  readonly place: Place;
  /** For each lost disk, the age of the oldest acknowledged write that was lost. */
  readonly lostMs: number[] = [];
  churnedMebibytes = 0;
  readonly #data: string;
  /** The time of each write's acknowledgement. */
  readonly #acks: number[] = [];
  #confirmedCount = 0;
  #lossAtMs: number | undefined;
  #application: RunningProcess | undefined;
  #client: EmbeddedTruba | undefined;

  constructor(place: Place, data: string) {
    this.place = place;
    this.#data = data;
  }

  /** A second user of the shared directory, which never owns it. */
  get db(): EmbeddedTruba {
    return must(this.#client);
  }

  get writesCount(): number {
    return this.#acks.length;
  }

  /** What the application has logged since its last start. */
  get log(): string {
    return must(this.#application).stderr;
  }

  /** Starts the application, and checks what its database has kept. */
  async start(settings: { restore?: boolean; claim?: boolean } = {}): Promise<void> {
    const { url, environment } = this.place;
    const program = join(repository, "test", "long", "archive", "application.mjs");
    const words = [builtLibrary, this.#data, JSON.stringify({ url, ...settings }), ...queueNames];
    this.#application = new RunningProcess([process.execPath, program, ...words], { environment });
    let count: number | undefined;
    createInterface({ input: this.#application.child.stdout }).on("line", (line) => {
      const [word, number, time] = line.split(" ");
      if (word === "ready") count = Number(number);
      else this.#acks[Number(number)] = Number(time);
    });
    await this.until(() => count !== undefined);
    const { open } = await loadLibrary();
    this.#client ??= await open(this.#data, { shared: "client", timeout: waitMaxMs });
    assert.equal(await prefixOf(this.db), count);
    this.#continueFrom(must(count));
  }

  /** Waits for that many more writes. The application then writes on until it is killed. */
  async write(count = 8): Promise<void> {
    const wanted = this.#acks.length + count;
    must(this.#application).child.stdin.write("\n");
    await this.until(() => this.#acks.length >= wanted);
  }

  /** Overwrites a record. Only `noiseBytes` of each MiB are random, and take space in the archive. */
  async churn(mebibytes: number, noiseBytes = 1_000): Promise<void> {
    for (let n = 0; n < mebibytes; n++, this.churnedMebibytes++)
      await this.db.records().set("churn", Buffer.concat([randomBytes(noiseBytes)], 2 ** 20));
  }

  async archived(): Promise<void> {
    const count = this.#acks.length;
    await this.db.archived({ timeout: waitMaxMs });
    this.#confirmedCount = count;
  }

  async metric(name: string): Promise<number> {
    return sumOf(await this.db.metrics(), [name]);
  }

  /** Notes the present time, in the middle of the writes. */
  async moment(): Promise<Moment> {
    await this.write();
    const atMs = Date.now();
    await this.until(() => must(this.#acks.at(-1)) > atMs);
    const min = this.#acks.findIndex((ms) => ms >= atMs);
    const max = this.#acks.findIndex((ms) => ms > atMs) + 1;
    return { at: new Date(atMs).toISOString(), min, max };
  }

  async kill(): Promise<void> {
    const { signal } = await must(this.#application).end("SIGKILL");
    assert.equal(signal, "SIGKILL", this.log);
  }

  async loseDisk(): Promise<void> {
    await this.db.close();
    this.#client = undefined;
    this.#lossAtMs = Date.now();
    await this.kill();
    rmSync(this.#data, { recursive: true });
  }

  /** Runs a command that can reach the store. */
  truba(...words: string[]): Promise<Ended> {
    return run(words, { environment: this.place.environment });
  }

  async restore(data = this.#data, ...flags: string[]): Promise<void> {
    const { code, stderr } = await this.truba("restore", this.place.url, "--data", data, ...flags);
    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
  }

  async verify(): Promise<VerifiedArchive> {
    const { code, stdout, stderr } = await this.truba("backup", "verify", this.place.url, "--json");
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout) as VerifiedArchive;
  }

  /** Restores the moment elsewhere. `check` may examine more than the numbered writes. */
  async expectMoment({ at, min, max }: Moment, check?: (db: Truba) => Promise<void>) {
    using folder = new TemporaryDirectory();
    await this.restore(folder.path, "--at", at);
    await using db = await (await loadLibrary()).open(folder.path);
    const count = await prefixOf(db);
    assert.ok(count >= min && count <= max, `${at} has ${count} writes, not ${min} to ${max}`);
    await check?.(db);
  }

  /** Fails at once if the application ends, which it does when a write is refused. */
  until(holds: () => boolean | Promise<boolean>): Promise<void> {
    const check = (): boolean | Promise<boolean> => {
      assert.equal(this.#application?.child.exitCode, null, this.log);
      return holds();
    };
    return eventually(check, () => `waited in vain for ${String(holds)}\n${this.log}`, waitMaxMs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client?.close();
    await this.#application?.end("SIGKILL");
  }

  #continueFrom(count: number): void {
    const lossAtMs = this.#lossAtMs;
    const min = lossAtMs === undefined ? this.#acks.length : this.#confirmedCount;
    // One write may have been durable without an acknowledgement.
    const max = this.#acks.length + 1;
    assert.ok(count >= min && count <= max, `a start has ${count} writes, not ${min} to ${max}`);
    if (lossAtMs !== undefined)
      this.lostMs.push(Math.max(0, lossAtMs - (this.#acks[count] ?? lossAtMs)));
    this.#lossAtMs = undefined;
    this.#acks.push(Date.now());
    this.#acks.length = count;
  }
}

/** Checks that the database has exactly the first writes, in their order, and returns how many. */
async function prefixOf(db: Truba): Promise<number> {
  const places = await Promise.all(queueNames.map((name) => db.where(name)));
  assert.equal(new Set(places.map(({ partition }) => partition)).size, queueNames.length);
  const lanes: unknown[][] = await Promise.all(queueNames.map((name) => numbersIn(db, name)));
  lanes.push(Object.values((await db.document("turns").get()).value ?? {}).flat());
  const numbers = [...lanes.flat().keys()];
  const expected = lanes.map((_, lane) => numbers.filter((n) => n % lanes.length === lane));
  assert.deepEqual(lanes, expected);
  return numbers.length;
}

async function numbersIn(db: Truba, name: string): Promise<number[]> {
  const numbers: number[] = [];
  for (let after = 0; ;) {
    const page = await db.queue(name).peek({ state: "waiting", after, count: 1_000 });
    if (page.length === 0) return numbers;
    numbers.push(...page.map((task) => Number(task.text())));
    after = must(page.at(-1)).task;
  }
}
