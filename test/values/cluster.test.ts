/** Values on the disks of a cluster: transfers, moves, repairs and a recovery. */
import assert from "node:assert/strict";
import { posix } from "node:path";
import { suite, test } from "node:test";
import { restoreMachine } from "../../simulator/cluster/backups.ts";
import type { HostOptions, MemberHost } from "../../simulator/members/member-host.ts";
import { MemberWorld } from "../../simulator/members/member-world.ts";
import { TransferCluster } from "../../simulator/transfers/transfer-cluster.ts";
import { runTransferSeed } from "../../simulator/transfers/transfer-run.ts";
import { auditValues } from "../../simulator/values/value-audit.ts";
import { placesOfValue, valueFileBytes } from "../../simulator/values/value-host.ts";
import { must } from "../../src/base/assert.ts";
import { detached } from "../../src/machines/owner.ts";
import { recoverCluster } from "../../src/node/backup/recover.ts";
import { existingIdentity } from "../../src/node/identity/identity.ts";
import { Node } from "../../src/node/node.ts";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { upTo } from "../support/numbered.ts";
import { valueOf } from "./value-world.ts";

const context = { owner: detached };
const valueBytes = 8_000;
const count = 60;
const statusOf = ({ node }: MemberHost) => must(node).values.status;
const received = ({ files }: MemberHost) =>
  files.paths().filter((path) => /0{16}-\d+.idx/.test(path));

/** Three nodes with {@link count} records, most of which have left the log. */
async function filled(options: HostOptions = {}) {
  const world = new MemberWorld(1, { hosts: 4 });
  const values = { minBytes: 512, cacheBytes: 0 };
  const cluster = await TransferCluster.create(world, { values, ...options });
  const [a, b, c] = [world.host(0), world.host(1), world.host(2)];
  const set = async (numbers: readonly number[]): Promise<void> => {
    for (const number of numbers) {
      const request = { key: `k${number}`, value: valueOf(number, valueBytes) };
      await cluster.result(must(a.node).requests.call("record.set", request, context));
    }
    await world.pass(200);
  };
  const get = async ({ node }: MemberHost, number: number) =>
    (await cluster.result(must(node).requests.call("record.get", { key: `k${number}` }, context)))
      .value;
  await set(upTo(count));
  return { world, cluster, a, b, c, set, get };
}

function flip(host: MemberHost, number: number): string {
  const { path, offset } = must(placesOfValue(host.files, valueOf(number, valueBytes))[0]);
  host.hasDamage = true;
  host.files.flipBit(path, offset + 9, 1);
  return path;
}

function lose(host: MemberHost, pattern: RegExp): void {
  const paths = host.files.paths().filter((path) => pattern.test(path));
  assert.notDeepEqual(paths, []);
  host.hasDamage = true;
  for (const path of paths) host.files.loseFile(path);
}

/** The file of a value, which the caller is about to damage. */
function pathOf(host: MemberHost, number: number): string {
  host.hasDamage = true;
  return must(placesOfValue(host.files, valueOf(number, valueBytes))[0]).path;
}

function failReads(host: MemberHost, number: number): void {
  host.files.fail({ on: "read", code: "EIO", path: pathOf(host, number), times: Infinity });
}

/** Wipes a node, and cuts its power when it has received half of the values. */
async function halfReceived() {
  const scene = await filled();
  const { cluster, c } = scene;
  c.end("kill");
  c.wipe();
  c.start();
  await withLimits({ valueBlockBytes: valueBytes }, () =>
    cluster.until("half has arrived", () => received(c).length > count / 6),
  );
  c.end("powerLoss");
  return scene;
}

