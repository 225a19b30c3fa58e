/**
 * A replica that is too far behind for its leader's log installs the leader's checkpoint. The
 * installation is atomic, even under power loss (docs/inside/checkpoint-format.md#transfer).
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import type { Node } from "../../src/node/node.ts";
import { readManifestState } from "../../src/partition/manifest-state.ts";
import { CheckpointStore } from "../../src/state/checkpoint-store.ts";
import { silentLogger } from "../../src/base/logger.ts";
import type { Message } from "../../src/raft/vocabulary.ts";
import { Machines, dataDirectory, emptyCluster, summaryOf } from "../cluster/machines.ts";
import { copyCheckpoint } from "./checkpoint-copy.ts";
import { codeOf, set } from "./node-world.ts";
import { byRound } from "../support/round.ts";

type Story = Awaited<ReturnType<typeof farBehind>>;

/**
 * Makes one host miss entries that the others then trim. With `leading`, that host was the leader
 * when it was isolated, and has operations in flight.
 */
async function farBehind(leading: boolean) {
  const cluster = await emptyCluster();
  for (let i = 0; i < 10; i++) await cluster.ask(set(i, 50));
  await cluster.pass(200);
  const leader = await cluster.leader();
  const behind = leading ? leader : must(cluster.others(leader)[0]);
  await cluster.time.drive(behind.node.checkpoint());
  behind.cutOff = true;
  const inHand = leading ? [behind.ask(set(70)), behind.ask(set(71))] : [];
  await cluster.pass(10);
  for (let i = 10; i < 40; i++) await cluster.ask(set(i % 15, 60 + i));
  await cluster.outgrowLog(set(0, 20_000));
  await cluster.ask(set(50));
  const old = summaryOf(behind.partition());
  return { cluster, behind, old, inHand, [Symbol.asyncDispose]: () => cluster.stop() };
}

async function expectEqual({ cluster }: Story): Promise<void> {
  await cluster.ask(set(60));
  await cluster.pass(1_500);
  await cluster.expectEqual();
}

suite("installing a peer's checkpoint", () => {
  test("P1, P5: a replica continues from an installed checkpoint, even after a restart", async () => {
    await using story = await farBehind(false);
    const { cluster, behind } = story;
    const before = behind.partition();
    behind.cutOff = false;
    await cluster.pass(2_000);
    assert.equal(behind.installed, 1);
    assert.notEqual(behind.partition(), before);
    await expectEqual(story);
    await behind.restart("kill");
    await expectEqual(story);
    assert.ok(await cluster.time.drive(behind.node.checkpoint()));
    await behind.restart("kill");
    await expectEqual(story);
  });

  test("P7: the leader rewrites a corrupted checkpoint from memory instead of sending it", async () => {
    await using story = await farBehind(false);
    const { cluster, behind } = story;
    const { files } = await cluster.leader();
    files.flipBit(must(files.paths().find((path) => path.endsWith(".run"))), 100, 1);
    behind.cutOff = false;
    await cluster.pass(2_000);
    assert.equal(behind.installed, 1);
    await expectEqual(story);
    for (const host of cluster.all) {
      assert.ok(await cluster.time.drive(host.node.checkpoint()));
      await host.restart("kill");
    }
    await expectEqual(story);
  });

  test("P7: a running node rewrites a corrupted run from memory, so merges continue", async () => {
    await using cluster = new Machines();
    const host = await cluster.machine("a").start({ partitions: 1 });
    const { files } = host;
    const runs = (): string[] => files.paths().filter((path) => path.endsWith(".run"));
    for (let i = 0; i <= limits.deltasMaxCount + 3; i++) {
      for (let key = 0; key < 10; key++) await cluster.ask(set(key, i));
      assert.ok(await cluster.time.drive(host.node.checkpoint()));
      if (i === 0) files.flipBit(must(runs()[0]), 100, 1);
    }
    assert.ok(runs().length <= limits.deltasMaxCount, `${runs().length} runs`);
    const { digest } = host.partition().state;
    await host.restart("kill");
    assert.equal(host.partition().state.digest, digest);
  });

  test("P3, P7: operations in flight survive a checkpoint install and are applied once", async () => {
    await using story = await farBehind(true);
    const { cluster, behind, inHand } = story;
    for (const { answers } of inHand) assert.deepEqual(answers, []);
    behind.cutOff = false;
    await cluster.pass(2_000);
    assert.equal(behind.installed, 1);
    for (const { answers } of inHand) {
      assert.equal(answers.length, 1);
      assert.equal(codeOf({ outcome: answers[0] }), "record");
    }
    assert.deepEqual([behind.node.load.bytes, behind.node.load.operations], [0, 0]);
    await expectEqual(story);
  });

  test("a replica that installed a checkpoint can lead, and its state matches the others", async () => {
    await using story = await farBehind(false);
    const { cluster, behind } = story;
    behind.cutOff = false;
    await cluster.pass(2_000);
    (await cluster.leader()).node.raftGroups[0]?.transferLeadership(
      must(behind.node.raftGroups[0]).replica,
    );
    await cluster.pass(1_000);
    assert.equal(await cluster.leader(), behind);
    const asked = behind.ask(set(90));
    await cluster.pass(100);
    assert.equal(codeOf({ outcome: asked.answers[0] }), "record");
    await expectEqual(story);
  });

  test("an outdated checkpoint announcement changes nothing, and checkpoints continue", async () => {
    await using story = await farBehind(false);
    const { cluster, behind } = story;
    const message = await messageOf(story);
    behind.cutOff = false;
    await cluster.pass(2_000);
    const receiver = behind.node.replicaChanges.receiveCheckpoint(0);
    const leader = await cluster.leader();
    const received = await cluster.time.drive(copyCheckpoint(leader.node, 0, receiver));
    const before = behind.partition();
    assert.equal(
      await cluster.time.drive(behind.node.replicaChanges.installCheckpoint(0, received, message)),
      false,
    );
    await cluster.time.drive(receiver.abandon());
    assert.equal(behind.partition(), before);
    assert.ok(await cluster.time.drive(behind.node.checkpoint()));
    await expectEqual(story);
  });
});

