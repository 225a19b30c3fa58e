/** P7: a member keeps a damaged replica for as long as it may be the last copy. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { maybeHeal, messagesOf, recoverFrom } from "../../simulator/damage/advice.ts";
import { runDamageSeed } from "../../simulator/damage/damage-run.ts";
import { DamageWorld, damageLimits } from "../../simulator/damage/damage-world.ts";
import {
  type Damage,
  applyDamage,
  fileKinds,
  imageOf,
  putFile,
} from "../../simulator/damage/damaged-files.ts";
import type { MemberHost } from "../../simulator/members/member-host.ts";
import { must } from "../../src/base/assert.ts";
import { byRound } from "../support/round.ts";

type Scene = { world: DamageWorld } & Record<"a" | "b" | "c", MemberHost>;

const nodeOf = ({ node }: MemberHost) => must(node);
const damagedOn = (host: MemberHost) => [...nodeOf(host).damaged.keys()];

function withCluster(play: (scene: Scene) => Promise<void>, hosts = 3) {
  return withLimits(damageLimits, async () => {
    const world = new DamageWorld(1, { hosts, partitions: 2 });
    const [a, b = a, c = a] = world.hosts as [MemberHost, ...MemberHost[]];
    world.start(world.hosts);
    await world.until("it has formed", () => world.isHealthy);
    await world.write(40);
    await world.checkpoint();
    while (nodeOf(c).wal.liveSegments < 2) await world.write(1);
    await world.write(6);
    await world.pass(2_100);
    await play({ world, a, b, c });
  });
}

/** Kills the host, and damages its last file of a kind. Returns the function that puts it back. */
function damage(host: MemberHost, file: keyof typeof fileKinds, kind: Damage["kind"]) {
  host.end("kill");
  const image = imageOf(host.files);
  const path = must(fileKinds[file](image).at(-1));
  const earlier = must(image.get(path));
  const offset = Math.max(20, earlier.lastIndexOf("~".repeat(2_000)));
  applyDamage(host.files, { path, kind, offset, earlier });
  return () => {
    host.end("kill");
    putFile(host.files, path, earlier);
  };
}

/** Flips a bit of an item's value in the log. */
function flipInLog({ files }: MemberHost, { value }: { value: string }): void {
  for (const [path, bytes] of imageOf(files))
    if (path.endsWith(".wal") && bytes.includes(value))
      return files.flipBit(path, bytes.indexOf(value) + 9, 0);
  assert.fail("the value is not in the log");
}

async function expectAll(world: DamageWorld, host: MemberHost): Promise<void> {
  await world.until("it is ready", () => host.isReady || world.refusals.has(host));
  assert.equal(world.refusals.get(host), undefined);
  assert.equal((await world.read(nodeOf(host))).readable.length, world.items.length);
}

/** Retires the replica of the last partition, and keeps its replacement from receiving anything. */
async function retire({ world, c }: Scene): Promise<void> {
  c.files.fail({ on: "create", code: "EACCES", path: /incoming/, times: Infinity });
  world.start([c]);
  await world.until(
    "it is retired",
    () => c.node?.damaged.size === 0 && c.node.retiredFiles.size > 0,
  );
  await world.pass(1_000);
}

