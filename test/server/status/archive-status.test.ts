/** What the status and the metrics of a standalone node show of its archive. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { stateName } from "../../../src/node/archive/archive-state.ts";
import { healthError, readinessError } from "../../../src/node/readiness.ts";
import { registryOf } from "../../../src/server/metrics/metrics-registry.ts";
import { databaseMetrics } from "../../../src/server/metrics/node-metrics.ts";
import { archiveWarning } from "../../../src/server/status/archive-status.ts";
import { localStatus } from "../../../src/server/status/local-status.ts";
import { dataDirectory } from "../../cluster/machines.ts";
import {
  ArchivedMembers,
  type MemberOptions,
  outage,
  reportOf,
} from "../../node/archive/archived-members.ts";
import { serverContext } from "../ports.ts";

async function archivedNode(options: MemberOptions = {}) {
  const world = new ArchivedMembers();
  const a = await world.start(world.machine("a"), options);
  const status = () => localStatus(serverContext(a.node, a.clock));
  const metrics = async (): Promise<Record<string, number>> => {
    const text = await registryOf(databaseMetrics(a.node, undefined), false).metrics();
    const samples = [...text.matchAll(/^truba_archive_(\w+) (.*)$/gm)];
    return Object.fromEntries(samples.map(([, name = "", value]) => [name, Number(value)]));
  };
  return { world, a, status, metrics };
}

suite("the archive in the status", () => {
  test("short failures are shown, but cause no warning", async () => {
    const { world, a, status, metrics } = await archivedNode();
    for (let round = 0; round < 3; round++) {
      world.fateOf = outage;
      await a.set("key", "value");
      await world.pass(limits.archiveProblemMaxMs / 2);
      assert.match(must(status().archive?.problem), /failed/);
      assert.equal(status().archiveWarning, undefined);
      assert.equal((await metrics())["failing"], 0);
      world.fateOf = () => ({});
      await world.pass(5_000);
      assert.equal(status().archive?.lagMs, 0);
    }
  });

  test("an outage is the cause of the lag and of a long log, and the node stays ready", async () => {
    const { world, a, status, metrics } = await archivedNode();
    world.fateOf = outage;
    while (a.node.wal.activeSegment < 13) await a.set("key", "x".repeat(8_000));
    await world.pass(125_000);
    const { lagMs, baseAtMs, heldBytes } = must(status().archive);
    assert.ok(lagMs >= 125_000 && heldBytes > 8 * a.node.wal.segmentBytes);
    assert.match(
      must(status().archiveWarning),
      /^the writes of the last 2m are not archived: .* failed; see/,
    );
    assert.match(must(status().logWarning), /13 segments .* the archive lacks .* failed$/);
    assert.equal(a.node.logWatch.pin?.group, "archive");
    assert.deepEqual(await metrics(), {
      lag_seconds: lagMs / 1_000,
      lag_limit_seconds: 61,
      base_timestamp_seconds: must(baseAtMs) / 1_000,
      held_bytes: heldBytes,
      damaged_values: 0,
      failing: 1,
    });
    assert.equal(readinessError(a.node) ?? healthError(a.node), undefined);
    world.fateOf = () => ({});
    await world.pass(5_000);
    assert.equal(status().archiveWarning ?? status().logWarning, undefined);
  });

  test("a lag without an error causes a warning", async () => {
    const { world, a, status } = await archivedNode();
    world.fateOf = () => ({ answerMs: 100_000 });
    await a.set("key", "value");
    await world.pass(65_000);
    assert.match(must(status().archiveWarning), /1m are not archived: the uploads are too slow/);
  });

  test("a lasting problem causes a warning before the lag does", async () => {
    const { world, a, status } = await archivedNode({
      settings: { everyMs: 3_600_000, restore: true },
    });
    world.fateOf = outage;
    await a.set("key", "value");
    await world.pass(limits.archiveAliveEveryMs + limits.archiveProblemMaxMs + 2_000);
    assert.match(must(status().archiveWarning), /^the archive has a problem: .* failed/);
  });

  test("a missing option causes a warning at once, and an ended archive shows nothing", async () => {
    const { a, status, metrics } = await archivedNode();
    await a.stop();
    await a.start({ partitions: 1 });
    assert.match(
      must(status().archiveWarning),
      /^writes are not archived: .* or delete \S+archive.state/,
    );
    assert.equal((await metrics())["failing"], 1);
    await a.stop();
    a.files.unlinkSync(`${dataDirectory}/${stateName}`);
    await a.start({ partitions: 1 });
    assert.doesNotMatch(Object.keys(status()).join(), /archive/);
    assert.deepEqual(await metrics(), {});
  });

  test("a base that lacks values is reported with the command that names them", async () => {
    const { a } = await archivedNode();
    const warning = archiveWarning({ ...reportOf(a), url: "/mnt/my archive", damagedValues: 2 });
    assert.match(must(warning), /lacks: 2; "truba backup verify '\/mnt\/my archive'" names/);
  });
});
