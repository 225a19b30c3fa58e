/** Nodes on the simulated database: a few seeds, and cases that need exact timing or long waits. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { HostLives } from "../../simulator/cluster/host-lives.ts";
import { Trace } from "../../simulator/cluster/trace.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { DatabaseCluster } from "../../simulator/database/database-cluster.ts";
import { DatabaseConnection } from "../../simulator/database/database-connection.ts";
import { runDatabaseSeed, untilRecovered } from "../../simulator/database/database-run.ts";
import { requireValues } from "../../simulator/values/value-audit.ts";
import { must } from "../../src/base/assert.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { kindDefaults } from "../../src/machines/sessions/kinds.ts";
import { restarted } from "../../src/partition/own-operations.ts";
import type { RequestOf, Verb } from "../../src/protocol/verbs/requests.ts";
import { codeOf } from "../node/requests/requests-world.ts";
import { byRound } from "../support/round.ts";
import { playUntil } from "../support/seed-search.ts";

const kind = { ...kindDefaults, name: "job", number: 2, silenceMs: 3_600_000 };
const newSession = { kind: kind.name, data: Buffer.from("data") };

/**
 * Nodes that serve one partition, without faults and without notifications. A standby that is not
 * synchronous receives nothing.
 */
async function calm({ hosts = 2, isSynchronous = true, deadAfterMs = 1_000 } = {}) {
  const time = new SimulatedClock();
  const random = new SeededRandom(1);
  const weather = { latencyMs: 1, failures: 0, newsMs: 0, isSynchronous: true };
  const swarm = {
    hosts,
    partitions: 1,
    faults: [],
    deadAfterMs,
    weather,
    limits: {},
    kinds: [kind],
    wallOffsetMaxMs: 0,
    safetyMs: 0,
  };
  const cluster = new DatabaseCluster({
    time,
    random,
    swarm,
    trace: new Trace(() => 0, undefined),
  });
  cluster.start();
  // Set after the start, which would let the standby catch up at random times.
  cluster.weather.isSynchronous = isSynchronous;
  await cluster.pass(3_500);
  const copy = (host: number) => must(cluster.nodeOn(host)?.partitions[0]);
  return {
    cluster,
    copy,
    call: <V extends Verb>(host: number, verb: V, request: RequestOf<V>) => {
      const { requests } = must(cluster.nodeOn(host));
      return requests.call(verb, request, { owner: requests.openOwner() });
    },
    write: (host: number) => copy(host).propose(restarted(1, 1)),
    cut: (host: number, isCut: boolean) =>
      (must(cluster.machines[host]?.process).connection.isCut = isCut),
  };
}

