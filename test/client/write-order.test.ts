/** The writes of one client keep the order of their calls (P11), case by case. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { json } from "../../src/client/definitions.ts";
import { Truba } from "../../src/client/truba.ts";
import { errorOutcome } from "../../src/machines/outcome.ts";
import type { CallOptions, Channel } from "../../src/protocol/channel.ts";
import { Gate, pluck, until } from "../support/checks.ts";
import { slowSchema } from "../support/numbered-writes.ts";
import { nameOn, SpreadWorld } from "./spread-world.ts";
import { TestNode } from "./test-node.ts";
import { clientOf, suiteWorld, ways } from "./ways.ts";

const schema = json<number>();
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);
const append = (value: number) => [{ op: "add", path: "/-", value }] as const;

for (const way of ways)
  suite(`P11: calls that nobody awaits in between, ${way}`, () => {
    const here = suiteWorld(way, { partitions: 4 });

    test("a delete follows a set, and a patch follows a put", async () => {
      for (const [name, own] of Object.entries({ schema, slowSchema })) {
        const records = here.db.records({ schema: own });
        await Promise.all([records.set(name, 3), records.delete(name)]);
        assert.equal(await records.get(name), undefined);
        const document = here.db.document(name, own as never);
        await Promise.all([document.put([1] as never), document.patch(append(2))]);
        assert.deepEqual((await here.db.document(name).get()).value, [1, 2]);
      }
    });

    test("a push follows an atomic group, and all parts of a pushEach", async () => {
      const queue = here.db.queue("parts", { schema });
      const group = { group: "g" };
      await queue.create();
      const items = upTo(1_001).map((value) => ({ value, ...group }));
      const [each, atomic, last] = await Promise.all([
        queue.pushEach(items),
        here.db.atomic((g) => g.queue("parts", { schema: slowSchema }).push(3, group)),
        queue.push(0, group),
      ]);
      assert.ok(must(each.at(-1)).task < atomic.value.task && atomic.value.task < last.task);
    });

    test("a session is stored after its appends and replaces", async () => {
      const sessions = here.db.sessions("notes", { record: slowSchema });
      await sessions.create();
      const session = await sessions.new();
      const writes = [session.append(1), session.replace(3), session.append(6), session.append(8)];
      await Promise.all([...writes, session.store("1h")]);
      assert.deepEqual((await sessions.get(session.id)).records, [3, 6, 8]);
    });

    test("a signal follows the start of its run, and a removal follows the signal", async () => {
      const runs = here.db.workflows("ordered");
      const calls = [runs.start(1, { id: "a" }), runs.signal("a", "go"), runs.remove("a")];
      assert.equal((await Promise.all(calls))[2], true);
    });

    test("a schedule is deleted after it is created", async () => {
      const queue = here.db.queue("timed");
      await queue.create();
      const created = queue.schedules.create("daily", "x", { every: "1d" });
      assert.deepEqual(await Promise.all([created, queue.schedules.delete("daily")]), [true, true]);
    });

    test("a value that its schema rejects holds up nothing", async () => {
      const gate = new Gate();
      const validate = () => gate.opened.then(() => ({ issues: [{ message: "no" }] }));
      const strict = { "~standard": { version: 1 as const, vendor: "test", validate } };
      const refused = here.db.records({ schema: strict }).set("checked", 1);
      const later = here.db.records().set("checked", "later");
      await here.db.records().set("unrelated", "passes");
      gate.open();
      await assert.rejects(refused, { code: "BADVALUE" });
      assert.equal((await later).created, true);
    });
  });

function codeOf(write: Promise<unknown>): Promise<unknown> {
  return write.then(
    () => "ok",
    (error: TrubaError) => error.code ?? error,
  );
}

/** A channel whose requests the test answers. */
function scripted(traits: Partial<Channel> = {}) {
  const clock = new VirtualClock();
  const sent: {
    name: string;
    id: string | undefined;
    succeed(): Promise<void>;
    fail(code: TrubaError["code"]): Promise<void>;
  }[] = [];
  const call = (
    verb: string,
    request: { value?: Uint8Array; patch?: string },
    options: CallOptions,
  ) =>
    new Promise((resolve, reject) => {
      sent.push({
        name: request.patch ?? (request.value ? Buffer.from(request.value).toString() : verb),
        id: options.requestId?.slice(18),
        succeed: () => (resolve({ hash: "", text: "{}" }), clock.advance(0)),
        fail: (code) => (reject(new TrubaError(code, "as the test wants it")), clock.advance(0)),
      });
    });
  const channel = { serverNowMs: () => 0, close: async () => {}, call, ...traits };
  const db = new Truba(
    channel as Channel,
    { clock, random: new SeededRandom(1) },
    { timeout: 10_000 },
  );
  return {
    db,
    clock,
    channel,
    set: (value: string, options = {}) => codeOf(db.records().set("key", value, options)),
    /** Returns the requests since the last call, and asserts their names. */
    take: (...names: string[]) => {
      assert.deepEqual(pluck(sent, "name"), names);
      return sent.splice(0) as [(typeof sent)[0], (typeof sent)[0], (typeof sent)[0]];
    },
  };
}