suite("P7: the last copy is never deleted", () => {
  for (const [file, kind] of [
    ["manifest", "missing"],
    ["run", "flipped"],
    ["full segment", "missing"],
    ["full segment", "flipped"],
    ["active segment", "missing"],
    ["active segment", "cut"],
    ["active segment", "flipped"],
  ] as const)
    test(`the last survivor votes again once its ${kind} ${file} is put back`, () =>
      withCluster(async ({ world, a, b, c }) => {
        for (const host of [a, b]) host.end("kill");
        const putBack = damage(c, file, kind);
        for (let starts = 0; starts < 2; starts++) {
          c.end("powerLoss");
          world.start([c]);
          await world.pass(2_500);
          assert.notDeepEqual(damagedOn(c), []);
        }
        assert.match(
          messagesOf(world, c),
          /truba recover --data \/srv\/data --to \/srv\/data-recovered/,
        );
        putBack();
        assert.equal((await recoverFrom(world, [c])).length, world.items.length);
        world.start([b, c]);
        await expectAll(world, c);
        await world.write(45);
        c.end("kill");
        c.warnings.length = 0;
        world.start([c]);
        await expectAll(world, c);
        assert.doesNotMatch(c.warnings.join(), /damaged/);
      }));

  test("a leader whose followers are both damaged retires neither", () =>
    withCluster(async ({ world, a }) => {
      const followers = world.hosts.filter((host) => nodeOf(host).partitions[1]?.ledTerm === 0);
      // The leader must not notice their absence.
      for (const host of world.hosts) must(nodeOf(host).raftGroups[1]).stepDown = () => {};
      const [putBack] = followers.map((host) => damage(host, "run", "missing"));
      world.start(followers);
      await world.pass(5_000);
      assert.deepEqual(followers.map(damagedOn), [[1], [1]]);
      assert.match(
        messagesOf(world, a),
        /which has damaged files of partition 1; start any member/,
      );
      const { cluster, values } = nodeOf(must(followers[0]));
      assert.ok(cluster.nodes().every(({ votes }) => votes));
      assert.equal(values.status.deadBytes, 0);
      must(putBack)();
      world.start(followers);
      await world.until("all are healthy", () => world.isHealthy);
      for (const host of followers) await expectAll(world, host);
    }));

  test("a retired replica stays recoverable until its replacement has caught up", () =>
    withCluster(async (scene) => {
      const { world, c } = scene;
      damage(c, "active segment", "flipped");
      const before = await recoverFrom(world, [c]);
      await retire(scene);
      await world.write(60);
      c.end("powerLoss");
      await retire(scene);
      const saved = await recoverFrom(world, [c]);
      assert.deepEqual(
        before.filter((item) => !saved.includes(item)),
        [],
      );
      c.files.clearFaults();
      await expectAll(world, c);
      await world.until("the log is short", () => nodeOf(c).wal.liveSegments <= 3);
      assert.doesNotMatch(c.files.paths().join(), /-retired/);
    }));

  test("a retired replica supplies the values that all other members have lost", () =>
    withCluster(async (scene) => {
      const { world, a, b, c } = scene;
      damage(c, "run", "missing");
      await retire(scene);
      // The values in its log leave the logs of the others.
      await world.write(25);
      await world.checkpoint();
      world.items.splice(-25);
      for (const host of [a, b])
        for (const path of fileKinds["kept segment"](imageOf(host.files)))
          host.files.truncateFile(path, 0);
      c.files.clearFaults();
      await world.until("it is replaced", () => world.isHealthy && c.node?.retiredFiles.size === 0);
      for (const host of world.hosts) await expectAll(world, host);
    }));

  test("a full disk gives up retired files only while the other voters are healthy", () =>
    withCluster(async (scene) => {
      const { world, b, c } = scene;
      damage(c, "run", "flipped");
      await retire(scene);
      b.end("kill");
      await world.pass(100);
      c.files.capacityBytes =
        c.files.totalBytesSync("/srv") - c.files.freeBytesSync("/srv") + 20_000;
      await world.pass(5_000);
      assert.equal(nodeOf(c).retiredFiles.size, 1);
      world.start([b]);
      await world.until("the files are deleted", () => nodeOf(c).retiredFiles.size === 0);
    }));

  test("a power loss at any point of a retirement leaves the replica recoverable", async () => {
    for (let operations = 1; operations < 40; operations += byRound({ short: 7, long: 1 }))
      await withCluster(async ({ world, c }) => {
        damage(c, "active segment", "flipped");
        const before = await recoverFrom(world, [c]);
        world.start([c]);
        let left = Infinity;
        c.files.onOperation = ({ path }) => {
          if (path.includes("node.json.") && c.node !== undefined)
            left = Math.min(left, operations);
          if (--left === 0) c.end("powerLoss");
        };
        await world.until("the power fails", () => !c.isRunning);
        assert.ok(
          (await recoverFrom(world, [c])).length >= before.length,
          `after ${operations} operations`,
        );
        world.start([c]);
        await expectAll(world, c);
      });
  });

  test("the segment of a damaged journal stays until a peer has sent its documents", () =>
    withCluster(async ({ world, c }) => {
      for (const host of world.hosts) host.end("kill");
      flipInLog(c, must(world.items.findLast(({ document }) => document !== undefined)));
      world.start([c]);
      await world.pass(5_000);
      assert.ok(nodeOf(c).wal.hasDamagedFile);
      world.start(world.hosts);
      await expectAll(world, c);
      await world.until("the segment is released", () => !nodeOf(c).wal.hasDamagedFile);
    }));

  test("a member rejoins once a value whose other copies are missing counts as damaged", () =>
    withLimits({ ...damageLimits, valueUnreadableMaxMs: 90_000 }, async () => {
      const world = new DamageWorld(1, { hosts: 3, partitions: 2 });
      await world.fill();
      await world.pass(2_100);
      const lost = must(world.items[0]);
      for (const host of world.hosts) {
        host.end("kill");
        for (const [path, bytes] of imageOf(host.files))
          if (
            host.number === 2
              ? path.endsWith(".wal")
              : /\.(val|pack)$/.test(path) && bytes.includes(lost.value)
          )
            host.files.loseFile(path);
      }
      world.start(world.hosts);
      const startMs = world.time.monotonicMs();
      assert.ok(await maybeHeal(world, true));
      assert.ok(world.time.monotonicMs() - startMs >= 90_000, "the files had time to be put back");
      const { readable, codes } = await world.read(nodeOf(world.host(2)));
      assert.equal(codes.get(lost), "DATADAMAGED");
      assert.ok(readable.includes(must(world.items.at(-1))));
    }));

  test("a seed of the damage simulation is clean", async () => {
    assert.equal((await runDamageSeed(1)).violation, undefined);
  });

  test("an active segment of zeros is not taken for an unused one", () =>
    withCluster(async ({ world, c }) => {
      for (const host of world.hosts) host.end("kill");
      const path = must(fileKinds["active segment"](imageOf(c.files))[0]);
      c.files.overwrite(path, 0, Buffer.alloc(c.files.contents(path).length));
      world.start([c]);
      await world.pass(100);
      assert.deepEqual(damagedOn(c), [0, 1]);
    }));

  test("a log that ends before one checkpoint takes all its replicas out of service", () =>
    withCluster(async ({ world, c }) => {
      const image = imageOf(c.files);
      await world.write(5);
      await world.pass(100);
      await world.result(must(nodeOf(c).partitions[1]).checkpointer.run());
      for (const host of world.hosts) host.end("kill");
      for (const path of c.files.paths()) if (path.includes("/wal/")) c.files.loseFile(path);
      for (const [path, bytes] of image) if (path.includes("/wal/")) putFile(c.files, path, bytes);
      world.start([c]);
      await world.pass(100);
      assert.deepEqual(damagedOn(c), [0, 1]);
    }));

  test("an old node.json does not remove a newer replica", () =>
    withCluster(async ({ world, c }) => {
      const putOldBack = damage(c, "identity", "stale");
      damage(c, "run", "missing");
      world.start([c]);
      await expectAll(world, c);
      putOldBack();
      world.start([c]);
      await world.pass(100);
      assert.match(must(world.refusals.get(c)), /node\.json is older than the log/);
      assert.equal((await recoverFrom(world, [c])).length, world.items.length);
    }));
});

