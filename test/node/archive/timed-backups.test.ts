/** The archive of a cluster: its backups, who uploads them, and what each member reports. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { numberOfKey } from "../../../src/node/archive/archive-format.ts";
import { restoreArchive } from "../../../src/node/archive/reading/archive-restore.ts";
import type { NewMembers } from "../../../src/node/backup/restored-members.ts";
import { type Machine, dataDirectory } from "../../cluster/machines.ts";
import { environmentOf } from "../backup/backup-world.ts";
import { assertAll, membersOf, setAll } from "../backup/spread-world.ts";
import {
  ArchivedMembers,
  type MemberOptions,
  backupEveryMs,
  outage,
  reportOf,
  warningOf,
} from "./archived-members.ts";

/** A virtual minute of three members costs seconds of CPU time. */
const shortLimits = {
  archiveLagMarginMs: 6_000,
  archiveProblemMaxMs: 6_000,
  archiveWatchMaxMs: 2_000,
};
const lagLimitMs = 2 * backupEveryMs + shortLimits.archiveLagMarginMs;

class World extends ArchivedMembers {
  /** Starts `a` and the others, and waits for their first backup. */
  static async cluster(options: MemberOptions = {}, others = "bc") {
    const world = new World();
    const a = await world.start(world.machine("a"), options);
    await world.grow(a, others, options);
    await world.within(backupEveryMs, () => world.backups.length > 0);
    return { world, a, b: must(world.all[1]) };
  }

  async restore(host: string, options: { atMs?: number; members?: NewMembers } = {}) {
    const { time: clock, random, store } = this;
    const machine = this.machine(host);
    machine.files.makeDirectorySync(dataDirectory);
    const environment = environmentOf({ clock, random, files: machine.files });
    await clock.drive(restoreArchive(environment, { store, directory: dataDirectory, ...options }));
    return machine;
  }

  async restored(host: string, options: { atMs?: number } = {}): Promise<Machine> {
    return (await this.restore(host, options)).start({ partitions: undefined });
  }

  /** Starts or restarts members that wait for each other. */
  async launch(machines: readonly Machine[], options: MemberOptions): Promise<void> {
    for (const machine of machines) if (machine.isUp) await machine.stop();
    const launched = machines.map((each) => each.launch(this.optionsOf(each, options)));
    for (const error of await this.time.drive(Promise.all(launched))) assert.ifError(error);
  }

  async handOver(): Promise<void> {
    const leader = await this.leader();
    const next = must(this.others(leader)[0]);
    must(leader.node.raftGroups[0]).raft.transferLeader(must(next.node.raftGroups[0]).raft.id);
    await this.within(2_000, () => next.partition().ledTerm > 0);
  }

  slowParts(answerMs: number): void {
    this.fateOf = ({ verb, key }) =>
      verb === "create" && key.startsWith("parts") ? { answerMs } : {};
  }

  async nextUpload(): Promise<void> {
    const last = this.keys("parts").at(-1);
    await this.within(2 * backupEveryMs, () => this.keys("parts").at(-1) !== last);
  }

  /** No backup is early, and none is later than `lateMs`. */
  assertRegular(lateMs: number): void {
    const starts = this.backups.map(({ startMs }) => startMs);
    const delays = starts.slice(1).map((ms, at) => ms - must(starts[at]) - backupEveryMs);
    assert.ok(delays.length > 1 && delays.every((ms) => ms >= 0 && ms <= lateMs), delays.join());
  }
}

