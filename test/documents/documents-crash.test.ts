/**
 * A workload with several documents, a peer, checkpoints and log rotation, interrupted by power
 * loss at sampled disk operations. `TRUBA_TEST_WHOLE=1` tries every operation.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { directoryOf } from "../../src/documents/document-name.ts";
import type { Replica } from "../../src/documents/order/replica.ts";
import type { WireTransaction } from "../../src/documents/exchange.ts";
import { compareStamps } from "../../src/documents/order/stamp.ts";
import type { Node } from "../../src/node/node.ts";
import { loseAll, randomChooser, type CrashChooser } from "../../simulator/crash-chooser.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../simulator/simulated-file-system.ts";
import { openWorld, bareReplica } from "./documents-world.ts";
import { byRound } from "../support/round.ts";

const names = ["one", "two", "default"];
/** Every `stride`-th disk operation is tried as a crash point. */
const stride = process.env["TRUBA_TEST_WHOLE"] === "1" ? 1 : byRound({ short: 37, long: 7 });

class CrashWorld {
  readonly clock = new SimulatedClock();
  readonly files = new SimulatedFileSystem({ clock: this.clock, directories: ["/srv"] });
  /** Payloads that peers may have seen, by document, source and Id. They must never change. */
  readonly seen = new Map<string, string>();
  /** The highest acknowledged Id, by document and source. */
  readonly acknowledged = new Map<string, number>();
  readonly #peers = new Map<string, Replica>();
  #sent = new Map<string, number>();
  readonly #world = openWorld(this.files, "a", this.clock);

  open(): Promise<Node> {
    return this.#world.open({ dataDirectory: "/srv/data", walSegmentBytes: 16_384 });
  }

  /** Creates the next transaction of the peer `b`. */
  written(name: string, n: number): WireTransaction {
    let peer = this.#peers.get(name);
    if (peer === undefined) {
      peer = bareReplica(name, "b", this.clock);
      this.#peers.set(name, peer);
    }
    const issued = peer.issue([{ op: "add", path: `/b${n % 5}`, value: n }]);
    assert(issued.kind === "issued");
    const [made] = issued.transactions;
    assert(made !== undefined);
    return { source: "b", id: made.id, payload: made.payload };
  }

  async play(node: Node): Promise<void> {
    const { documents } = node;
    for (const name of names) documents.met(name, "b");
    const rounds: Promise<boolean>[] = [];
    for (let n = 0; n < 24; n++) {
      const name = names[n % names.length] ?? "one";
      const value = "v".repeat((n % 4) * 400);
      const patch = JSON.stringify([{ op: "add", path: `/a${n % 7}`, value: `${n}${value}` }]);
      const [own] = await Promise.all([
        documents.patch(name, patch),
        documents.receive(name, [this.written(name, n)], { source: "b", kind: "truba" }),
      ]);
      assert(own.id !== undefined);
      this.#acknowledge(name, "a", own.id);
      this.#sent.set(name, (this.#sent.get(name) ?? 0) + 1);
      this.#acknowledge(name, "b", this.#sent.get(name) ?? 0);
      await this.#recordVisible(node, name);
      // Some checkpoints run concurrently with the following writes.
      if (n % 5 === 3) rounds.push(node.checkpoint());
      if (n % 10 === 8) await Promise.all(rounds);
    }
    await Promise.all(rounds);
  }

  /** Records the transactions that links can read. */
  async #recordVisible(node: Node, name: string): Promise<void> {
    for (const source of ["a", "b"]) {
      for (const { id, payload } of await allOf(node, name, source))
        this.seen.set(`${name} ${source} ${id}`, payload);
    }
  }

  #acknowledge(name: string, source: string, id: number): void {
    const key = `${name} ${source}`;
    this.acknowledged.set(key, Math.max(this.acknowledged.get(key) ?? 0, id));
  }

  async check(node: Node): Promise<void> {
    const { documents } = node;
    for (const name of names) {
      const vclock = documents.head(name)?.vclock ?? {};
      const reference = bareReplica(name, "reference", this.clock);
      for (const source of ["a", "b"]) {
        const least = this.acknowledged.get(`${name} ${source}`) ?? 0;
        const count = vclock[source] ?? 0;
        assert(count >= least, `${name} has ${count} of ${source}; ${least} were acknowledged`);
        const found = await allOf(node, name, source);
        assert.equal(found.length, count);
        for (const { id, payload } of found) {
          const seen = this.seen.get(`${name} ${source} ${id}`);
          if (seen !== undefined)
            assert.equal(payload, seen, `${name}: ${id} of ${source} has a different payload`);
        }
        reference.receive(found, "truba");
      }
      if (Object.keys(vclock).length === 0) continue;
      const view = await documents.read(name);
      assert.equal(view.text, reference.text());
      const page = await documents.history(name, { count: 1_000 });
      const places = reference.placed(1, 1_000);
      assert.deepEqual(
        page.transactions.map(({ source, id, verdict }) => [source, id, verdict]),
        places.map(({ source, id, verdict }) => [source, id, verdict]),
      );
    }
    for (const name of names) {
      const highest = this.acknowledged.get(`${name} a`) ?? 0;
      const { id = 0 } = await documents.patch(name, '[{"op":"add","path":"/again","value":1}]');
      assert(id > highest, `Id ${id} was used before`);
      assert(!this.seen.has(`${name} a ${id}`), `Id ${id} was seen by peers`);
    }
  }
}

