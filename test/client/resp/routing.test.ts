/** Routing in a spread cluster (docs/operations/cluster.md#how-the-library-routes-requests). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { queue } from "../../../src/client/definitions.ts";
import type { Truba } from "../../../src/client/truba.ts";
import { clientPort, tokenOf } from "../../server/ports.ts";
import { nameOn, partitions, SpreadWorld } from "../spread-world.ts";

/** Sends heartbeats only when the test asks for one, so that the placement table can be stale. */
const manualHeartbeats = { patience: { connectMs: 5_000, beatMs: 600_000, silentBeats: 1 } };
const kinds = [
  {
    name: "order",
    number: 1,
    delayMs: 0,
    spreadMs: 0,
    maxRepeats: 0,
    maxBytes: 999,
    silenceMs: 60_000,
  },
];

/** Creates a queue on each partition, with one-minute leases. */
async function createQueues(db: Truba) {
  const names = partitions.map((partition) => nameOn(partition));
  for (const name of names) await db.queue(queue(name, { lease: "1m" })).create();
  return names.map((name) => db.queue(name));
}

async function payloadsOf(db: Truba, name: string): Promise<string[]> {
  return (await db.queue(name).popMany(1_000)).map((task) => task.text());
}

suite("requests in a spread cluster", () => {
  test("requests with a key go to the partition's leader, and others to the first node", () =>
    SpreadWorld.run(
      "abcd",
      async (world) => {
        const { db, refresh } = await world.connect("a");
        assert.equal(world.connections, "a", "a node is dialed when it is needed");
        const queues = await createQueues(db);
        assert.equal(world.whoGot("QUEUE.CREATE"), "abcd");
        for (const partition of partitions) {
          const [key, jobs] = [nameOn(partition, "k"), must(queues[partition])];
          await db.records().set(key, "v");
          assert.equal((await db.records().get(key))?.text(), "v");
          const waiting = jobs.pop({ wait: "5s" });
          await world.pass(50);
          await db.atomic((group) => void group.queue(jobs.name).push("x"));
          await must(await waiting).ack();
          for (const command of [
            "RECORD.SET",
            "RECORD.GET",
            "EXEC",
            "QUEUE.POP",
            "QUEUE.SUBSCRIBE",
            "QUEUE.ACK",
          ])
            assert.equal(world.whoGot(command), world.leaderOf(partition), command);
          await (await db.sessions("order").new("x", { tag: key })).delete();
          assert.equal(world.whoGot("SESSION.NEW") + world.whoGot("SESSION.DELETE"), "aa");
        }
        for (const key of [
          "größe",
          "x{ü}",
          "0D5D3807-5FBF-4228-A657-5A091C4E497F",
          "日本",
          "a{}b",
        ]) {
          await db.records().set(key, "v");
          assert.equal(world.whoGot("RECORD.SET"), (await db.where(key)).nodes[0]?.name, key);
        }
        await db.queues();
        await db.document("default").put({ a: 1 });
        assert.equal(world.whoGot("QUEUE.LIST") + world.whoGot("DOC.PUT"), "aa");
        await refresh();
        assert.equal(world.whoGot("TRUBA.PLACEMENT"), "a", "the table is fetched once");
        assert.equal(world.connections, "abcd");
        await db.close();
        assert.equal(world.whoGot("QUIT"), "abcd");
        assert.equal(world.connections, "");
      },
      { kinds },
    ));

  test("a stale placement table changes no result, and the next heartbeat refreshes it", () =>
    SpreadWorld.run("abc", async (world) => {
      const { db, refresh } = await world.connect("b", manualHeartbeats);
      const keys = partitions.map((partition) => nameOn(partition));
      for (const key of keys) await db.records().set(key, "old");
      assert.equal(world.whoGot("RECORD.SET"), "aaaa");
      await world.grow("d");
      for (const key of keys) {
        assert.equal((await db.records().get(key))?.text(), "old");
        await db.records().set(key, "new");
      }
      assert.equal(world.whoGot("RECORD.SET") + world.whoGot("RECORD.GET"), "aaaaaaaa");
      await refresh();
      for (const key of keys) assert.equal((await db.records().get(key))?.text(), "new");
      assert.equal(world.whoGot("RECORD.GET"), "abcd");
    }));

  test("requests keep their order across a leader change, even after an aborted one", () =>
    SpreadWorld.run("abc", async (world) => {
      const { db, refresh } = await world.connect("b", manualHeartbeats);
      const queues = await createQueues(db);
      await world.grow("d");
      const partition = world.ledElsewhere("a", "b");
      const jobs = must(queues[partition]);
      world.network.partitionOneWay("client", "a");
      const stop = new AbortController();
      const first = jobs.push("1", { signal: stop.signal });
      await refresh();
      stop.abort();
      await assert.rejects(first, { name: "AbortError" });
      // The key keeps them from sharing a request.
      const later = [jobs.push("2"), jobs.push("3", { key: "3" })];
      await db.records().set(nameOn(world.ledElsewhere("a", world.leaderOf(partition))), "v");
      await world.pass(1_000);
      assert.equal(world.whoGot("QUEUE.PUSH"), "", "only this partition waits");
      world.network.healAll();
      await Promise.all(later);
      assert.equal(world.whoGot("QUEUE.PUSH"), `a${world.leaderOf(partition).repeat(2)}`);
      assert.deepEqual(await payloadsOf(db, jobs.name), ["1", "2", "3"]);
    }));

  test("lists and session calls are ordered with writes to the same partitions", () =>
    SpreadWorld.run(
      "abcd",
      async (world) => {
        const { db } = await world.connect("a");
        const queues = await createQueues(db);
        const partition = world.ledElsewhere("a");
        const jobs = must(queues[partition]);
        const waitingIn = async (): Promise<number | undefined> =>
          (await db.queues()).find((one) => one.queue === jobs.name)?.waiting;
        world.network.partitionOneWay("client", world.leaderOf(partition));
        const pushed = jobs.push("1");
        const opened = db.sessions("order").new("x", { tag: jobs.name });
        await world.pass(50);
        const [listed, sessions] = [waitingIn(), db.sessions("order").list()];
        await world.pass(500);
        assert.equal(world.whoGot("SESSION.NEW"), "");
        world.network.healAll();
        await Promise.all([pushed, opened]);
        assert.deepEqual([await listed, (await sessions).length], [1, 1]);

        world.network.partitionOneWay("client", "a");
        const [before, after] = [waitingIn(), jobs.push("2")];
        await world.pass(500);
        world.network.healAll();
        await after;
        assert.equal(await before, 1);
      },
      { kinds },
    ));

  test("P3: when a leader dies, writes go to another node and take effect once", () =>
    SpreadWorld.run("abcd", async (world) => {
      const { db } = await world.connect("a");
      const queues = await createQueues(db);
      const partition = world.ledElsewhere("a");
      const [jobs, leader] = [must(queues[partition]), world.leaderOf(partition)];
      world.network.partitionOneWay(leader, "client");
      const payloads = Array.from({ length: 40 }, (_, at) => `${at}`);
      const unanswered = payloads.map((payload) => jobs.push(payload));
      // Responses from another leader must not make this partition forget its request ids.
      const other = must(queues[world.ledElsewhere(leader)]);
      for (const payload of payloads) await other.push(payload);
      unanswered.push(jobs.push("last"));
      await world.pass(100);
      world.network.cut(leader, "client");
      world.kill(leader);
      world.network.healAll();
      await Promise.all(unanswered);
      await world.pass(6_000);
      assert.deepEqual(await payloadsOf(db, jobs.name), [...payloads, "last"]);
      assert.equal(world.whoGot("QUEUE.POP"), world.leaderOf(partition));
    }));

  test("an unreachable leader delays only one request, and is tried again later", () =>
    SpreadWorld.run("abcd", async (world) => {
      const patience = { connectMs: 1_000, beatMs: 500, silentBeats: 2 };
      const { db } = await world.connect("a", { patience });
      const partition = world.ledElsewhere("a");
      const leader = world.leaderOf(partition);
      const msOfSet = async (): Promise<number> => {
        const startMs = world.clock.monotonicMs();
        await db.records().set(nameOn(partition), "v");
        return world.clock.monotonicMs() - startMs;
      };
      world.network.partition("client", leader);
      assert.ok((await msOfSet()) < 700, "the first request waits for half a second");
      for (let count = 0; count < 8; count++, await world.pass(400))
        assert.ok((await msOfSet()) < 200, "later ones do not wait");
      assert.doesNotMatch(world.whoGot("RECORD.SET"), new RegExp(leader));
      world.network.healAll();
      for (let count = 0; count < 8; count++, await world.pass(400)) await msOfSet();
      assert.match(world.whoGot("RECORD.SET"), new RegExp(leader));
    }));

  for (const others of ["its cluster", "the other replicas"] as const)
    test(`a worker leaves a leader that is cut off from ${others}`, () =>
      SpreadWorld.run("abcd", async (world) => {
        const { db } = await world.connect("a");
        const queues = await createQueues(db);
        const partition = world.ledElsewhere("a");
        const [jobs, leader] = [must(queues[partition]), world.leaderOf(partition)];
        const done: string[] = [];
        jobs.work((task) => void done.push(task.text()));
        await world.pass(100);
        world.cutOff(leader, others === "its cluster" ? undefined : partition);
        await jobs.push("x");
        await world.until(() => done.length > 0);
        assert.deepEqual(done, ["x"]);
      }));
});