suite("the timed backups of a cluster", () => {
  const usualLimits = { ...limits };
  before(() => void Object.assign(limits, shortLimits));
  after(() => void Object.assign(limits, usualLimits));

  for (const placement of ["full", "spread"] as const)
    test(`arrive on time, are known to every member, and restore (${placement})`, async () => {
      const options = { placement, partitions: 4, cluster: { rebalanceAfterMs: 500 } };
      const { world, a } = await World.cluster(options, placement === "full" ? "bc" : "bcd");
      await setAll(a, "earlier");
      const earlier = await world.nextBackup();
      await setAll(a, "later");
      const { startMs, endMs } = await world.nextBackup();
      world.assertRegular(2_000);
      await world.pass(3_000);
      const leader = await world.leader();
      assert.equal(leader.node.replicas.length < 4, placement === "spread");
      for (const machine of world.all) {
        const { state, lagMs, baseAtMs, problem } = reportOf(machine);
        assert.equal(state, machine === leader ? "timed" : "standby");
        assert.deepEqual(
          [lagMs, baseAtMs, problem],
          [machine.clock.wallMs() - startMs, endMs, undefined],
        );
      }
      await world.stop();
      await assertAll(await world.restored("x"), "later");
      await assertAll(await world.restored("y", { atMs: earlier.endMs + 1 }), "earlier");
    });

  test("cause no request until the next one is due", async () => {
    const { world } = await World.cluster({ settings: { backupEveryMs: 60_000 } });
    await world.pass(3_000);
    const calls: unknown[] = [];
    world.fateOf = (call) => ({ answerMs: calls.push(call) });
    await world.pass(5_000);
    assert.deepEqual(calls, []);
  });

  const changes: Record<string, (world: World, leader: Machine) => unknown> = {
    "hands over": (world) => world.handOver(),
    stops: (_, leader) => leader.stop(),
    "is killed": (_, leader) => leader.kill(),
    "is cut off": (_, leader) => (leader.cutOff = true),
  };
  for (const [name, change] of Object.entries(changes))
    for (const uploadMs of [0, 2_500])
      test(`are neither skipped nor doubled if the leader ${name} ${uploadMs === 0 ? "between two" : "during an upload"}`, async () => {
        const { world, a, b } = await World.cluster();
        await a.set("key", "kept");
        world.slowParts(uploadMs);
        await (uploadMs === 0 ? world.pass(500) : world.nextUpload());
        await change(world, a);
        await world.within(5 * backupEveryMs, () => world.backups.length === 3);
        world.assertRegular(uploadMs === 0 ? 2_000 : 6_000);
        assert.equal(warningOf(b), "");
        await world.pass(100);
        assert.deepEqual(
          world.keys("parts").map(numberOfKey),
          world.keys("bases").map(numberOfKey),
        );
        assert.equal(await (await world.restored("x")).get("key"), "kept");
      });

  test("are deleted once a newer one covers the time to keep", async () => {
    const keepMs = 3 * backupEveryMs - 500;
    const { world, a } = await World.cluster({ settings: { keepMs } });
    for (let round = 1; round <= 4; round++) {
      await a.set("key", `${round}`);
      await world.nextBackup();
    }
    await world.pass(100);
    assert.deepEqual(
      ["log", "parts", "bases"].map((name) => world.keys(name).length),
      [4, 4, 4],
    );
    const oldest = await world.restored("x", { atMs: world.time.wallMs() - keepMs });
    assert.equal(await oldest.get("key"), "1");
  });

  test("resume after an outage, which every member reports, also after a restart", async () => {
    const { world, a, b } = await World.cluster();
    await world.pass(2_000);
    world.fateOf = outage;
    await world.pass(lagLimitMs);
    await a.set("key", "during the outage");
    b.kill();
    await world.start(b);
    await world.pass(2_000);
    for (const each of world.all)
      assert.match(warningOf(each), /the last \w+ are not archived: .* list bases failed/);
    world.fateOf = () => ({});
    await world.within(2 * limits.archiveWatchMaxMs, () => !world.all.some(warningOf));
    await world.nextBackup();
    assert.equal(await (await world.restored("x")).get("key"), "during the outage");
  });

  test("are missed by the other members if the leader lacks the option", async () => {
    const world = new World();
    const options = { settings: { backupEveryMs: limits.archiveBackupEveryMs } };
    const a = await world.machine("a").start({ partitions: 1 });
    await world.grow(a, "bc", options);
    await world.pass(limits.archiveProblemMaxMs + 8_000);
    for (const each of world.others(a))
      assert.match(warningOf(each), /leader of partition 0 .* the same archive options/);
    await world.launch([a], options);
    await world.nextBackup();
    await world.within(limits.archiveWatchMaxMs + 2_000, () => !world.all.some(warningOf));
  });

  test("are missed by every member if no leader stays for a whole upload", async () => {
    const { world, a } = await World.cluster();
    await a.set("key", "kept");
    const { startMs } = await world.nextBackup();
    world.slowParts(3_500);
    while (world.time.wallMs() < startMs + lagLimitMs) {
      await world.pass(2_000);
      await world.handOver();
    }
    for (const each of world.all)
      assert.match(warningOf(each), /not archived: \d+ backups in a row were not finished/);
    assert.ok(world.keys("parts").length <= world.keys("bases").length + 2);
    assert.equal(await (await world.restored("x")).get("key"), "kept");
    await world.nextBackup();
  });
});