/** Returns the leader's message that announces the checkpoint. */
async function messageOf({ cluster, behind }: Story) {
  let found: Message | undefined;
  const { peers } = (await cluster.leader()).node;
  const send = peers.send.bind(peers);
  peers.send = (partition, messages) => {
    found ??= messages.find(({ snapshot }) => snapshot !== undefined);
    send(partition, messages);
  };
  behind.cutOff = false;
  await cluster.pass(500);
  return must(found, "no checkpoint was announced");
}

function beforeInstall(node: Node, task: () => void): void {
  const install = node.replicaChanges.installCheckpoint.bind(node.replicaChanges);
  node.replicaChanges.installCheckpoint = (partition, received, message) => {
    node.replicaChanges.installCheckpoint = install;
    task();
    return install(partition, received, message);
  };
}

/** Reads the manifest's flag for a checkpoint that came from a peer. */
async function installedOn({ cluster, behind }: Story): Promise<number | undefined> {
  const { store } = await cluster.time.drive(
    CheckpointStore.open({
      files: behind.files,
      clock: cluster.time,
      logger: silentLogger,
      directory: `${dataDirectory}/partitions/0000`,
      partition: 0,
    }),
  );
  const installed = store.state && readManifestState(store.state, 0).installed;
  await store.close();
  return installed;
}

suite("P1, P7: power loss during a checkpoint install", () => {
  for (const from of ["fetch", "install"] as const) {
    test(`a power loss at any disk operation from the ${from} on leaves the old or the new state`, async () => {
      const seen = new Set<string>();
      for (let operations = 0; ; operations += byRound({ short: 9, long: 1 })) {
        await using story = await farBehind(operations % 2 === 1);
        const { cluster, behind, old } = story;
        let newest = "";
        const arm = (): void => behind.files.failAfter(operations);
        if (from === "fetch") arm();
        else beforeInstall(behind.node, arm);
        behind.cutOff = false;
        await cluster.pass(1_000);
        if (behind.files.alive) {
          behind.files.failAfter(Infinity);
          // The install finished before the power cut.
          await expectEqual(story);
          break;
        }
        newest = summaryOf((await cluster.leader()).partition());
        behind.cutOff = true;
        await behind.losePower(operations);
        const installed = await installedOn(story);
        await behind.startAgain();
        assert.deepEqual(
          [...behind.node.damaged, ...behind.node.retired],
          [],
          `after ${operations} operations`,
        );
        const found = summaryOf(behind.partition());
        seen.add(`installed ${installed}`);
        const position = Number(found.split(" ")[0]);
        assert.ok(
          found === old || position > Number(old.split(" ")[0]),
          `after ${operations} operations: ${found}; was ${old}, the leader has ${newest}`,
        );
        behind.cutOff = false;
        await expectEqual(story);
      }
      assert.ok(seen.has("installed 0") && seen.has("installed 1"), [...seen].join(", "));
    });
  }
});
