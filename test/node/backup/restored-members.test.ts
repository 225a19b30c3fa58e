/** A restore onto several nodes, each of which gets its share. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import type { RestoreOptions } from "../../../src/node/backup/restore.ts";
import { checkMembers } from "../../../src/node/backup/restored-members.ts";
import { Machines } from "../../cluster/machines.ts";
import { add } from "../../documents/documents-world.ts";
import { bytesOf, restored } from "./backup-world.ts";
import {
  assertAll,
  firstBackup,
  holdersOf,
  membersOf,
  restoreOn,
  restoredCluster,
  restoredOptions,
  setAll,
} from "./spread-world.ts";

suite("a restore onto members", () => {
  for (const [hosts, partitions] of [
    ["abcd", 6],
    ["abcde", 12],
    ["abcdefg", 6],
  ] as const) {
    test(`a restore writes each of ${partitions} partitions to exactly one of ${hosts.length} nodes`, async () => {
      const chunks = [await firstBackup()];
      const world = new Machines();
      const shares: number[][] = [];
      const clusters = new Set<string>();
      for (const [at, host] of hosts.split("").entries()) {
        const machine = world.machine(host);
        // Each node gets the member list in a different order.
        const members = membersOf(hosts.slice(at) + hosts.slice(0, at), host);
        const { identity, kept } = await restoreOn(world, machine, { chunks, partitions, members });
        clusters.add(must(identity.restoreId));
        const files = machine.files
          .paths()
          .flatMap((path) => /partitions\/(\d+)\/./.exec(path)?.[1] ?? []);
        shares.push([...new Set(files)].map(Number));
        assert.equal(kept, must(shares[at]).length);
        assert.ok(Math.abs(kept - partitions / hosts.length) < 1);
      }
      assert.equal(clusters.size, 1);
      assert.deepEqual(
        shares.flat().toSorted((a, b) => a - b),
        Array.from({ length: partitions }, (_, id) => id),
      );
    });
  }

  test("a cluster restored onto members serves all data at every node and rebuilds its replicas", async () => {
    const backup = await firstBackup({ replicationFactor: 3 });
    await using world = await restoredCluster(backup, "abcd", { partitions: 12 });
    for (let id = 0; id < 12; id++) assert.equal(holdersOf(world, id).length, 3);
    for (const machine of world.all) {
      // The balance is approximate, because the nodes started seconds apart.
      const held = machine.node.replicas.length;
      assert.ok(Math.abs(held - 9) <= 1, `${machine.address.host} has ${held} replicas`);
      await assertAll(machine, "old");
      const { documents } = machine.node;
      const isFirst = machine === world.all[0];
      assert.equal(documents.stored.length, isFirst ? 2 : 0, "there are no document links here");
    }
    const [a, b] = [must(world.all[0]), must(world.all[1])];
    await world.time.drive(a.node.documents.patch("other", add("/d", 4)));
    assert.equal((await world.time.drive(a.node.documents.read("other"))).text, '{"c":3,"d":4}');
    await setAll(b, "new");
    a.kill();
    await world.pass(3_000);
    await assertAll(b, "new");
  });

  test("a restore onto members keeps the backup's feature level", async () => {
    const world = new Machines();
    const levels: unknown[] = [];
    for (const maxLevel of [5, 6]) {
      const options = { chunks: [await firstBackup({ maxLevel })], members: membersOf("ab", "a") };
      const { identity } = await restoreOn(world, world.machine("a"), options);
      levels.push(identity.membership?.roster.level);
    }
    assert.deepEqual(levels, [5, 6]);
  });

  test("restores with any different input get different restore ids", async () => {
    const chunks = [await firstBackup()];
    const members = membersOf("ab", "a");
    const moved = members.list.map(({ name }) => ({ name, address: { host: name, port: 2 } }));
    const variants: Partial<RestoreOptions>[] = [
      {},
      { chunks: [await firstBackup({ clusterName: "Other" })] },
      { members: membersOf("abc", "a") },
      { members: membersOf("ab", "a", "newer") },
      { members: { ...members, list: moved } },
      { partitions: 12 },
      { bump: 5 },
      { withoutDocuments: true },
    ];
    const world = new Machines();
    const ids = new Set<string>();
    for (const variant of variants) {
      const options = { chunks, members, ...variant };
      ids.add(must((await restoreOn(world, world.machine("a"), options)).identity.restoreId));
    }
    assert.equal(ids.size, variants.length);
  });

  test("nodes restored from different backups of one cluster form no cluster", async () => {
    await using old = await restored(await firstBackup());
    await using world = new Machines();
    for (const host of "ab") {
      await old.call("record.set", { key: "key", value: Buffer.from(host) });
      const chunks = [await bytesOf(old.node.backups.stream())];
      await restoreOn(world, world.machine(host), { chunks, members: membersOf("ab", host) });
    }
    for (const machine of world.all) void machine.launch(restoredOptions);
    await world.pass(5_000);
    assert.ok(world.all.every(({ isUp }) => !isUp));
  });

  test("rejects a member list that cannot form a cluster", () => {
    const { list, ...rest } = membersOf("ab", "a");
    const third = (name: string, host: string) => [...list, { name, address: { host, port: 1 } }];
    for (const [members, message] of [
      [membersOf("a", "a"), /members must have 2 to \d+ entries, but has 1/],
      [membersOf("ab", "c"), /name is "c"; it must be one of the members: a, b/],
      [{ ...rest, list: third("b", "c") }, /members lists "b" twice/],
      [{ ...rest, list: third("c", "b") }, /members lists "b:1" twice/],
      [{ ...rest, list: third("c", "0.0.0.0") }, /0\.0\.0\.0:1, which other nodes cannot reach/],
    ] as const)
      assert.throws(() => checkMembers(members), { code: "BADVALUE", message });
  });
});