suite("P11: a line of writes", () => {
  test("is sent at once, and after a failure only its first write is retried", async () => {
    const { clock, set, take } = scripted();
    const calls = [set("a"), set("b"), set("c", { requestId: "mine" })];
    const [a, b, c] = take("a", "b", "c");
    assert.deepEqual([a.id, b.id, c.id], ["1~0", "2~1 1", "3~2 2 mine"]);
    await a.fail("LOADING");
    calls.push(set("d"));
    await b.fail("OUTOFORDER");
    await c.fail("OUTOFORDER");
    await clock.advance(limits.clientRetryMaxMs);
    await take("a")[0].fail("NOCONNECTION");
    await clock.advance(limits.clientRetryMaxMs);
    await take("a")[0].succeed();
    const rest = take("b", "c", "d");
    assert.deepEqual(pluck(rest, "id"), ["2~1", "3~2 2 mine", "4~2 3"]);
    for (const each of rest) await each.succeed();
    assert.deepEqual(await Promise.all(calls), ["ok", "ok", "ok", "ok"]);
  });

  test("goes on without a write that is aborted or that finds the node full", async () => {
    const { set, take } = scripted();
    const stop = new AbortController();
    const calls = [set("a"), set("b")];
    const [a, b] = take("a", "b");
    await a.fail("MEMORYFULL");
    await b.fail("OUTOFORDER");
    calls.push(set("c", { signal: stop.signal }), set("d"));
    stop.abort("no longer wanted");
    assert.equal(await calls[2], "no longer wanted");
    await take("b")[0].succeed();
    await take("d")[0].succeed();
    assert.deepEqual(await Promise.all(calls), ["MEMORYFULL", "ok", "no longer wanted", "ok"]);
  });

  test("rejects each write at its own timeout, and says which were never sent", async () => {
    const { clock, set, take } = scripted({ isUnreliable: true });
    const calls = [set("a"), set("b")];
    await clock.advance(6_000);
    calls.push(set("c"));
    await clock.advance(4_000);
    await take("a")[0].fail("UNKNOWNOUTCOME");
    await take("c")[0].succeed();
    assert.deepEqual(await Promise.all(calls), ["UNKNOWNOUTCOME", "NOCONNECTION", "ok"]);
  });

  for (const end of ["signal", "timeout"])
    test(`a write whose schema hangs gives up its place at its ${end}`, async () => {
      const { db, clock, set, take } = scripted();
      const never = new Promise<never>(() => {});
      const validate = () => never;
      const hanging = { "~standard": { version: 1 as const, vendor: "test", validate } };
      const abort = new AbortController();
      const hung = db.records({ schema: hanging }).set("key", 1, { signal: abort.signal });
      const calls = [hung.catch((error: Error) => error.message), set("b")];
      await clock.advance(9_000);
      take();
      if (end === "signal") abort.abort(new Error("given up"));
      await clock.advance(end === "signal" ? 0 : 1_100);
      await take("b")[0].succeed();
      const [why, later] = await Promise.all(calls);
      assert.match(String(why), end === "signal" ? /given up/ : /schema has not answered within/);
      assert.equal(later, "ok");
    });

  test("waits for a call of several requests for as long as that takes", async () => {
    const { db, clock, take } = scripted();
    const queue = db.queue("q");
    const calls = [queue.create({ alter: true }), queue.pause()].map(codeOf);
    for (const name of ["queue.create", "queue.alter", "definition.queue", "queue.pause"]) {
      await clock.advance(8_000);
      await take(name)[0].succeed();
    }
    assert.deepEqual(await Promise.all(calls), ["ok", "ok"]);
  });

  test("over HTTP, holds one task group and no other push", async () => {
    const { db, clock, take } = scripted({ isUnreliable: true });
    for (const options of [{}, {}, { group: "a" }, { group: "b" }, { group: "a" }]) {
      void db.queue("q").push("x", options);
      await clock.advance(0);
    }
    await take(...upTo(4).map(() => "queue.push"))[2].succeed();
    take("queue.push");
  });

  test("does not time out while it advances", async () => {
    const { clock, set, take } = scripted({ isUnreliable: true });
    const calls = upTo(5).map((number) => set(`${number}`));
    for (const number of upTo(5)) {
      await clock.advance(4_000);
      await take(`${number}`)[0].fail("LOADING");
      await clock.advance(100);
      await take(`${number}`)[0].succeed();
    }
    assert.deepEqual(new Set(await Promise.all(calls)), new Set(["ok"]));
  });

  test("does not retry a patch that a later one has overtaken", async () => {
    const { db, clock, take } = scripted();
    const calls = ["[1]", "[2]", "[3]"].map((text) => codeOf(db.document("d").patch(text)));
    const [first, second, third] = take("[1]", "[2]", "[3]");
    await first.fail("OVERLOADED");
    await clock.advance(100);
    await second.succeed();
    await third.fail("OVERLOADED");
    await clock.advance(100);
    await take("[3]")[0].succeed();
    assert.deepEqual(await Promise.all(calls), ["OVERLOADED", "ok", "ok"]);
  });

  test("is sent before a later read of its document, and before a close", async () => {
    const { db, clock, take } = scripted({ expectsRestarts: true });
    const document = db.document("d");
    const calls = [
      document.patch("[1]"),
      document.patch("[2]"),
      document.get(),
      document.patch("[3]"),
    ].map(codeOf);
    const closed = db.close();
    await clock.advance(100);
    await take("[1]")[0].succeed();
    await take("[2]")[0].succeed();
    for (const each of take("doc.get", "[3]")) await each.succeed();
    await clock.advance(100);
    await closed;
    assert.deepEqual(await Promise.all(calls), ["ok", "ok", "ok", "ok"]);
  });
});