suite("leases in a spread cluster", () => {
  test("a worker keeps its tasks and its connection when the leader changes", () =>
    SpreadWorld.run("abc", async (world) => {
      const { db, refresh } = await world.connect("b", manualHeartbeats);
      const queues = await createQueues(db);
      const finish = new AbortController();
      const ends: string[] = [];
      const workers = queues.map((jobs) =>
        jobs.work(async ({ deliveries }, { signal }) => {
          await world.until(() => finish.signal.aborted);
          ends.push(`${deliveries} ${signal.aborted}`);
        }),
      );
      for (const jobs of queues) await jobs.push("x");
      await world.grow("d");
      await refresh();
      finish.abort();
      await world.until(() => ends.length === queues.length);
      await Promise.all(workers.map((worker) => worker.stop()));
      assert.deepEqual(ends, ["1 false", "1 false", "1 false", "1 false"]);
      assert.equal(world.whoGot("QUEUE.ACK"), "aaaa");
      await refresh();
      for (const jobs of queues) assert.equal((await jobs.count()).leased, 0);
      assert.equal(world.whoGot("QUEUE.COUNT"), "abcd");
    }));

  test("a broken connection reclaims only the tasks and sessions held through it", () =>
    SpreadWorld.run(
      "abcd",
      async (world) => {
        const { db } = await world.connect("a");
        const tasks = [];
        for (const jobs of await createQueues(db)) {
          await jobs.push("x");
          tasks.push(must(await jobs.pop()));
        }
        const session = await db.sessions("order").new("x");
        const signals = tasks.map(({ signal }) => signal);
        const reclaims = () =>
          ["QUEUE", "SESSION"].map((of) => world.whoGot(`${of}.RECLAIM`).length);
        world.network.cut("client", "c");
        await world.pass(500);
        assert.deepEqual(reclaims(), [1, 0]);
        world.network.cut("client", "a");
        await world.pass(limits.reclaimGraceMs + 2_000);
        assert.equal(reclaims()[1], 1);
        assert.ok(![...signals, session.signal].some(({ aborted }) => aborted));
        const cancelled = partitions.find((at) => world.leaderOf(at) === "c");
        await db.queue(nameOn(must(cancelled))).cancel(must(tasks[must(cancelled)]).task);
        await world.until(() => must(signals[must(cancelled)]).aborted);
        assert.equal((await db.queues()).filter(({ leased }) => leased > 0).length, 3);
      },
      { kinds },
    ));

  test("routing follows the placement mode, and tasks are acknowledged where they were popped", () =>
    SpreadWorld.run(
      "abcd",
      async (world) => {
        const { db, refresh } = await world.connect("b", manualHeartbeats);
        const queues = await createQueues(db);
        for (const jobs of queues) await jobs.push("x");
        const tasks = await Promise.all(queues.map(async (jobs) => must(await jobs.pop())));
        await refresh();
        assert.deepEqual([world.connections, world.whoGot("TRUBA.PLACEMENT")], ["b", ""]);

        const { cluster } = world.member("a").node;
        await cluster.setPlacement("spread");
        await world.grow("");
        await refresh();
        for (const task of tasks) await task.ack();
        assert.equal(world.whoGot("QUEUE.ACK"), "bbbb");
        await refresh();
        for (const jobs of queues) await jobs.count();
        assert.equal(world.whoGot("QUEUE.COUNT"), "abcd");

        await cluster.setPlacement("full");
        await world.pass(1_000);
        await refresh();
        for (const jobs of queues) await jobs.count();
        assert.deepEqual([world.connections, world.whoGot("QUEUE.COUNT")], ["b", "bbbb"]);
      },
      { placement: "full" },
    ));
});