suite("the value stream", () => {
  test("a lagging replica receives only the values that it lacks", async () => {
    const { cluster, c, set, get } = await filled();
    c.end("kill");
    await set(upTo(40).map((number) => count + number));
    c.start();
    await cluster.settle();
    const values = statusOf(c).receivedBytes / valueBytes;
    assert.ok(values > 20 && values < count, `${values} values`);
    for (const number of [0, count])
      assert.deepEqual(await get(c, number), valueOf(number, valueBytes));
  });

  test("a transfer resumes after a power loss, from another leader and under load", async () => {
    const { cluster, a, c } = await halfReceived();
    const [first = ""] = received(c);
    a.end("kill");
    a.start();
    cluster.keysCount = 3;
    c.start();
    await cluster.settle();
    const values = statusOf(c).receivedBytes / valueBytes;
    assert.ok(values > 10 && values < 0.6 * count, `${values} values`);
    assert.ok(received(c).includes(first));
  });

  test("a lagging replica keeps its packs over a restart, and gets the values of its log again", async () => {
    const { world, cluster, c, set } = await filled();
    await set([count]);
    await cluster.result(must(c.node).checkpoint());
    c.end("kill");
    await set(upTo(count).map((number) => count + 1 + number));
    c.start();
    await withLimits({ valueBlockBytes: valueBytes }, () =>
      cluster.until("some packs have arrived", () => received(c).length > 5),
    );
    c.end("powerLoss");
    const [first = ""] = received(c);
    c.start();
    await cluster.settle();
    await world.pass(2_000);
    assert.ok(received(c).includes(first));
  });

  test("refuses to resume with an older checkpoint, which may need other values", async () => {
    const { world, cluster, a, b, c } = await halfReceived();
    for (const { name } of [a, b]) world.network.partitionOneWay(name, c.name);
    c.start();
    await cluster.until("it has started", () => c.node !== undefined);
    const { incoming } = must(c.node).values.files;
    assert.throws(() => incoming.receive(0, incoming.minPosition(0) - 1), /older than the values/);
    assert.ok(incoming.receive(0, incoming.minPosition(0)).after > count / 3);
  });

  test("a replica moves only to a disk with room for its values, and frees the one that it leaves", async () => {
    const { world, cluster, a, b, c } = await filled({ placement: "spread", partitions: 2 });
    const d = world.host(3);
    const bytes = () => [a, b, c].reduce((sum, host) => sum + statusOf(host).liveBytes, 0);
    cluster.add(d);
    await cluster.until("it has started", () => d.node !== undefined);
    // Its rows would fit.
    const { wal, peers } = must(d.node);
    const rowBytes = Math.max(
      ...must(a.node)
        .cluster.places()
        .map((place) => place.replicas[0]?.bytes ?? 0),
    );
    Object.defineProperty(wal, "spareBytes", { value: 2 * rowBytes + 100_000, configurable: true });
    await world.pass(4_000);
    assert.equal(must(d.node).replicas.length, 0);
    Reflect.deleteProperty(wal, "spareBytes");
    await cluster.until("a replica has moved", () => bytes() < 3 * count * valueBytes);
    await cluster.settle();
    assert.deepEqual(
      [peers.checkpoints.installed, bytes() + statusOf(d).liveBytes],
      [1, 3 * count * valueBytes],
    );
    await cluster.until("its space is freed", () =>
      [a, b, c].some(({ files }) => valueFileBytes(files) < 0.9 * count * valueBytes),
    );
  });

  test("a seed of the simulation holds", async () => {
    assert.equal((await runTransferSeed(3)).violation, undefined);
  });
});

