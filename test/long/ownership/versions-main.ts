/**
 * This build and the real 0.6.0 on one directory: with and without `flock`, in one and in separate
 * network namespaces, shared and exclusive. Neither writes beside an established owner of the other.
 * At feature level 3 they take over from each other, and 0.6.0 harms no directory of level 4.
 *
 *     npm run build && node --import tsx test/long/ownership/versions-main.ts
 *
 * `--release` names a clone of 0.6.0 that is built already. `--only` selects cases by their title.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { errorText } from "../../../src/base/errors.ts";
import type { OpenOptions } from "../../../src/index.ts";
import { main, programIn } from "../../support/build.ts";
import { PostgresServer, noPostgres } from "../../support/postgres/postgres-server.ts";
import {
  Contender,
  type ContenderOptions,
  type Isolation,
  noIsolation,
  witnessed,
} from "./contender.ts";
import { OwnershipJournal } from "./ownership-journal.ts";
import { anyPort, run } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { buildRelease } from "../upgrade/released-build.ts";

const { values } = parseArgs({
  options: { release: { type: "string" }, only: { type: "string", default: "" } },
});
if (noIsolation !== false) {
  console.log(`skipped: ${noIsolation}`);
  process.exit();
}
using scratch = new TemporaryDirectory();
const release = values.release ?? buildRelease({ commit: "171acd35", directory: scratch.path });
const oldMain = programIn(release);
await using postgres = noPostgres === false ? await PostgresServer.create() : undefined;

/** Most cases wait for a heartbeat, or for its absence. */
const concurrentCases = 10;
const both = [true, false] as const;
const isolations = both.flatMap((hasFlock) =>
  both.map((hasOwnNetwork) => ({ hasFlock, hasOwnNetwork })),
);
const onHost: Isolation = { hasFlock: true, hasOwnNetwork: false };
const seesNoLock: Isolation = { hasFlock: false, hasOwnNetwork: true };
const refusal =
  /is in use by|has a format that this version of Truba cannot read|has feature level 4/;

/** One directory and its processes. */
class Scene implements AsyncDisposable {
  readonly journal = new OwnershipJournal();
  readonly #started: Contender[] = [];
  readonly log: OpenOptions;

  constructor(log: OpenOptions) {
    this.log = log;
  }

  start(options: ContenderOptions): Contender {
    const contender = new Contender(this.journal.directory, options);
    this.#started.push(contender);
    return contender;
  }

  /** Starts a process that opens the directory and pushes a task. */
  async join(options: ContenderOptions, shared: boolean): Promise<Contender> {
    const contender = this.start(options);
    await contender.call("open", { ...this.log, shared });
    await contender.call("push");
    return contender;
  }

  async createAtLevel3(): Promise<void> {
    await this.end(await this.join({ ...onHost, main: oldMain }, false), "closed");
  }

  async end(contender: Contender, how: "killed" | "closed"): Promise<void> {
    if (how === "closed") await contender.call("close");
    await this.journal.kill(contender);
  }

  async assertOwner(contender: Contender): Promise<void> {
    await contender.call("push");
    assert.equal(this.journal.check()?.pid, contender.pid, this.journal.explain("wrong owner"));
  }