suite("a standalone node that another joins", () => {
  test("says that its pieces end, and its earlier moments still restore", async () => {
    const world = new World();
    const a = await world.start(world.machine("a"));
    await a.set("key", "early");
    await world.pass(2_000);
    const atMs = world.time.wallMs();
    await world.pass(2 * limits.archiveLagMarginMs);
    await a.set("key", "late");
    await world.pass(2_000);
    world.slowParts(3_000);
    await world.grow(a, "bc");
    const piecesCount = world.keys("log").length;
    assert.equal(await (await world.restored("w")).get("key"), "late");
    assert.match(world.warnings.join(), /another node has joined.* a backup every 4s/);
    await assert.rejects(must(a.node.archive).archived(), { code: "NOTSUPPORTED" });
    await world.pass(2_000);
    assert.equal(warningOf(a), "", "its old base is no lag");
    await a.set("key", "joined");
    await world.within(3 * backupEveryMs, () => world.backups.length === 2);
    assert.equal(world.keys("log").length, piecesCount + 2);
    assert.equal(await (await world.restored("x", { atMs })).get("key"), "early");
    assert.equal(await (await world.restored("y")).get("key"), "joined");
  });

  test("frees the segments that it held, and holds none after a restart", async () => {
    const world = new World();
    const a = await world.start(world.machine("a"));
    const heldAfterWrites = async (): Promise<number> => {
      for (let n = 0; n < 80; n++) await a.set("key", "x".repeat(8_000));
      return reportOf(a).heldBytes;
    };
    world.fateOf = outage;
    assert.ok((await heldAfterWrites()) > 0);
    await world.grow(a, "bc");
    assert.equal(reportOf(a).heldBytes, 0);
    await world.launch([a], {});
    assert.equal(await heldAfterWrites(), 0);
  });
});

suite("the archive of another cluster", () => {
  test("refuses a new empty cluster, even with claim", async () => {
    const { world } = await World.cluster();
    await world.stop();
    const keys = world.keys("");
    await assert.rejects(world.start(world.machine("w")), /is empty, but the archive .* has data/);
    const founders = ["x", "y", "z"].map((host) => world.machine(host));
    const options = {
      settings: { claim: true },
      cluster: { join: founders.map(({ address }) => address) },
    };
    const launched = founders.map((each) => each.launch(world.optionsOf(each, options)));
    assert.match(
      String(await world.time.drive(Promise.race(launched))),
      /belongs to another cluster/,
    );
    await world.pass(backupEveryMs);
    assert.deepEqual(world.keys(""), keys);
  });

  test("is claimed by a restored node, and needs no claim from those that join it", async () => {
    const { world } = await World.cluster();
    await world.stop();
    const x = await world.restore("x");
    await assert.rejects(world.start(x), /start once with --archive-claim/);
    await world.start(x, { settings: { claim: true } });
    await world.grow(x, "yz");
    await world.nextBackup();
    await x.stop();
    const { clusterId } = await world.nextBackup(2 * backupEveryMs);
    assert.equal(clusterId, (await world.leader()).node.identity.clusterId);
  });

  test("is claimed once by a restored cluster, and the old one cannot take it back", async () => {
    const claiming = { settings: { claim: true, keepMs: backupEveryMs } };
    const { world } = await World.cluster(claiming);
    const old = [...world.all];
    const restored: Machine[] = [];
    for (const host of "xyz")
      restored.push(await world.restore(host, { members: membersOf("xyz", host) }));
    await world.launch(restored, {});
    await world.pass(5_000);
    for (const each of restored) assert.match(warningOf(each), /once with --archive-claim/);

    await world.launch(restored, claiming);
    const { clusterId } = must(restored[0]).node.identity;
    const isTaken = (): boolean => world.backups.every((base) => base.clusterId === clusterId);
    await world.within(4 * backupEveryMs, isTaken);
    // Retention has left no trace of the old cluster in the archive.
    await world.launch(old, claiming);
    await world.launch(restored, {});
    await world.pass(backupEveryMs);
    await world.nextBackup();
    assert.ok(isTaken(), "the old cluster has written a base");
    assert.deepEqual(restored.map(warningOf), ["", "", ""]);
    for (const each of old) {
      assert.equal(reportOf(each).state, "refused");
      assert.match(warningOf(each), /another cluster has claimed the archive/);
    }
  });
});
