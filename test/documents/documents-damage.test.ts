/** Damage to the journal or to a document's files costs only what is damaged. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { delay } from "../../src/base/time/clock.ts";
import { directoryOf } from "../../src/documents/document-name.ts";
import { Journal } from "../../src/documents/storage/journal.ts";
import { SalvagedJournal } from "../../src/documents/storage/journal-salvage.ts";
import { recoverCluster } from "../../src/node/backup/recover.ts";
import type { Node } from "../../src/node/node.ts";
import { loseAll } from "../../simulator/crash-chooser.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../simulator/simulated-file-system.ts";
import { must } from "../../src/base/assert.ts";
import { pluck } from "../support/checks.ts";
import { oneTo } from "../support/numbered.ts";
import { byRound } from "../support/round.ts";
import { add, cluster, makeMember, openWorld } from "./documents-world.ts";

const data = "/srv/data";
const notes = `${data}/documents/${directoryOf("notes")}`;

class Scene {
  readonly clock = new SimulatedClock();
  readonly files = new SimulatedFileSystem({ clock: this.clock, directories: ["/srv"] });
  /** The files as they were after the first checkpoint. */
  readonly early = new Map<string, Uint8Array>();
  readonly #world = openWorld(this.files, "a", this.clock);
  #isMember = false;

  /** Writes the keys 1 to `count` of `notes`, with checkpoints after 3 and 6. */
  async fill(count: number, role: "single" | "member" = "single"): Promise<this> {
    await this.run(async (node) => {
      for (const n of oneTo(count)) {
        await node.documents.patch("notes", add(`/k${n}`, n));
        if (n === 3 || n === 6) await node.checkpoint();
        if (n !== 3) continue;
        for (const name of this.files.listSync(notes))
          this.early.set(name, this.contents(`${notes}/${name}`));
      }
      await node.documents.patch("other", add("/x", 1));
      this.#isMember = role === "member";
      if (this.#isMember) makeMember(node);
    });
    return this;
  }

  /** Starts a node, runs `work`, and stops the node. */
  async run<T>(work: (node: Node) => Promise<T>, dataDirectory = data): Promise<T> {
    const role = this.#isMember && dataDirectory === data ? { cluster } : {};
    const node = await this.clock.drive(
      this.#world.open({ dataDirectory, walSegmentBytes: 65_536, ...role }),
    );
    try {
      return await this.clock.drive(work(node));
    } finally {
      await this.clock.drive(node.stop());
    }
  }

  async recover(): Promise<string> {
    const { files, clock } = this;
    const environment = {
      files,
      clock,
      network: cluster.network,
      logger: silentLogger,
      random: new SeededRandom(99),
    };
    const directory = `${data}-recovered`;
    files.makeDirectorySync(directory);
    const folder = {
      path: data,
      identity: JSON.parse(must(String(this.contents(`${data}/node.json`)).split("\n")[0])),
    };
    return (await clock.drive(recoverCluster(environment, { folder, directory }))).warnings.join();
  }

  contents(path: string): Buffer {
    return Buffer.from(this.files.contents(path));
  }

  replace(path: string, bytes: Uint8Array): void {
    this.files.overwrite(path, 0, bytes);
    this.files.truncateFile(path, bytes.length);
  }

  /** Damages the journal entry that wrote a key. Returns a function that repairs it. */
  damageJournal(key: number): () => void {
    const offsetIn = (path: string): number => this.contents(path).indexOf(`"/k${key}"`);
    const path = must(
      this.files.paths().find((each) => each.endsWith(".wal") && offsetIn(each) > 0),
    );
    const offset = offsetIn(path);
    this.files.flipBit(path, offset, 0);
    return () => this.files.flipBit(path, offset, 0);
  }
}

async function valuesOf({ documents }: Node): Promise<unknown[]> {
  assert.equal((await documents.read("other")).text, '{"x":1}');
  return Object.values(JSON.parse((await documents.read("notes")).text));
}

/** Reads all files, and checkpoints even if they are damaged. */
async function useAll(node: Node): Promise<unknown[]> {
  await node.documents.history("notes").finally(() => node.documents.checkpoint().then(assert.ok));
  return valuesOf(node);
}

suite("a damaged journal (P7)", () => {
  test("recover keeps each document up to its first lost transaction", async () => {
    const scene = await new Scene().fill(9);
    scene.damageJournal(8);
    assert.match(await scene.recover(), /may be missing their latest changes/);
    assert.deepEqual(await scene.run(valuesOf, `${data}-recovered`), oneTo(7));
  });

  test("a member keeps the intact transactions through a power cut during its start", async (t) => {
    for (let point = 0, isCut = true; isCut; point += byRound({ short: 5, long: 1 })) {
      const scene = await new Scene().fill(9, "member");
      scene.damageJournal(8);
      scene.files.failAfter(point);
      await scene.run(useAll).catch(() => {});
      isCut = !scene.files.alive;
      scene.files.crash(loseAll);
      scene.files.restart();
      // After the reset, the old entries are treated as released.
      t.mock.method(Journal, "resetSegmentOf", () => 0);
      assert.deepEqual(await scene.run(useAll), oneTo(7), `cut at operation ${point}`);
      t.mock.restoreAll();
    }
  });

  for (const way of ["a start", "recover"])
    test(`${way} finds the transactions of a segment that was repaired after the reset`, async () => {
      const scene = await new Scene().fill(9, "member");
      const repair = scene.damageJournal(8);
      await scene.run(({ documents }) => documents.patch("notes", add("/new", 10)));
      repair();
      if (way === "recover") await scene.recover();
      const path = way === "recover" ? `${data}-recovered` : data;
      for (const work of [valuesOf, useAll, valuesOf])
        assert.deepEqual(await scene.run(work, path), oneTo(10));
    });

  test("a healthy start does not scan the log again", async (t) => {
    const scan = t.mock.method(SalvagedJournal, "read");
    await (await new Scene().fill(9, "member")).run(valuesOf);
    assert.equal(scan.mock.callCount(), 0);
  });
});