  /** Opens in both modes. Only a shared handle of a shared owner may succeed, as its client. */
  async visit(options: ContenderOptions, isServed: boolean): Promise<void> {
    await using visitor = this.start(options);
    for (const shared of both) {
      if (shared && isServed) {
        await visitor.call("open", { ...this.log, shared });
        await visitor.call("push");
        await visitor.call("close");
      } else {
        const { message } = await visitor.attempt("open", { ...this.log, shared, timeout: "1s" });
        this.journal.check();
        assert.match(message ?? "the directory was opened", refusal);
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map((contender) => contender.end("SIGKILL")));
    this.journal[Symbol.dispose]();
  }
}

interface Case {
  readonly title: string;
  readonly isCache?: boolean;
  play(scene: Scene): Promise<void>;
}

function flockText(hasFlock: boolean): string {
  return hasFlock ? "with flock" : "without flock";
}

/** Each version takes over after a kill and after a close of the other. */
function* takeovers(): Generator<Case> {
  for (const current of isolations)
    for (const hasFlock of both)
      yield {
        title: `takeovers: 0.6.0 ${flockText(hasFlock)}, this build ${flockText(current.hasFlock)}, ${current.hasOwnNetwork ? "separate networks" : "one network"}`,
        async play(scene) {
          const old = { ...current, hasFlock, main: oldMain };
          let owner = await scene.join(old, true);
          for (const how of ["killed", "closed"] as const)
            for (const version of [current, old]) {
              const next = await scene.join(version, true);
              await scene.assertOwner(owner);
              await scene.end(owner, how);
              await scene.assertOwner(next);
              owner = next;
            }
          await scene.end(owner, "closed");
        },
      };
}

/** The visitors come in turn, because the lock of one could keep another out. */
function* establishedOwners(): Generator<Case> {
  const owners = [
    { name: "0.6.0", own: oldMain, other: main, isNew: true },
    { name: "this build in a directory of 0.6.0", own: main, other: oldMain, isNew: false },
    { name: "this build in a new directory", own: main, other: oldMain, isNew: true },
  ];
  for (const { name, own, other, isNew } of owners)
    for (const hasFlock of both)
      for (const shared of both)
        yield {
          title: `owner: ${name}, ${shared ? "shared" : "exclusive"}, ${flockText(hasFlock)}`,
          async play(scene) {
            if (!isNew) await scene.createAtLevel3();
            const owner = await scene.join({ ...onHost, hasFlock, main: own }, shared);
            for (const isolation of isolations) {
              await scene.visit({ ...isolation, main: other }, shared);
              await scene.assertOwner(owner);
            }
            await scene.end(owner, "closed");
          },
        };
}

function* level4Directories(): Generator<Case> {
  for (const isCache of postgres === undefined ? [false] : both)
    for (const isUpgraded of both)
      for (const state of ["shared", "exclusive", "killed", "closed"] as const)
        yield {
          title: `level 4: ${isUpgraded ? "upgraded" : "new"} ${isCache ? "PostgreSQL cache" : "directory"}, ${state}`,
          isCache,
          async play(scene) {
            if (isUpgraded) await scene.createAtLevel3();
            const owner = await scene.join(onHost, state !== "exclusive");
            if (isUpgraded) await owner.call("finishUpgrade");
            if (state === "killed" || state === "closed") {
              await scene.end(owner, state);
              const before = digests(scene.journal.data);
              await tryEverySurface(scene, false);
              assert.deepEqual(digests(scene.journal.data), before);
            } else {
              await tryEverySurface(scene, state === "shared");
              await scene.assertOwner(owner);
              await scene.end(owner, "closed");
            }
          },
        };
}

/** 0.6.0 must refuse the directory, unless it can act as the client of a shared owner. */
async function tryEverySurface(scene: Scene, isServed: boolean): Promise<void> {
  const { log, logSchema = "" } = scene.log;
  const logFlags = typeof log === "string" ? ["--log", log, "--log-schema", logSchema] : [];
  const commands = [
    { words: ["serve", "--listen", anyPort, "--http", "off", ...logFlags], isClient: false },
    { words: ["record", "set", "key", "value"], isClient: true },
    { words: ["backup", "backup"], isClient: true },
    { words: ["recover", "--to", "recovered", "--accept-data-loss"], isClient: false },
  ];
  for (const isolation of [seesNoLock, onHost]) {
    const old = { ...isolation, main: oldMain };
    await scene.visit(old, isServed);
    for (const { words, isClient } of commands) {
      const options = witnessed(scene.journal.directory, old);
      const { code, stderr } = await run([...words, "--data", "data"], options);
      const isExpected = code === 0 ? isClient && isServed : refusal.test(stderr);
      assert.ok(isExpected, `${words[0]} of 0.6.0 ended with ${code}: ${stderr}`);
    }
  }
}

/** Leaves out owner.json, which 0.6.0 writes before it reads the directory's format. */
function digests(data: string): string[] {
  const names = readdirSync(data, { recursive: true, encoding: "utf8" }).toSorted();
  return names
    .filter((name) => name !== "owner.json")
    .map((name) => {
      const path = join(data, name);
      const content = statSync(path).isFile() ? readFileSync(path) : "";
      return `${name} ${createHash("sha256").update(content).digest("hex")}`;
    });
}

const cases = [...takeovers(), ...establishedOwners(), ...level4Directories()].filter(({ title }) =>
  title.includes(values.only),
);
assert.ok(cases.length > 0, `--only is ${values.only}; no case has that in its title`);
const waiting = cases.entries();
let failures = 0;

async function playWaitingCases(): Promise<void> {
  for (const [at, next] of waiting) {
    const log = next.isCache === true ? { log: postgres?.url, logSchema: `case_${at}` } : {};
    await using scene = new Scene(log);
    try {
      await next.play(scene);
      await scene.journal.assertStored(log);
      console.log(`passed: ${next.title}`);
    } catch (error) {
      failures++;
      console.log(`failed: ${next.title}: ${errorText(error)}`);
    }
  }
}

await Promise.all(Array.from({ length: concurrentCases }, playWaitingCases));
if (noPostgres !== false) console.log(`skipped: ${noPostgres}`);
assert.equal(failures, 0, `${failures} of ${cases.length} cases have failed`);
console.log(
  `All held: ${cases.length} cases with 0.6.0, each with one owner at a time and no lost task`,
);