suite("P7: a damaged value in a cluster", () => {
  test("is answered from the one intact copy, and its file is rewritten", async () => {
    const { cluster, a, c, get } = await filled();
    flip(a, 5);
    const path = flip(c, 5);
    assert.deepEqual(await get(c, 5), valueOf(5, valueBytes));
    await cluster.until("the file is gone", () => !c.files.paths().includes(path));
    assert.deepEqual([statusOf(c).damaged, statusOf(c).repaired], [0, 1]);
    assert.match(must(placesOfValue(c.files, valueOf(5, valueBytes))[0]).path, /\.pack$/);
  });

  test("waits for as long as the intact copy is away, and is repaired when that returns", () =>
    withLimits({ valueUnreadableMaxMs: 1_000 }, async () => {
      const { world, cluster, a, b, c, get } = await filled();
      for (const host of [a, c]) flip(host, 5);
      b.end("kill");
      for (const waitMs of [5_000, 0]) {
        await assert.rejects(get(c, 5), { code: "NOQUORUM", message: /may have a copy/ });
        await world.pass(waitMs);
      }
      b.start();
      await cluster.until("it is repaired", () => statusOf(c).repaired === 1);
    }));

  test("waits for a peer with a read error, until that error counts as damage", async () => {
    const { world, a, b, c, get } = await filled();
    for (const host of [a, c]) flip(host, 5);
    failReads(b, 5);
    await assert.rejects(get(c, 5), { code: "NOQUORUM", message: /cannot read its copy/ });
    await withLimits({ valueUnreadableMaxMs: 1_000 }, async () => {
      await world.pass(5_000);
      await assert.rejects(get(c, 5), { code: "DATADAMAGED" });
    });
  });

  test("members that lack different files heal each other without a read", async () => {
    const { world, cluster, a, b, c } = await filled();
    const paths = [a, b, c].map((host, at) => pathOf(host, 5 + 15 * at));
    a.files.loseFile(must(paths[0]));
    b.files.truncateFile(must(paths[1]), 0);
    c.files.truncateFile(must(paths[2]), 10_000);
    const isHealed = (host: MemberHost) => statusOf(host).repaired > 0;
    assert.ok(await world.within(5_000, () => [a, b, c].every(isHealed)));
    const { repaired } = statusOf(a);
    a.files.loseFile(pathOf(a, 5).replace(".pack", ".idx"));
    assert.ok(await world.within(5_000, () => statusOf(a).repaired === 2 * repaired));
    const before = [a, b, c].map(({ warnings }) => warnings.length);
    await cluster.settle();
    assert.deepEqual(
      [a, b, c].map(({ warnings }) => warnings.length),
      before,
    );
  });

  test("a transfer is repeated after a read error, and marks nothing", async () => {
    const { world, cluster, a, b, c } = await filled();
    for (const host of [a, b]) failReads(host, 5);
    c.end("kill");
    c.wipe();
    c.start();
    assert.equal(await world.within(6_000, () => c.isReady), false);
    for (const { files } of [a, b]) files.clearFaults();
    await cluster.settle();
  });

  test("a file that all have lost blocks no replacement, and can still be put back", () =>
    withLimits({ valueUnreadableMaxMs: 3_000 }, async () => {
      const { cluster, a, b, c, get } = await filled();
      const path = pathOf(a, 5);
      const bytes = Buffer.from(a.files.contents(path));
      c.end("kill");
      for (const host of [a, b, c]) host.files.loseFile(pathOf(host, 5));
      c.wipe();
      c.start();
      await cluster.until("it has caught up", () => c.isReady);
      await assert.rejects(get(c, 5), { code: "DATADAMAGED" });
      a.files.openSync(path, "create").writeSync(bytes, 0);
      assert.deepEqual(await get(c, 5), valueOf(5, valueBytes));
    }));

  test("a lost file with a value that has no copy is reported, and rewritten once that is deleted", () =>
    withLimits({ valueUnreadableMaxMs: 3_000 }, async () => {
      const { world, cluster, a, b, c, get } = await filled();
      for (const host of [a, b]) flip(host, 5);
      assert.equal(pathOf(c, 4), pathOf(c, 5));
      c.files.loseFile(pathOf(c, 5));
      assert.deepEqual(await get(c, 4), valueOf(4, valueBytes));
      await world.pass(10_000);
      await assert.rejects(get(c, 5), { code: "DATADAMAGED" });
      assert.ok(statusOf(c).damaged > 0 && statusOf(c).repaired === 0);
      await cluster.result(must(a.node).requests.call("record.delete", { key: "k5" }, context));
      assert.ok(await world.within(120_000, () => statusOf(c).damaged === 0));
      assert.match(pathOf(c, 4), /\.pack$/);
    }));

  test("does not hold up a transfer if no copy is intact", async () => {
    const { cluster, a, b, c, get } = await filled();
    for (const host of [a, b, c]) flip(host, 5);
    c.end("kill");
    c.wipe();
    c.start();
    await cluster.until("it has caught up", () => c.isReady);
    await assert.rejects(get(c, 5), { code: "DATADAMAGED" });
    assert.deepEqual(await get(c, 6), valueOf(6, valueBytes));
  });

  test("members that lack different files keep their replicas, and repair each other", async () => {
    const { world, cluster, a, b, c } = await filled();
    for (const [host, pattern] of [
      [a, /2\.val$/],
      [b, /5\.val$/],
      [c, /catalog|2\.idx$/],
    ] as const) {
      host.end("kill");
      lose(host, pattern);
    }
    for (const host of [a, b, c]) host.start();
    await cluster.until("all are ready", () => a.isReady && b.isReady && c.isReady);
    await world.pass(3_000);
    assert.ok(statusOf(a).repaired > 0 && statusOf(b).repaired > 0);
    for (const host of [a, b, c]) {
      assert.deepEqual(host.node?.retired, []);
      for (const number of upTo(count / 2))
        assert.notDeepEqual(placesOfValue(host.files, valueOf(number, valueBytes)), []);
    }
  });

  for (const pattern of [/0{16}-2\.pack$/, /0{16}-2\.idx$/, /catalog/])
    test(`a transfer that has lost ${pattern.source} begins again`, async () => {
      const { cluster, c } = await halfReceived();
      lose(c, pattern);
      c.start();
      await cluster.settle();
      assert.ok(statusOf(c).receivedBytes > 0.8 * count * valueBytes);
      assert.deepEqual([statusOf(c).damaged, statusOf(c).repaired], [0, 0]);
    });

  for (const isInstalled of [false, true])
    test(`a lagging replica rebuilds its catalog ${isInstalled ? "after" : "during"} a transfer`, async () => {
      const { cluster, c, set } = await filled();
      await cluster.result(must(c.node).checkpoint());
      c.end("kill");
      await set(upTo(count));
      c.start();
      await withLimits({ valueBlockBytes: valueBytes }, () =>
        cluster.until("some packs have arrived", () => received(c).length > 5),
      );
      if (isInstalled) await cluster.settle();
      c.end("kill");
      lose(c, /catalog/);
      c.start();
      await cluster.settle();
      assert.deepEqual([c.node?.retired, statusOf(c).damaged, statusOf(c).repaired], [[], 0, 0]);
    });

  test("is taken from another survivor by a recovery, which warns if there is none", async () => {
    const { world, a, b } = await filled();
    for (const [number, host] of [a, b].entries()) flip(host, number);
    const { environment, clock, files, directory } = restoreMachine(world.random);
    const [folder, other] = [a, b].map((host) => {
      for (const path of host.files.paths()) {
        files.makeDirectorySync(posix.dirname(`/${host.name}${path}`));
        files.openSync(`/${host.name}${path}`, "create").writeSync(host.files.contents(path), 0);
      }
      const path = `/${host.name}${host.dataDirectory}`;
      return { path, identity: existingIdentity(environment, path, {}) };
    });
    const recover = (options: object) =>
      clock.drive(recoverCluster(environment, { folder: must(folder), directory, ...options }));
    assert.deepEqual((await recover({ folders: [other] })).warnings, []);
    const node = await clock.drive(Node.open(environment, { dataDirectory: directory }));
    assert.ok(await clock.drive(auditValues(node)));
    assert.equal(node.values.status.liveBytes, count * valueBytes);
    files.makeDirectorySync("/alone");
    assert.match((await recover({ directory: "/alone" })).warnings.join(), /intact copy: 1;/);
  });
});