suite("P11: other writes are not held up", () => {
  test("an acknowledgement passes the pushes that its queue refuses", async () => {
    const node = await TestNode.start();
    await using _ = { [Symbol.asyncDispose]: () => node.stop() };
    await using db = await clientOf(node, "over RESP");
    const queue = db.queue("default", { schema });
    await queue.push(0);
    const refusal = { outcome: errorOutcome("OVERLOADED", "for now"), admits: 1 as const };
    for (const partition of node.host.partitions) partition.setRefusal(refusal);
    const pushes = upTo(3).map((number) => queue.push(number, { key: `${number}` }));
    const task = must(await queue.pop());
    await task.extend("1m");
    await task.ack();
    assert.equal((await queue.count()).waiting, 0);
    for (const partition of node.host.partitions) partition.setRefusal(undefined);
    await Promise.all(pushes);
    assert.deepEqual(pluck(await queue.peek(), "value"), [1, 2, 3]);
  });

  test("the line of a lost partition leaves the client's capacity to the others", () =>
    withLimits({ clientWritesMaxCount: 8 }, () =>
      SpreadWorld.run("a", async (world) => {
        const { db } = await world.connect("a");
        const lost = must(world.member("a").node.partitions[0]);
        lost.setRefusal({ outcome: errorOutcome("NOQUORUM", "no majority"), admits: 0 });
        const key = nameOn(0);
        const count = limits.clientWritesMaxCount + 10;
        const waiting = upTo(count).map((number) => db.records({ schema }).set(key, number));
        const startMs = world.clock.monotonicMs();
        await db.records().set(nameOn(1), "x");
        assert.ok(world.clock.monotonicMs() - startMs < 1_000);
        await world.pass(3_000);
        lost.setRefusal(undefined);
        await Promise.all(waiting);
        assert.equal((await db.records({ schema }).get(key))?.value, count);
      }),
    ));
});

test("P11: an embedded push does not overtake one that waits for memory for its id", async () => {
  const node = await TestNode.start({ gateway: false });
  await using _ = { [Symbol.asyncDispose]: () => node.stop() };
  await using db = await clientOf(node, "in process");
  const queue = db.queue("default", { schema });
  const { idRoom } = node.node.requests;
  await queue.push(1);
  idRoom.note(99, 0.9 * limits.requestIdsBytes);
  const pushes = [queue.push(2, { requestId: "mine" }), queue.push(3)];
  await until(async () => (await db.records().set("other", "x")).version > 20);
  idRoom.note(99, 0);
  await Promise.all(pushes);
  assert.deepEqual(pluck(await queue.peek(), "value"), [1, 2, 3]);
});
