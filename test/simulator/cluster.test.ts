/** The cluster simulator: its parts, and runs that repeat exactly from their seed. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { type Message, messageTypes } from "../../src/raft/vocabulary.ts";
import { Cluster } from "../../simulator/cluster/cluster.ts";
import { HostClock } from "../../simulator/cluster/host-clock.ts";
import { Paths, type Weather, fairWeather } from "../../simulator/cluster/network/paths.ts";
import { runSeed } from "../../simulator/cluster/run.ts";
import { drawSwarm } from "../../simulator/cluster/swarm.ts";
import { Trace } from "../../simulator/cluster/trace.ts";
import { UnreliableSender } from "../../simulator/cluster/network/unreliable-sender.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { messageOf } from "../raft/cores.ts";
import { playUntil } from "../support/seed-search.ts";
import { faultsFor } from "./run-length.ts";

/** A sender from host 0 to host 1, with the indexes of the messages that it has delivered. */
function newSender(weather: Partial<Weather> = {}) {
  const clock = new SimulatedClock();
  const paths = new Paths(clock, { hosts: 2, weather: { ...fairWeather, ...weather } });
  const passed: number[] = [];
  const sender = new UnreliableSender(
    { send: (_, messages) => passed.push(...messages.map(({ index }) => index)), flush: () => {} },
    { clock, random: new SeededRandom(1), paths, isBlocked: () => paths.isBlocked(0, 1) },
  );
  const send = (count: number, type: Message["type"] = messageTypes.append): void => {
    for (let index = 0; index < count; index++)
      sender.send(0, [messageOf({ type, from: 1, to: 2, term: 1, index })]);
  };
  return { clock, paths, passed, send };
}

suite("simulated faults of Raft messages", () => {
  test("without faults, every message is delivered immediately, once and in order", () => {
    const { clock, passed, send } = newSender();
    const all = Array.from({ length: 50 }, (_, index) => index);
    send(50);
    assert.deepEqual(passed, all);
    clock.advance(10_000);
    assert.deepEqual(passed, all);
  });

  test("messages are dropped and duplicated at about the configured rates", () => {
    const { clock, passed, send } = newSender({ loss: 0.3, duplication: 0.5 });
    send(10_000);
    clock.advance(10_000);
    const different = new Set(passed).size;
    assert.ok(different > 6_700 && different < 7_300, `${different} of 10000 arrived`);
    const doubled = passed.length - different;
    assert.ok(doubled > different * 0.45 && doubled < different * 0.55, `${doubled} arrived twice`);
  });

  test("messages are reordered only if reordering is enabled", () => {
    for (const reorders of [false, true]) {
      const { clock, passed, send } = newSender({ delayMeanMs: 10, reorders });
      send(100);
      clock.advance(1_000);
      const sorted = passed.toSorted((a, b) => a - b);
      assert.equal(sorted.length, 100);
      if (reorders) assert.notDeepEqual(passed, sorted);
      else assert.deepEqual(passed, sorted);
    }
  });

  test("a blocked path drops all messages except snapshots until it is healed", () => {
    const { paths, passed, send } = newSender();
    paths.block(0, 1);
    send(3);
    assert.equal(passed.length, 0);
    send(1, messageTypes.snapshot);
    paths.heal();
    send(2);
    assert.deepEqual(passed, [0, 0, 1]);
  });

  test("a clogged path holds messages in one direction for the given time", () => {
    const { clock, paths } = newSender();
    paths.clog(0, 1, 500);
    clock.advance(499);
    assert.deepEqual([paths.isHeld(0, 1), paths.isHeld(1, 0)], [true, false]);
    clock.advance(1);
    assert.equal(paths.isHeld(0, 1), false);
  });
});

/** Creates a process clock, the global clock, and a counter of the tasks that ran. */
function newClock() {
  const time = new SimulatedClock();
  let tasks = 0;
  const clock = new HostClock(time, { wallOffsetMs: 0, onTask: () => tasks++ });
  return { time, clock, tasks: () => tasks };
}

/** Three hosts with one partition, and no random faults. */
function calmCluster(): Cluster {
  const time = new SimulatedClock();
  const random = new SeededRandom(1);
  const trace = new Trace(() => time.monotonicMs());
  const shape = { hosts: 3, partitions: 1, replicationFactor: 3, segmentBytes: 262_144 };
  const calm = { faultEveryMs: {}, changeEveryMs: 0, weather: fairWeather, turnMs: 0, diskMs: 0 };
  const swarm = { ...drawSwarm(random, random), ...shape, ...calm };
  return new Cluster({ time, random, trace, swarm });
}

/** The first host of a cluster, with a freshly started process. */
function startedHost() {
  const { time, machines } = calmCluster();
  const host = must(machines[0]);
  host.start();
  return { time, host };
}

suite("simulated hosts", () => {
  test("input for a paused process waits until it resumes, and is lost if it is killed", () => {
    const { time, host } = startedHost();
    const arrived: string[] = [];
    host.clock?.pause();
    host.arrive(() => arrived.push("during a pause"));
    time.advance(10);
    assert.equal(arrived.length, 0);
    host.clock?.resume();
    time.advance(10);
    assert.equal(arrived.join(), "during a pause");
    host.clock?.pause();
    host.arrive(() => arrived.push("before its death"));
    host.die("kill");
    host.arrive(() => arrived.push("after its death"));
    time.advance(0);
    assert.equal(arrived.join(), "during a pause,after its death");
  });

  test("a power loss also affects the unsynced files of a process that was killed earlier", () => {
    const { host } = startedHost();
    for (let file = 0; file < 32; file++) host.files.openSync(`/srv/${file}`, "create").closeSync();
    host.die("kill");
    assert(host.files.unsyncedNames().length >= 32);
    host.die("power loss");
    assert.equal(host.files.unsyncedNames().length, 0);
  });
});