/** Reads all durable transactions of a source, as a link would. */
async function allOf(node: Node, name: string, source: string): Promise<WireTransaction[]> {
  const found: WireTransaction[] = [];
  for (;;) {
    const more = await node.documents.after(name, source, found.length, 1_000_000);
    if (more.length === 0) return found;
    found.push(...more);
  }
}

/**
 * Interrupts the workload by a power loss, or by a kill followed by a restart, a checkpoint and a
 * power loss. Returns false if the workload finished before `point`.
 */
async function crashAt(
  point: number,
  choose: CrashChooser,
  first: "power loss" | "kill" = "power loss",
): Promise<boolean> {
  const world = new CrashWorld();
  const { clock, files } = world;
  files.failAfter(point);
  const attempt = async (): Promise<boolean> => {
    const node = await world.open();
    await world.play(node);
    await node.stop();
    return true;
  };
  const survived = await clock.drive(attempt().catch(() => false));
  if (survived) return false;
  await clock.advanceSettled(10);
  if (first === "kill") {
    files.kill();
    files.restart();
    const second = await clock.drive(world.open());
    assert(await clock.drive(second.checkpoint()));
    files.crash(choose);
    // The stop fails because the disk is gone.
    await clock.drive(second.stop().catch(() => {}));
  } else files.crash(choose);
  files.restart();
  const again = async (): Promise<void> => {
    const node = await world.open();
    await world.check(node);
    assert(await node.checkpoint());
    await world.check(node);
    await node.stop();
    const third = await world.open();
    await world.check(third);
    await third.stop();
  };
  await clock.drive(again());
  return true;
}

