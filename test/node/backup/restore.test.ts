/** What a restored node keeps from its backup, and what it discards. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../../simulator/simulated-file-system.ts";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { detached } from "../../../src/machines/owner.ts";
import { BackupReader } from "../../../src/node/backup/backup-reader.ts";
import { backUpFolder } from "../../../src/node/backup/folder-backup.ts";
import { restoreBackup } from "../../../src/node/backup/restore.ts";
import { existingIdentity } from "../../../src/node/identity/identity.ts";
import { type Machine, threeNodes } from "../../cluster/machines.ts";
import { add } from "../../documents/documents-world.ts";
import { textOf } from "../../support/checks.ts";
import { openNode } from "../../support/node-builder.ts";
import { type RequestsWorld, codeOf, kinds, payloadsOf } from "../requests/requests-world.ts";
import { assertFilled, bytesOf, environmentOf, filledWorld, restored } from "./backup-world.ts";
import { byRound } from "../../support/round.ts";

// @inputs test/stored/

const backupOf = (world: RequestsWorld) => bytesOf(world.node.backups.stream());

function contentsOf(backup: Buffer) {
  const reader = new BackupReader();
  reader.push(backup);
  return reader.end().contents;
}

const folderBackup = (parts: Pick<Machine | RequestsWorld, "clock" | "files">, path: string) => {
  const environment = environmentOf({ clock: parts.clock, files: parts.files });
  const identity = existingIdentity(environment, path, {});
  return bytesOf(backUpFolder(environment, { path, identity }));
};

const push = ({ node }: RequestsWorld, requestId: string) =>
  node.requests.call(
    "queue.push",
    { queue: "q", payload: Buffer.of(1) },
    { owner: detached, requestId },
  );

suite("a restored node", () => {
  test("a restored node has the data under a new cluster id, and its first start sets its name", async () => {
    await using world = await filledWorld({ clusterName: "Shop" });
    await using copy = await restored(await backupOf(world), { name: "new" });
    await assertFilled(copy);
    const { clusterId, clusterName, name, partitions } = copy.node.identity;
    assert.deepEqual([clusterName, name, partitions], ["Shop", "new", 2]);
    assert.notEqual(clusterId, world.node.identity.clusterId);
    await copy.die();
    await assert.rejects(
      openNode({ files: copy.files, partitions: 2, name: "third" }),
      /name is new/,
    );
    await copy.start();
    await assertFilled(copy);
  });

  test("Q105: a task whose only attempt had begun is dead after a restore", async () => {
    await using world = await filledWorld();
    await world.call("queue.pop", { queue: "q" });
    await using copy = await restored(await backupOf(world));
    const { waiting, dead } = await copy.call("queue.count", { queue: "q" });
    assert.deepEqual([waiting, dead], [1, 1]);
  });

  test("a restored node rejects old leases and epochs, and does not count them as attempts", async () => {
    await using world = await filledWorld();
    await world.call("queue.alter", { queue: "q", maxDeliveries: 2 });
    const held = [world.owner(), detached];
    const tasks = [];
    const sessions = [];
    for (const owner of held) {
      tasks.push(...(await world.call("queue.pop", { queue: "q" }, owner)).tasks);
      sessions.push(await world.call("session.new", { kind: "job" }, owner));
    }
    await using copy = await restored(await backupOf(world));
    for (const { task, lease } of tasks) {
      const ack = copy.call("queue.ack", { queue: "q", leases: [{ task, lease }] });
      assert.equal(await codeOf(ack), "LEASELOST");
    }
    for (const { session, epoch } of sessions)
      assert.equal(await codeOf(copy.call("session.delete", { session, epoch })), "FENCED");
    const again = await copy.call("queue.pop", { queue: "q", count: 9 });
    assert.deepEqual(payloadsOf(again.tasks), ["one", "two"]);
    assert.ok(again.tasks.every(({ deliveries, lease }) => deliveries === 1 && lease > 1_000));
    const take = async () => (await copy.call("session.take", { kinds: ["job"] })).sessions.length;
    assert.deepEqual([await take(), await take()], [1, 1]);
  });

  test("a restored node remembers request ids from before and after the number bump", async () => {
    await using world = await filledWorld();
    const first = await push(world, "before");
    await using copy = await restored(await backupOf(world), { bump: 2 ** 47 - 1_000 });
    assert.deepEqual(await push(copy, "before"), first);
    const second = await push(copy, "after");
    assert.ok(second.task > 2 ** 46);
    assert.deepEqual(await push(copy, "after"), second);
    await assert.rejects(restored(await backupOf(copy)), { code: "BADVALUE", message: /bump is/ });
  });

  test("the summary counts records and tasks, from the manifests or from the loaded rows", async () => {
    await using world = await filledWorld();
    await world.call("queue.pop", { queue: "q" });
    const backup = await backupOf(world);
    const stored = join(import.meta.dirname, "../../stored/0.5.0-backup/backup.br");
    const released = brotliDecompressSync(readFileSync(stored));
    assert.deepEqual([backup, released].map(contentsOf), [{ records: 1, tasks: 2 }, undefined]);
    const environment = environmentOf();
    environment.files.makeDirectorySync("data");
    const { contents } = await restoreBackup(environment, {
      chunks: [released],
      directory: "data",
    });
    assert.ok(contents !== undefined && contents.records > 0 && contents.tasks > 0);
  });

  test("a restored node closes a session kind that its configuration lacks", async () => {
    await using world = await filledWorld();
    await using copy = await restored(await backupOf(world), { kinds: kinds.slice(0, 1) });
    assert.equal(await codeOf(copy.call("session.new", { kind: "job" })), "done");
    assert.notEqual(await codeOf(copy.call("session.new", { kind: "other" })), "done");
  });

  for (const name of ["old", "new"]) {
    test(`a restored node named "${name}" makes final document changes that survive a crash`, async () => {
      await using world = await filledWorld();
      world.node.documents.knows(["absent"]);
      assert.equal((await world.node.documents.patch("notes", add("/b", 2))).final, false);
      await using copy = await restored(await backupOf(world), { name });
      assert.equal((await copy.node.documents.patch("notes", add("/c", 3))).final, true);
      await copy.die();
      await copy.start();
      await using second = await restored(await backupOf(copy));
      for (const { node } of [copy, second]) {
        assert.equal((await node.documents.read("notes")).text, '{"a":1,"b":2,"c":3}');
        assert.equal((await node.documents.read("notes", { position: 1 })).text, '{"a":1}');
      }
    });
  }

  test("a restored node has no documents if the restore excluded them", async () => {
    await using world = await filledWorld();
    await using copy = await restored(await backupOf(world), { withoutDocuments: true });
    assert.deepEqual(copy.node.documents.stored, []);
  });

  test("a restored node founds a cluster that empty nodes can join and old nodes cannot", async () => {
    const { world, a, b, c } = await threeNodes();
    const chunks = [await world.time.drive(bytesOf(c.node.backups.stream()))];
    for (const machine of [a, b, c]) machine.kill();
    const first = world.machine("a");
    first.files.makeDirectorySync("/srv/data");
    const environment = environmentOf({ clock: world.time, files: first.files });
    await world.time.drive(restoreBackup(environment, { chunks, directory: "/srv/data" }));
    await first.start();
    const joined = [await world.join("d"), await world.join("e")];
    await world.within(5_000, () => first.voters === "ade");
    await b.start();
    assert.equal(first.node.cluster.nodes().length, 3);
    first.kill();
    for (const machine of joined) assert.equal(await machine.get("key"), "first");
  });

  test("a power loss during a restore leaves a directory that is either complete or rejected", async () => {
    await using world = await filledWorld();
    const options = { chunks: [await backupOf(world)], directory: "/data" };
    const outcomes = new Set<string>();
    for (let allowed = 0, isCut = true; isCut; allowed += byRound({ short: 7, long: 1 })) {
      const clock = new SimulatedClock();
      const files = new SimulatedFileSystem({ clock, directories: ["/data"] });
      files.failAfter(allowed);
      await clock.drive(restoreBackup(environmentOf({ clock, files }), options)).catch(() => {});
      isCut = !files.alive;
      files.failAfter(Infinity);
      files.crash(new SeededRandom(allowed));
      files.restart();
      if (files.listSync("/data").every((name) => name === "node.json.tmp")) continue;
      const setup = {
        clock,
        files,
        dataDirectory: "/data",
        partitions: 2,
        walSegmentBytes: 65_536,
      };
      const node = await clock.drive(openNode(setup)).catch((error: Error) => error);
      outcomes.add(node instanceof Error ? node.message : "whole");
      if (node instanceof Error) continue;
      assert.equal(
        node.partitions.reduce((sum, { stack }) => sum + stack.queues.totals.waiting, 0),
        2,
      );
      assert.equal((await clock.drive(node.documents.read("other"))).text, '{"c":3}');
    }
    assert.deepEqual(
      [...outcomes],
      [
        'the restore into /data was interrupted; run "truba restore" or "truba recover" again',
        "whole",
      ],
    );
  });
});

suite("an offline backup", () => {
  test("an offline backup includes data that is only in a killed node's log", async () => {
    const world = await filledWorld();
    await world.die();
    await using copy = await restored(await folderBackup(world, "data"));
    await assertFilled(copy);
  });

  test("an offline backup of a follower includes a write above its commit index and writes nothing", async () => {
    const { world, a, b } = await threeNodes();
    await a.set("key", "acknowledged");
    await world.within(100, () =>
      b.node.raftGroups.every(
        (group, id) => group?.raft.durable === a.node.raftGroups[id]?.raft.lastIndex,
      ),
    );
    const groups = b.node.partitions.map(({ id }) => b.node.wal.group(id));
    assert.ok(groups.some(({ hardState, lastIndex }) => must(hardState).commit < lastIndex));
    b.kill();
    const before = b.files.operations;
    const backup = await world.time.drive(folderBackup(b, "/srv/data"));
    assert.equal(b.files.operations, before);
    await using copy = await restored(backup);
    assert.equal(
      textOf(must((await copy.call("record.get", { key: "key" })).value)),
      "acknowledged",
    );
  });

  test("an offline backup fails if the log is missing", async () => {
    const world = await filledWorld();
    await world.die();
    for (const name of world.files.listSync("data/wal")) world.files.unlinkSync(`data/wal/${name}`);
    await assert.rejects(folderBackup(world, "data"), { code: "DATADAMAGED" });
  });
});