suite("a simulated host's clock", () => {
  test("a blocking call delays only its own process", () => {
    const { time, clock } = newClock();
    const told: string[] = [];
    clock.after(10, () => told.push(`own ${time.monotonicMs()}`));
    time.after(10, () => told.push(`other ${time.monotonicMs()}`));
    clock.soon(() => {
      clock.elapse(25);
      clock.after(5, () => told.push(`planned in it ${time.monotonicMs()}`));
      told.push(`rest of the task at ${clock.monotonicMs()}, lag ${clock.lagMs}`);
    });
    time.advance(100);
    assert.deepEqual(told, [
      "rest of the task at 25, lag 25",
      "other 10",
      "own 25",
      "planned in it 30",
    ]);
  });

  test("tasks that come due during a pause or a blocking call run afterwards, once and in order", () => {
    const { time, clock, tasks } = newClock();
    const order: number[] = [];
    for (let number = 0; number < 5; number++) clock.after(number, () => order.push(number));
    clock.elapse(3);
    time.advance(1);
    clock.pause();
    time.advance(50);
    assert.deepEqual(order, []);
    clock.resume();
    time.advance(50);
    assert.deepEqual(order, [0, 1, 2, 3, 4]);
    assert.equal(tasks(), 5);
  });

  test("a delayed task does not run after it is cancelled or its process is killed", () => {
    const { time, clock } = newClock();
    let ran = 0;
    const timer = clock.after(5, () => ran++);
    clock.after(0, () => clock.elapse(10));
    time.advance(7);
    timer.cancel();
    time.advance(20);
    assert.equal(ran, 0);
    clock.after(5, () => ran++);
    clock.kill();
    time.advance(20);
    assert.equal(ran, 0);
  });
});

suite("simulated cluster runs", () => {
  test("a seed reproduces its trace byte for byte, and the same hash without trace text", async () => {
    for (const seed of process.env["TRUBA_TEST_WHOLE"] === "1" ? [11, 12, 13] : [11]) {
      const adjust = faultsFor(2_000);
      const texts: string[] = [];
      const hashes: string[] = [];
      for (let run = 0; run < 2; run++) {
        const lines: string[] = [];
        const report = await runSeed(seed, { adjust, onLine: ({ text }) => lines.push(text) });
        texts.push(lines.join("\n"));
        hashes.push(report.hash);
      }
      hashes.push((await runSeed(seed, { adjust })).hash);
      assert.ok((texts[0] ?? "").length > 1_000, `seed ${seed} has a trace`);
      assert.ok(texts[0] === texts[1], `the text of seed ${seed} differs between runs`);
      assert.equal(new Set(hashes).size, 1, `seed ${seed}: ${hashes.join(", ")}`);
    }
  });

  test("a host that is damaged just before the faults end restarts before the drills", async () => {
    const cluster = calmCluster();
    const host = must(cluster.machines[2]);
    cluster.start();
    // Damage is refused until the other two hosts are intact voters.
    while (!cluster.nemesis.rot(host)) {
      assert.ok(cluster.time.monotonicMs() < 120_000, "the host cannot be damaged");
      await cluster.pass(100);
    }
    cluster.heal();
    await cluster.pass(5_000);
    const { state, doubtful } = host;
    assert.deepEqual({ state, doubtful }, { state: "up", doubtful: false });
  });

  test("the trace detects a livelock when messages repeat without time advancing", () => {
    const clock = new SimulatedClock();
    const trace = new Trace(() => clock.monotonicMs());
    const again = (times: number): void => {
      for (let i = 0; i < times; i++) trace.mix("message", 0, 1, 0, 0);
    };
    again(250_000);
    clock.advance(1_000);
    again(250_000);
    assert.throws(() => again(250_000), /livelock/);
  });

  test("the seeds cover every fault and every cluster size", () => {
    const faults = new Set<string>();
    const hosts = new Set<number>();
    for (let seed = 0; seed < 300; seed++) {
      const swarm = drawSwarm(new SeededRandom(seed), new SeededRandom(seed));
      for (const name of Object.keys(swarm.faultEveryMs)) faults.add(name);
      hosts.add(swarm.hosts);
      assert.ok(swarm.replicationFactor <= swarm.hosts, `seed ${seed}`);
    }
    assert.equal(faults.size, 19);
    assert.deepEqual(
      [...hosts].toSorted((a, b) => a - b),
      [1, 2, 3, 4, 5, 6, 7],
    );
  });

  test("P1, P2, P3, P5: all checks pass on a few seeds with crashes, elections and snapshots", async () => {
    const totals = { deaths: 1, elections: 1, snapshots: 1, configurations: 1, writes: 1 };
    // The `simulate` step of `npm test` runs more seeds.
    const hashes = new Set<string>();
    await playUntil(totals, 2, async (seed) => {
      const report = await runSeed(seed);
      assert.equal(hashes.add(report.hash).size, seed, "different seeds give different runs");
      assert.equal(
        report.violation?.text,
        undefined,
        `npm run simulate -- --seed ${seed} --seeds 1`,
      );
      return report;
    });
  });
});