suite("P7: a running node leaves damage behind", () => {
  for (const ending of ["stopped at once", "killed a little later"])
    test(`a single node that has read a damaged value starts after being ${ending}`, () =>
      withCluster(async ({ world, a }) => {
        const item = must(world.items.findLast(({ value }) => value.length > 2_000));
        flipInLog(a, item);
        assert.deepEqual([...(await world.read(nodeOf(a))).codes], [[item, "DATADAMAGED"]]);
        if (ending === "stopped at once") a.stop();
        await world.pass(3_000);
        a.end("powerLoss");
        world.items.splice(world.items.indexOf(item), 1);
        world.start([a]);
        await expectAll(world, a);
      }, 1));

  test("a checkpoint that is found damaged is written again before a stop", () =>
    withCluster(async ({ world, a }) => {
      const { checkpointer } = must(nodeOf(a).partitions[0]);
      a.files.flipBit(must(fileKinds.run(imageOf(a.files))[0]), 200, 0);
      a.files.fail({ on: "create", code: "ENOSPC", path: /\.run/ });
      await assert.rejects(world.result(checkpointer.check()), { code: "STOPPED" });
      a.stop();
      await world.until("it has stopped", () => !a.isRunning);
      world.start([a]);
      await expectAll(world, a);
    }, 1));

  test("a leader that cannot read an entry for a follower sends a checkpoint instead", () =>
    withCluster(async ({ world, a, b, c }) => {
      c.end("kill");
      await world.write(3);
      // After a restart, the entries are no longer in memory.
      for (const host of [a, b]) host.end("kill");
      world.start([a, b]);
      await world.until("they are ready", () => a.isReady && b.isReady);
      const item = must(world.items.findLast(({ document }) => document === undefined));
      flipInLog(nodeOf(a).partitions[Number(item.directory.at(-1))]?.ledTerm === 0 ? b : a, item);
      world.start([c]);
      await expectAll(world, c);
      assert.deepEqual([...world.refusals.values()], []);
      assert.ok(nodeOf(c).peers.checkpoints.installed > 0);
    }));

  for (const count of [12, 70])
    test(`a second copy over one that is ${count} items older opens with all items`, () =>
      withCluster(async ({ world, a }) => {
        const first = imageOf(a.files);
        await world.write(count);
        await world.checkpoint();
        a.end("kill");
        const stale = [...first].filter(([path]) => !a.files.existsSync(path));
        for (const [path, bytes] of stale) putFile(a.files, path, bytes);
        for (let starts = 0; starts < 2; starts++) {
          world.start([a]);
          await expectAll(world, a);
          await world.pass(1_100);
          a.end("kill");
        }
        assert.match(a.warnings.join(), /ignoring an old segment/);
        assert.deepEqual(
          stale.filter(([path]) => path.endsWith(".wal") && a.files.existsSync(path)),
          [],
        );
      }, 1));
});