suite("documents and power loss (P1, P7)", () => {
  for (const [title, first, crash] of [
    ["a power loss drops all unsynced data", 0, (at) => crashAt(at, loseAll)],
    [
      "a power loss drops some unsynced data",
      5,
      (at) => crashAt(at, randomChooser(new SeededRandom(at), 100)),
    ],
    ["a kill leaves unsynced files before a power loss", 3, (at) => crashAt(at, loseAll, "kill")],
  ] satisfies [string, number, (at: number) => Promise<boolean>][])
    test(`D2: keeps acknowledged transactions and reuses no Id: ${title}`, async () => {
      let points = 0;
      try {
        while (await crash(first + points * stride)) points++;
      } catch (error) {
        throw new Error(`crashed at operation ${first + points * stride}`, { cause: error });
      }
      assert(points > byRound({ short: 3, long: 20 }), `${points} points`);
    });

  test("unsynced history from a killed process replaces a damaged checkpoint and becomes durable", async () => {
    let cut = true;
    for (let point = 0; cut; point += byRound({ short: 5, long: 1 })) {
      const world = new CrashWorld();
      const { clock, files } = world;
      const node = await clock.drive(world.open());
      for (const key of ["a", "b"]) {
        await clock.drive(node.documents.patch("one", `[{"op":"add","path":"/${key}","value":1}]`));
        await clock.drive(node.checkpoint());
      }
      await clock.drive(node.documents.patch("one", '[{"op":"add","path":"/c","value":1}]'));
      files.failAfter(point);
      await clock.drive(node.documents.checkpoint().catch(() => false));
      cut = !files.alive;
      files.kill();
      await clock.drive(node.stop().catch(() => {}));
      files.restart();
      const directory = `/srv/data/documents/${directoryOf("one")}`;
      const newest = files
        .listSync(directory)
        .filter((name) => /^checkpoint-\d+$/.test(name))
        .at(-1);
      files.overwrite(`${directory}/${newest}`, 40, Buffer.from("X"));
      const second = await clock.drive(world.open());
      assert(await clock.drive(second.checkpoint()));
      files.crash(loseAll);
      await clock.drive(second.stop().catch(() => {}));
      files.restart();
      const third = await clock.drive(world.open());
      const { text } = await clock.drive(third.documents.read("one"));
      assert.equal(text, '{"a":1,"b":1,"c":1}', `killed at operation ${point}`);
      assert.equal(
        (await clock.drive(allOf(third, "one", "a"))).length,
        3,
        `killed at operation ${point}`,
      );
      await clock.drive(third.stop());
    }
  });

  test("an abandoned document stays abandoned if power fails before its directory is synced", async () => {
    const world = new CrashWorld();
    const { clock, files } = world;
    const node = await clock.drive(world.open());
    await clock.drive(node.documents.patch("one", '[{"op":"add","path":"/a","value":1}]'));
    await clock.drive(node.checkpoint());
    await clock.drive(node.stop());
    const directory = `/srv/data/documents/${directoryOf("one")}`;
    files.renameSync(directory, "/srv/old");
    files.makeDirectorySync(directory);
    files.openSync(`${directory}/given-up`, "create").closeSync();
    const second = await clock.drive(world.open());
    await clock.drive(second.documents.patch("one", '[{"op":"add","path":"/b","value":1}]'));
    files.crash(loseAll);
    await clock.drive(second.stop().catch(() => {}));
    files.restart();
    const third = await clock.drive(world.open());
    assert.equal((await clock.drive(third.documents.read("one"))).text, '{"b":1}');
    assert(await clock.drive(third.checkpoint()));
    await clock.drive(third.stop());
    const fourth = await clock.drive(world.open());
    assert.equal((await clock.drive(fourth.documents.read("one"))).text, '{"b":1}');
    await clock.drive(fourth.stop());
  });

  test("a failed checkpoint loses nothing, and the next one includes all changes (P7)", async () => {
    for (const on of ["create", "write", "sync", "rename", "syncDirectory"] as const) {
      for (let skip = 0; skip < 4; skip++) {
        const world = new CrashWorld();
        const { clock, files } = world;
        const node = await clock.drive(world.open());
        await clock.drive(node.documents.patch("one", '[{"op":"add","path":"/a","value":1}]'));
        await clock.drive(node.checkpoint());
        await clock.drive(node.documents.patch("one", '[{"op":"add","path":"/b","value":2}]'));
        await clock.drive(node.documents.patch("two", '[{"op":"add","path":"/b","value":2}]'));
        files.fail({ on, code: "EIO", path: /documents/, skip });
        await clock.drive(node.checkpoint());
        files.clearFaults();
        if (skip % 2 === 0) await clock.drive(node.checkpoint());
        await clock.drive(node.documents.patch("one", '[{"op":"add","path":"/c","value":3}]'));
        files.crash(loseAll);
        files.restart();
        const after = await clock.drive(world.open());
        const { text } = await clock.drive(after.documents.read("one"));
        assert.equal(text, '{"a":1,"b":2,"c":3}', `${on} ${skip}`);
        assert.equal((await clock.drive(after.documents.read("two"))).text, '{"b":2}');
        const { transactions } = await clock.drive(after.documents.history("one"));
        assert.equal(transactions.length, 3);
        await clock.drive(after.stop());
      }
    }
  });

  test("stamps stay above the promised clock after a crash, even if the wall clock went back", async () => {
    const world = new CrashWorld();
    const { clock, files } = world;
    const before = await clock.drive(world.open());
    await clock.drive(before.documents.patch("one", '[{"op":"add","path":"/a","value":1}]'));
    for (let beat = 0; beat < 12; beat++) {
      before.documents.clockFor("one");
      await clock.advanceSettled(1_000);
    }
    const promised = before.documents.clockFor("one");
    assert(promised !== undefined);
    assert(promised.clock.ms >= clock.wallMs() - 1_000, "the promise follows the wall clock");
    assert.equal(promised.count, 1);
    files.crash(loseAll);
    files.restart();
    clock.jumpWall(-3_600_000);
    const after = await clock.drive(world.open());
    await clock.drive(after.documents.patch("one", '[{"op":"add","path":"/b","value":2}]'));
    await clock.drive(after.documents.patch("new", '[{"op":"add","path":"/b","value":2}]'));
    for (const name of ["one", "new"]) {
      const { transactions } = await clock.drive(after.documents.history(name));
      const stamp = transactions.at(-1)?.stamp;
      assert(stamp !== undefined && stamp !== null);
      assert(compareStamps(stamp, promised.clock) > 0, `${name}: a stamp at or before the promise`);
    }
    await clock.drive(after.stop());
  });
});