suite("the nodes that a routing client trusts", () => {
  test("a client does not route through a mapped port or when discovery is off", () =>
    SpreadWorld.run("abcd", async (world) => {
      const mapped = { host: "a", port: 2 };
      await clientPort(world.member("a").context).listen(world.network.host("a"), mapped);
      for (const options of [{ discover: false }, { addresses: [mapped] }]) {
        const { db } = await world.connect("a", options);
        for (const partition of partitions) await db.records().set(nameOn(partition), "v");
        assert.deepEqual([world.connections, world.whoGot("TRUBA.PLACEMENT")], ["a", ""]);
        await db.close();
      }
    }));

  test("leaders get the token, and a node of another cluster gets no request", () =>
    SpreadWorld.run(
      "abcd",
      async (world) => {
        const { db } = await world.connect("a", { ...manualHeartbeats, token: "writer" });
        const replaced = world.ledElsewhere("a");
        const kept = world.ledElsewhere("a", world.leaderOf(replaced));
        await db.records().set(nameOn(kept), "v");
        assert.equal(world.whoGot("RECORD.SET"), world.leaderOf(kept));
        const host = world.leaderOf(replaced);
        world.kill(host);
        for (const other of world.hosts) world.network.partition(host, other);
        await world.start(host);
        await db.records().set(nameOn(replaced), "v");
        assert.deepEqual(world.member(host).got, ["HELLO", "CLIENT", "CLIENT", "HEARTBEAT"]);
      },
      { tokens: [tokenOf("writer", "write")] },
    ));
});