const faults: Record<string, (scene: Scene, path: string) => void> = {
  missing: ({ files }, path) => files.loseFile(path),
  empty: ({ files }, path) => files.truncateFile(path, 0),
  cut: ({ files }, path) => files.truncateFile(path, files.contents(path).length - 5),
  flipped: ({ files }, path) => files.flipBit(path, 60, 0),
  stale: (scene, path) =>
    scene.replace(path, must(scene.early.get(path.slice(notes.length + 1).replace("2", "1")))),
};

suite("one damaged file of a document (P7)", () => {
  for (const name of ["checkpoint-1", "checkpoint-2", "history-1", "order-1"])
    for (const [fault, inject] of Object.entries(faults))
      test(`no change is lost if ${name} is ${fault}`, async () => {
        for (const [count, role] of [
          [6, "single"],
          [9, "member"],
        ] as const) {
          const scene = await new Scene().fill(count, role);
          const path = `${notes}/${name}`;
          const intact = scene.contents(path);
          inject(scene, path);
          const first = await scene.run(useAll).catch((error: unknown) => error);
          const isRefused = name === "history-1" || `${name} ${fault}` === "checkpoint-2 missing";
          if (isRefused) {
            assert(first instanceof TrubaError);
            assert(first.message.includes(`"truba recover --data ${data} --to ${data}-recovered"`));
            assert.match(
              await scene.recover(),
              new RegExp(`notes .* keeps ${count} of its ${count} `),
            );
            for (const work of [useAll, useAll])
              assert.deepEqual(await scene.run(work, `${data}-recovered`), oneTo(count));
            if (fault === "missing") scene.files.openSync(path, "create").closeSync();
            scene.replace(path, intact);
          } else assert.deepEqual(first, oneTo(count));
          await scene.run(async ({ documents }) => {
            await documents.patch("notes", add("/new", count + 1));
            await documents.history("notes");
            assert(await documents.checkpoint());
            const { transactions } = await documents.sequence("notes", 0, 65_536);
            assert.deepEqual(pluck(transactions, "id"), oneTo(count + 1));
          });
          assert.deepEqual(await scene.run(useAll), oneTo(count + 1));
          assert.doesNotMatch(scene.files.listSync(notes).join(), /rescued/);
        }
      });

  for (const fault of ["missing", "empty", "flipped"])
    test(`a document is not served stale if its rescued file is ${fault}`, async () => {
      const scene = await new Scene().fill(9);
      scene.files.flipBit(`${notes}/history-1`, 60, 0);
      await assert.rejects(scene.run(useAll), { code: "DOCUMENTDAMAGED" });
      scene.files.flipBit(`${notes}/history-1`, 60, 0);
      must(faults[fault])(scene, `${notes}/rescued-1`);
      await assert.rejects(scene.run(useAll), /lost transactions 7 to 8 of a.*truba recover/);
      assert.match(await scene.recover(), /keeps 6 of its 9 /);
    });

  test("recover keeps the other documents if one has lost its directory", async () => {
    const scene = await new Scene().fill(9);
    scene.files.renameSync(notes, "/srv/elsewhere");
    assert.match(await scene.recover(), /^document notes .* was skipped/);
    const names = await scene.run(async ({ documents }) => documents.list(), `${data}-recovered`);
    assert.deepEqual(names, ["default", "other"]);
  });

  test("a document that was given up keeps its new checkpoint at a restart", async () => {
    const scene = await new Scene().fill(9);
    scene.files.renameSync(notes, `${notes}.damaged`);
    scene.files.makeDirectorySync(notes);
    scene.files.openSync(`${notes}/given-up`, "create").closeSync();
    for (const n of [1, 2])
      await scene.run(async ({ documents }) => {
        await documents.patch("notes", add(`/k${n}`, n));
        assert(await documents.stored.find(({ name }) => name === "notes")?.checkpoint());
      });
    assert.deepEqual(await scene.run(useAll), [1, 2]);
    assert(scene.contents(`${notes}.damaged/rescued-1`).includes('"/k9"'), "the tail is kept");
  });
});

suite("a read error in a document's files (P7)", () => {
  for (const name of ["checkpoint-2", "history-1", "order-1", "a rebuild"])
    test(`a read error in ${name} is retryable, and passes without a restart`, async () => {
      const scene = await new Scene().fill(6);
      if (name === "a rebuild") scene.files.loseFile(`${notes}/order-1`);
      const path = `${notes}/${name === "a rebuild" ? "history-1" : name}`;
      await scene.run(async (node) => {
        scene.files.fail({ on: "read", code: "EIO", path, times: Infinity });
        for (let n = 0; n < 2; n++)
          await assert.rejects(node.documents.history("notes"), {
            retryable: true,
            message: /EIO/,
          });
        scene.files.clearFaults();
        await delay(scene.clock, limits.documentReadRetryMs);
        await node.documents.patch("notes", add("/new", 7));
        assert.deepEqual(await useAll(node), oneTo(7));
      });
    });
});
