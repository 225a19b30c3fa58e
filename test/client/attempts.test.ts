/**
 * Checks docs/reference/attempts.md for workers, consumers and the library's session handlers, on
 * every transport.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { suite, test } from "node:test";
import { z } from "zod";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/embedded/connect.ts";
import { json, queue, session } from "../../src/client/definitions.ts";
import type { Truba } from "../../src/client/truba.ts";
import { workerStopped } from "../../src/protocol/reason.ts";
import { Gate, refusal, until } from "../support/checks.ts";
import { open } from "../support/engine.ts";
import { TemporaryDirectory } from "../support/resources.ts";
import { TestNode } from "./test-node.ts";
import { suiteWorld, ways } from "./ways.ts";

const quick = { backoff: { first: 1, max: 1 }, onError() {} };
const ahead = { prefetch: 2 };
const refused = () => new TypeError("fetch failed", { cause: new Error("ECONNREFUSED") });
const forEver = (): Promise<never> => new Promise(() => {});
const hangs = (text: string, signal: AbortSignal) => text === "bad" && once(signal, "abort");

for (const way of ways) {
  suite(`attempt counting, ${way}`, () => {
    const here = suiteWorld(way);
    let kinds = 0;
    const kind = async (options: { repeats: number; maxBytes?: number }) => {
      const sessions = here.db.sessions(session(`kind-${++kinds}`, options));
      await sessions.create();
      const dead = async (id: string) => {
        await until(async () => (await sessions.get(id)).state === "dead");
        return sessions.get(id);
      };
      return Object.assign(sessions, { dead });
    };
    const tasks = async (options: Parameters<typeof queue>[1] | object) => {
      const made = await here.queue(queue("q", options));
      const dead = async () => {
        await until(async () => (await made.count()).dead > 0);
        const [{ deliveries, failures } = assert.fail()] = await made.peek({ state: "dead" });
        return { deliveries, reason: must(failures?.at(-1)).reason };
      };
      return Object.assign(made, { dead });
    };

    test("a handler error counts as an attempt, and the failure reason includes its cause", async () => {
      const reason = "fetch failed: ECONNREFUSED";
      const worked = await tasks({ maxDeliveries: 2 });
      await using _worker = worked.work(quick, () => Promise.reject(refused()));
      await worked.push("a");
      assert.deepEqual(await worked.dead(), { deliveries: 2, reason });

      const consumed = await tasks({ maxDeliveries: 1 });
      await using consumer = consumed.consume();
      await consumed.push("a");
      await must((await consumer.next()).value).nack({ delay: 0, reason: refused() });
      assert.deepEqual(await consumed.dead(), { deliveries: 1, reason });

      const orders = await kind({ repeats: 2 });
      await using _handling = orders.handle(quick, () => Promise.reject(refused()));
      const { repeats, lastError } = await orders.dead(await orders.start());
      assert.deepEqual([repeats, lastError], [2, reason]);
    });

    test("a handler timeout counts as an attempt while other tasks succeed", async () => {
      const options = { ...quick, timeout: 20 };
      const worked = await tasks({ maxDeliveries: 2 });
      await using _worker = worked.work(options, (task, { signal }) => hangs(task.text(), signal));
      await worked.pushMany(["bad", "good"]);
      assert.deepEqual(await worked.dead(), {
        deliveries: 2,
        reason: "the handler took longer than 20 ms",
      });
      await until(async () => (await worked.peek()).length === 0, "the good task is done");

      const orders = await kind({ repeats: 2 });
      await using _handling = orders.handle(options, async (_, { signal }) => {
        await hangs("bad", signal);
      });
      assert.match(must((await orders.dead(await orders.start())).lastError), /took longer/);
    });

    test("with prefetch, a task is prefetched only for its first delivery, and never for its last", async () => {
      for (const [maxDeliveries, isRetry, leased] of [
        [3, false, 2],
        [3, true, 1],
        [1, false, 1],
      ] as const) {
        for (const taker of ["worker", "consumer"]) {
          const jobs = await tasks({ maxDeliveries });
          await jobs.pushMany(["first", "second"]);
          if (isRetry) for (const task of await jobs.popMany(2)) await task.nack({ delay: 0 });
          const gate = new Gate();
          const seen: string[] = [];
          const handle = (task: { text(): string }) => (seen.push(task.text()), gate.opened);
          await using running = taker === "worker" ? jobs.work(ahead, handle) : jobs.consume(ahead);
          if (Symbol.asyncIterator in running)
            void (async () => {
              for await (const task of running) await handle(task).then(() => task.ack());
            })();
          await until(() => seen.length === 1);
          // This write is ordered after any pop that the node has already proposed.
          await jobs.resume();
          assert.equal((await jobs.count()).leased, leased, `${taker}, ${maxDeliveries}`);
          gate.open();
          await until(async () => seen.length === 2 && (await jobs.count()).leased === 0);
        }
      }
    });

    test("a consumer gets redelivered tasks while it still holds unsettled ones", async () => {
      const jobs = await tasks({});
      await jobs.pushMany(["a", "b", "c"]);
      for (const task of await jobs.popMany(3)) await task.nack({ delay: 0 });
      await using consumer = jobs.consume();
      for (const text of "abc") assert.equal((await consumer.next()).value?.text(), text);
    });

    test("an uncounted nack does not use up an attempt", async () => {
      const jobs = await tasks({ maxDeliveries: 1 });
      const deliveries: number[] = [];
      await using _worker = jobs.work(async (task) => {
        if (deliveries.push(task.deliveries) < 3) await task.nack({ uncounted: true, delay: 1 });
      });
      await jobs.push("a");
      await until(() => deliveries.length === 3);
      assert.deepEqual(deliveries, [1, 1, 1]);
    });

    test("a result that cannot be stored dead-letters the work immediately; undefined is valid", async () => {
      const result = z.object({ at: z.date() }).optional();
      const worked = await tasks({ result });
      await using _worker = worked.work(quick, (task) =>
        task.text() === "date" ? { at: new Date() } : undefined,
      );
      await worked.push("date");
      const { deliveries, reason } = await worked.dead();
      assert.equal(deliveries, 1);
      assert.match(reason, /^its result cannot be stored: .*expected date/);
      assert.equal(await worked.result((await worked.push("nothing")).task), undefined);

      const consumed = await tasks({ result: json() });
      await consumed.push("a");
      await using consumer = consumed.consume();
      {
        await using task = must((await consumer.next()).value);
        assert.equal((await refusal(task.ack({ result: new Map() }))).code, "BADVALUE");
      }
      assert.equal((await consumed.dead()).deliveries, 1);

      const orders = await kind({ repeats: 20, maxBytes: 4 });
      await using _handling = orders.handle(quick, ({ records }) =>
        records.length === 0 ? { append: "too long" } : { append: "too long", store: 0 },
      );
      for (const id of [await orders.start(), await orders.start("a")]) {
        const { repeats, lastError } = await orders.dead(id);
        assert.equal(repeats, 1);
        assert.match(must(lastError), /^its result cannot be stored: .*allows 4/);
      }
    });

    test("a session's sleep is not an attempt but a store is, and onError reports the dead session", async () => {
      const orders = await kind({ repeats: 2 });
      const errors: unknown[] = [];
      await using _handling = orders.handle({ onError: (e) => errors.push(e) }, ({ records }) =>
        records.length < 6 ? { append: "billed", sleep: 1 } : { store: 0 },
      );
      const { recordsCount, lastError } = await orders.dead(await orders.start());
      assert.deepEqual([recordsCount, lastError], [6, "it was given up after 2 deliveries"]);
      await until(() => errors.length > 0);
      assert.match(String(errors), /^TrubaError: session .* is dead: it was stored after 2 deliv/);
    });

    test("a cancelled task is dropped if it is prefetched, and aborted if it is running", async () => {
      for (const taker of ["worker", "consumer"]) {
        const jobs = await tasks({});
        const [first, second] = await jobs.pushMany(["runs", "prefetched"]);
        const seen: string[] = [];
        const handle = (task: { text(): string; signal: AbortSignal }) =>
          seen.push(task.text()) === 1 && once(task.signal, "abort");
        await using running =
          taker === "worker" ? jobs.work({ ...quick, ...ahead }, handle) : jobs.consume();
        if (Symbol.asyncIterator in running)
          void (async () => {
            for await (const task of running) await handle(task);
          })();
        await until(async () => (await jobs.count()).leased === 2 && seen.length === 1);
        const others = (await here.other()).queue(jobs.name);
        for (const pushed of [second, first]) await others.cancel(must(pushed).task);
        await jobs.push("later");
        await until(() => seen.length === 2);
        assert.deepEqual(seen, ["runs", "later"]);
      }
    });

    test("removing a session aborts its handler", async () => {
      const orders = await kind({ repeats: 2 });
      let signal: AbortSignal | undefined;
      await using _handling = orders.handle(quick, async (_, context) => {
        await once((signal = context.signal), "abort");
      });
      const id = await orders.start();
      await until(() => signal !== undefined);
      assert.equal(await (await here.other()).sessions(orders.kind).remove(id), true);
      await until(() => must(signal).aborted);
      assert.match(String(must(signal).reason), /was removed/);
    });

    test("closing a client returns its running work without counting an attempt", async () => {
      using folder = new TemporaryDirectory();
      const client = () => (way === "in process" ? open(folder.path) : here.other());
      await holdWork(await client(), "closing", (db) => db.close());
      await using db = await client();
      await assertUncounted(db, "closing");
    });

    test("Q105: closing a client makes its running work dead if that has only one attempt", async () => {
      using folder = new TemporaryDirectory();
      const client = () => (way === "in process" ? open(folder.path) : here.other());
      await holdWork(await client(), "only", (db) => db.close(), 1);
      await using db = await client();
      await until(async () => (await db.queue("only").count()).dead === 2);
      const dead = await db.queue("only").peek({ state: "dead" });
      await until(async () => (await db.sessions("only").list())[0]?.state === "dead");
      const [{ lastError } = assert.fail()] = await db.sessions("only").list();
      assert.deepEqual(
        [...dead.map(({ failures }) => failures?.[0]?.reason), lastError],
        [workerStopped, workerStopped, workerStopped],
      );
    });

    test("closing a worker returns the work of a hung handler at once", async () => {
      const jobs = await tasks({ lease: "1h" });
      const orders = here.db.sessions(session("hung", { silence: "1h" }));
      await orders.create();
      await Promise.all([jobs.push("a"), orders.start()]);
      const workers = [jobs.work(quick, forEver), orders.handle(quick, forEver)];
      await until(() => workers.every(({ inHand }) => inHand === 1));
      for (const worker of workers) worker.close();
      assert.equal((await jobs.pop({ wait: "30s" }))?.deliveries, 1);
      await until(async () => (await orders.list())[0]?.state === "stored");
      assert.equal((await orders.list())[0]?.repeats, 0);
    });

    test("a task fails at once if its group is refused after its handler has returned", async () => {
      const jobs = await tasks({ lease: "1h", maxDeliveries: 1 });
      await using _worker = jobs.work(quick, (task) => {
        const written = here.db.atomic((group) => {
          group.ack(task);
          group.queue(`{${jobs.name}}missing`).push("b");
        });
        written.catch(() => {});
      });
      await jobs.push("a");
      assert.match((await jobs.dead()).reason, /^its acknowledgement has failed: .*missing/);
    });

    test("a task counts as attempted if the consumer loop throws and the client then closes", async () => {
      using folder = new TemporaryDirectory();
      const client = () => (way === "in process" ? open(folder.path) : here.other());
      const crash = async (): Promise<void> => {
        await using db = await client();
        await db.queue(queue("thrown", { maxDeliveries: 1 })).create();
        await db.queue("thrown").push("poison");
        for await (const task of db.queue("thrown").consume()) throw new Error(task.text());
      };
      await assert.rejects(crash(), /poison/);
      await using db = await client();
      assert.equal((await db.queue("thrown").count()).dead, 1);
    });
  });
}

suite("graceful shutdown of a node", () => {
  test("a stopping node waits for running work, delivers no more, and reserves the rest", async () => {
    await using server = await TestNode.start();
    await using db = await connect(server.address);
    const gate = new Gate();
    const jobs = db.queue("default");
    await jobs.push("finishes");
    const worker = jobs.work({ onError() {} }, () => gate.opened);
    await until(() => worker.inHand === 1);
    await holdWork(db, "stopping", async () => {
      const finished = server.node.finishWork(200);
      await jobs.push("stays");
      gate.open();
      await finished;
      await server.node.drain();
    });
    const read = server.node.requests;
    const context = { owner: read.openOwner() };
    const left = async (name: string, state: "waiting" | "leased" = "waiting") =>
      (await read.call("queue.peek", { queue: name, state }, context)).tasks.map(
        ({ payload, deliveries }) => `${Buffer.from(must(payload)).toString()} ${deliveries}`,
      );
    assert.deepEqual(await left("default"), ["stays 0"]);
    assert.deepEqual(await left("stopping", "leased"), ["worked 1", "consumed 1"]);
    const { sessions } = await read.call("session.list", {}, context);
    assert.deepEqual([sessions[0]?.state, sessions[0]?.repeats], ["active", 1]);
  });
});

/** Makes a worker, a consumer and a session handler each hold work, then calls `end`. */
async function holdWork(db: Truba, name: string, end: (db: Truba) => Promise<void>, attempts = 2) {
  const jobs = db.queue(queue(name, { maxDeliveries: attempts }));
  const orders = db.sessions(session(name, { repeats: attempts }));
  await Promise.all([jobs.create(), orders.create()]);
  await jobs.pushMany(["worked", "consumed"]);
  await orders.start();
  const worker = jobs.work(quick, forEver);
  const handling = orders.handle(quick, forEver);
  await until(() => worker.inHand + handling.inHand === 2);
  await jobs.consume().next();
  await end(db);
}

async function assertUncounted(db: Truba, name: string): Promise<void> {
  await until(async () => (await db.queue(name).count()).waiting === 2);
  const tasks = await db.queue(name).peek();
  assert.deepEqual([tasks[0]?.deliveries, tasks[1]?.deliveries], [0, 0]);
  await until(async () => (await db.sessions(name).list())[0]?.state === "stored");
  assert.equal((await db.sessions(name).list())[0]?.repeats, 0);
}
