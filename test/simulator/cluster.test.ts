/** The cluster simulator: its parts, and runs that repeat exactly from their seed. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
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
import { faultsFor } from "./run-length.ts";
import { longRoundOnly } from "../round.ts";

/** A sender from host 0 to host 1, and the indexes of the messages that it has passed on. */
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

suite("the faults of Raft's messages", () => {
  test("in fair weather every message passes at once, once and in order", () => {
    const { clock, passed, send } = newSender();
    const all = Array.from({ length: 50 }, (_, index) => index);
    send(50);
    assert.deepEqual(passed, all);
    clock.advance(10_000);
    assert.deepEqual(passed, all);
  });

  test("about as many are dropped and duplicated as the weather says", () => {
    const { clock, passed, send } = newSender({ loss: 0.3, duplication: 0.5 });
    send(10_000);
    clock.advance(10_000);
    const different = new Set(passed).size;
    assert.ok(different > 6_700 && different < 7_300, `${different} of 10000 arrived`);
    const doubled = passed.length - different;
    assert.ok(doubled > different * 0.45 && doubled < different * 0.55, `${doubled} came twice`);
  });

  test("a message overtakes another only if the weather reorders", () => {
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

  test("a blocked path drops all but snapshot messages, until it is healed", () => {
    const { paths, passed, send } = newSender();
    paths.block(0, 1);
    send(3);
    assert.equal(passed.length, 0);
    send(1, messageTypes.snapshot);
    paths.heal();
    send(2);
    assert.deepEqual(passed, [0, 0, 1]);
  });

  test("a clogged path is held in one direction, until its time is over", () => {
    const { clock, paths } = newSender();
    paths.clog(0, 1, 500);
    clock.advance(499);
    assert.deepEqual([paths.isHeld(0, 1), paths.isHeld(1, 0)], [true, false]);
    clock.advance(1);
    assert.equal(paths.isHeld(0, 1), false);
  });
});

/** A clock of a process, the time of the world, and how many tasks ran. */
function newClock() {
  const time = new SimulatedClock();
  let tasks = 0;
  const clock = new HostClock(time, { wallOffsetMs: 0, onTask: () => tasks++ });
  return { time, clock, tasks: () => tasks };
}

/** The first host of a cluster, with a process that has just started. */
function startedHost() {
  const time = new SimulatedClock();
  const random = new SeededRandom(1);
  const trace = new Trace(() => time.monotonicMs());
  const swarm = drawSwarm(random, random);
  const [host] = new Cluster({ time, random, trace, swarm }).machines;
  assert(host !== undefined);
  host.start();
  return { time, host };
}

suite("a host", () => {
  test("what comes to a paused process waits until it goes on, and is lost with it", () => {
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
    host.arrive(() => arrived.push("where nobody runs"));
    time.advance(0);
    assert.equal(arrived.join(), "during a pause,where nobody runs");
  });

  test("a power loss takes what a process left unsynced that was killed before", () => {
    const { host } = startedHost();
    for (let file = 0; file < 32; file++) host.files.openSync(`/srv/${file}`, "create").closeSync();
    host.die("kill");
    assert(host.files.unsyncedNames().length >= 32);
    host.die("power loss");
    assert.equal(host.files.unsyncedNames().length, 0);
  });
});

suite("the clock of a host", () => {
  test("a call that blocks makes this process late, and nobody else", () => {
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

  test("what comes due during a pause or a blocking call runs afterwards, once, in order", () => {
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

  test("a task that was cancelled while it waited does not run, nor any after the process was killed", () => {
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

suite("the runs of a cluster", () => {
  test("one seed gives the same trace twice, byte for byte, and the same hash without text", async () => {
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
      assert.ok(texts[0] === texts[1], `the text of seed ${seed} is another the second time`);
      assert.equal(new Set(hashes).size, 1, `seed ${seed}: ${hashes.join(", ")}`);
    }
  });

  test("what asks itself again and again is found, and the run ends", () => {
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

  test("the seeds draw every fault and every size of a cluster", () => {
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

  test(
    "P1, P2, P3, P5: some seeds, all faults, everything checked",
    { skip: longRoundOnly },
    async () => {
      const happened = { deaths: 0, elections: 0, snapshots: 0, configurations: 0, writes: 0 };
      // The step `simulate` of `npm test` plays these seeds and many more.
      const hashes = new Set<string>();
      const isEnough = () => hashes.size > 1 && !Object.values(happened).includes(0);
      for (let seed = 1; seed <= 10 && !isEnough(); seed++) {
        const report = await runSeed(seed);
        assert.equal(hashes.add(report.hash).size, seed, "different seeds give different runs");
        assert.equal(
          report.violation?.text,
          undefined,
          `npm run simulate -- --seed ${seed} --seeds 1`,
        );
        for (const name of Object.keys(happened) as (keyof typeof happened)[])
          happened[name] += report[name];
      }
      for (const [name, count] of Object.entries(happened)) assert.ok(count > 0, `no ${name}`);
    },
  );
});