suite("nodes on a simulated database", () => {
  test("seeded runs on the database pass all checks under faults, and are reproducible", async () => {
    const totals = { deaths: 1, snapshots: 1, losses: 1, writes: 1, pushes: 1 };
    const [first] = await playUntil(totals, byRound({ short: 2, long: 7 }), async (seed) => {
      const report = await runDatabaseSeed(seed);
      assert.equal(report.violation?.text, undefined);
      return report;
    });
    assert.equal((await runDatabaseSeed(1)).hash, first?.hash);
  });

  test("P4: a starting node does not release another's work because of an outdated list", async (t) => {
    const { cluster, copy, call } = await calm({ deadAfterMs: 60_000 });
    await cluster.time.drive(call(0, "session.new", newSession));
    const holder = must(cluster.nodeOn(0)).identity.nodeId;
    // Its first list is from before the holder's start, and the next read fails.
    let reads = 0;
    t.mock.method(DatabaseConnection.prototype, "beat", async (node: number, facts: string) => {
      const rows = cluster.database.beat(node, facts);
      if (node === holder || ++reads > 2) return rows;
      if (reads === 2) throw new Error("the connection was reset");
      return rows.filter((row) => row.node !== holder);
    });
    const host = must(cluster.machines[1]);
    host.die("kill");
    host.start();
    await cluster.pass(3_000);
    assert.ok(copy(1).serves);
    assert.equal(copy(1).stack.sessions.totals.active, 1);
  });

  test("no client gets NOKIND after a database failover has lost the session kinds", async () => {
    const { cluster, call } = await calm({ hosts: 1, isSynchronous: false });
    cluster.database.failOver();
    assert.deepEqual(cluster.database.ends, [0]);
    // Requests arrive before the node notices, while it reloads, and while it rewrites its kinds.
    const answers: Promise<string>[] = [];
    for (let at = 0; at < 400; at++) {
      answers.push(codeOf(call(0, "session.new", newSession)));
      await cluster.time.advanceSettled(0.25);
    }
    await cluster.pass(1_000);
    const codes = new Set(await cluster.time.drive(Promise.all(answers)));
    assert.ok(codes.has("LOADING") && !codes.has("NOKIND"), [...codes].join());
    await cluster.time.drive(call(0, "session.new", newSession));
  });

  test("the final checks wait for a node that has not yet noticed a database restore", async () => {
    const { cluster, copy, call } = await calm({ isSynchronous: false });
    const restore = cluster.database.dump();
    await cluster.time.drive(call(0, "queue.create", { queue: "lost" }));
    await cluster.pass(100);
    // Delays the database's responses, without counting as a fault.
    const { clock } = must(cluster.machines[0]?.process);
    clock.pause();
    restore();
    await cluster.pass(300);
    // The new log reaches the node's position, so only the mark shows that they differ.
    while (copy(1).position < copy(0).position)
      await cluster.time.drive(call(1, "session.new", newSession));
    assert.equal(copy(0).stack.queues.has("lost"), true);
    cluster.time.after(500, () => clock.resume());
    await untilRecovered(cluster);
    assert.equal(copy(0).stack.queues.has("lost"), false);
  });

  test("the final checks wait for the end of a cut that its node has not yet noticed", async () => {
    const { cluster, call } = await calm({ hosts: 1 });
    const host = must(cluster.machines[0]);
    must(host.node).values.resizeCache(0);
    await cluster.time.drive(call(0, "record.set", { key: "large", value: Buffer.alloc(10_000) }));
    cluster.strike("pause", host, 200);
    cluster.strike("cut", host, 6_000);
    cluster.heal();
    await untilRecovered(cluster);
    await requireValues({ nodes: () => [must(host.node)], pass: (ms) => cluster.pass(ms) });
    assert.equal(host.process?.connection.isCut, false);
  });

  test("the checks allow a node that is cut off from the database to lose its sessions", async () => {
    const { cluster, copy, call, cut } = await calm({ deadAfterMs: 3_000 });
    const lives = new HostLives(cluster, () => cluster.time.monotonicMs());
    const mayLoseWork = () =>
      cluster.hosts.filter((host) => lives.endOf(lives.of(host)) < Infinity);
    const activeCount = () => copy(1).stack.sessions.totals.active;
    await cluster.time.drive(call(0, "session.new", newSession));
    await cluster.pass(100);
    assert.deepEqual([activeCount(), mayLoseWork()], [1, []]);
    cut(0, true);
    for (let ms = 0; ms < 30_000 && activeCount() > 0; ms += 50) await cluster.pass(50);
    assert.deepEqual([activeCount(), mayLoseWork(), cluster.counts.deaths], [0, [0], 0]);
  });

  test("without notifications, another node sees a new entry after one poll", async () => {
    const { cluster, copy, write } = await calm();
    const { number } = copy(1);
    write(0);
    await cluster.pass(100);
    assert.equal(copy(1).number, number + 1);
  });

  test("a long database outage stops no node, and no node is declared dead afterwards", async () => {
    const { cluster, copy, write, cut } = await calm();
    const { number } = copy(0);
    for (const host of [0, 1]) cut(host, true);
    write(0);
    await cluster.pass(120_000);
    assert.equal(copy(0).admission.admit()?.code, "NOQUORUM");
    cut(0, false);
    await cluster.pass(1_000);
    cut(1, false);
    await cluster.pass(5_000);
    assert.deepEqual([cluster.counts.deaths, copy(1).number], [0, number + 1]);
  });

  test("log time keeps advancing when the database's clock is set back", async () => {
    const { cluster, copy, write } = await calm();
    const startMs = cluster.database.wallMs;
    cluster.database.offsetMs = -3_600_000;
    await cluster.pass(16_000);
    write(0);
    await cluster.pass(100);
    assert.ok(Math.abs(copy(1).timestamp - startMs - 15_000) < 100);
  });
});
