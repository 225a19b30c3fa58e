/**
 * The lifecycle of a session: delivery, limits, restarts and lost connections. These cases include
 * the acceptance checks of mpy6a, whose error numbers appear in parentheses.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { bytes, connect, session, VirtualClock } from "../../../src/index.ts";
import { kindDefaults } from "../../../src/machines/sessions/kinds.ts";
import { assertAscending, refusal, textOf } from "../../support/checks.ts";
import { TestNode } from "../test-node.ts";
import { open } from "../../support/engine.ts";
import { request, TestServer } from "../../server/test-server.ts";
import { LossyProxy } from "../lossy-proxy.ts";
import { Place } from "../place.ts";

const theme = session("theme", { record: bytes(), delay: "5s", spread: 0, maxBytes: 100 });
const sessions = [theme];

/** Extracts the session id and epoch from a RESP reply. */
function handleIn(answer: string): { id: string; epoch: string } {
  const [id = ""] = /\{\S+\}\w{16}/.exec(answer) ?? [];
  const [, epoch = ""] = /epoch\r\n:(\d+)/.exec(answer) ?? [];
  return { id, epoch };
}

suite("session delivery", () => {
  test("a session stored for 2 s reaches the handler on time, with its records in order", async () => {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock, sessions });
    const owned = await db.sessions(theme).new("first");
    await owned.append("second");
    const { dueAtMs } = await owned.store("2s");
    assert.ok(dueAtMs >= clock.wallMs() + 2_000);
    const seen: [number, string[]][] = [];
    const handling = db.sessions(theme).handle({}, ({ records }) => {
      seen.push([clock.wallMs(), records.map(textOf)]);
      return { delete: true };
    });
    await clock.advance(dueAtMs - clock.wallMs() - 1);
    assert.deepEqual(seen, []);
    await clock.advance(1);
    assert.deepEqual(seen, [[dueAtMs, ["first", "second"]]]);
    await handling.stop();
    assert.deepEqual(await db.sessions(theme).list(), []);
  });

  test("a session is stored when its owner's code throws", async () => {
    await using db = await open({ memory: true, sessions });
    const failing = (async () => {
      await using owned = await db.sessions(theme).new("user added");
      await owned.append("id of A");
      throw new Error("service B does not answer");
    })();
    await assert.rejects(failing, /service B/);
    const [stored] = await db.sessions(theme).list();
    assert.equal(stored?.state, "stored");
    assert.equal(stored?.recordsCount, 2);
  });

  test("a handler respects its concurrency, and gets sessions in order of due time", async () => {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock, sessions });
    const due = new Map<string, number>();
    for (let i = 0; i < 30; i++) {
      const owned = await db.sessions(theme).new(undefined, { tag: "one" });
      due.set(owned.id, (await owned.store(1_000 * (1 + ((i * 7) % 3)))).dueAtMs);
    }
    let inHand = 0;
    let most = 0;
    const order: number[] = [];
    const handling = db.sessions(theme).handle({ concurrency: 3 }, async ({ id }) => {
      most = Math.max(most, ++inHand);
      order.push(due.get(id) ?? 0);
      assert.ok((due.get(id) ?? Infinity) <= clock.wallMs(), "not before its time");
      await new Promise((resolve) => setImmediate(resolve));
      inHand--;
      return { delete: true };
    });
    await clock.advance(10_000);
    await handling.stop();
    assert.equal(order.length, 30);
    assert.equal(most, 3);
    assertAscending(order);
  });

  test("a handler is called again after each append, until it deletes the session", async () => {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock, sessions });
    await (await db.sessions(theme).new("0")).store(0);
    const seen: string[] = [];
    const handling = db.sessions(theme).handle({}, ({ records }) => {
      seen.push(records.map(textOf).join(""));
      if (records.length < 3) return { append: String(records.length) };
      if (textOf(records[0] ?? Buffer.alloc(0)) === "0" && seen.length < 4) return { replace: "r" };
      return { delete: true };
    });
    await clock.advance(2_000);
    await handling.stop();
    assert.deepEqual(seen.slice(0, 3), ["0", "01", "012"]);
    assert.deepEqual(await db.sessions(theme).list({ state: "active" }), []);
  });
});

suite("session limits", () => {
  test("a session that reaches its repeat limit is dead, and can be revived", async () => {
    const clock = new VirtualClock();
    const limited = session("limited", { delay: 0, spread: 0, repeats: 2 });
    await using db = await open({ memory: true, clock, sessions: [limited] });
    const owned = await db.sessions(limited).new("first");
    await owned.store(0);
    const deliveries: number[] = [];
    const handling = db.sessions(limited).handle({}, ({ repeats }) => {
      deliveries.push(repeats);
      return { store: 0 };
    });
    await clock.advance(10_000);
    await handling.stop();
    assert.deepEqual(deliveries, [1, 2]);
    const [dead] = await db.sessions(limited).list({ state: "dead" });
    assert.equal(dead?.session, owned.id);
    assert.equal((await db.sessions(limited).revive(owned.id)).status, "stored");
  });

  test("a write to a session that exceeded its repeats fails with REPEATLIMIT (2001)", async () => {
    const kinds = [{ ...kindDefaults, name: "theme", number: 1, maxRepeats: 1 }];
    await using server = await TestServer.start({ kinds });
    const client = server.connect();
    const opened = await client.call("SESSION.NEW", "theme");
    const { id, epoch } = handleIn(opened);
    await client.call("SESSION.STORE", id, epoch, "AFTER", "0");
    const taken = handleIn(await client.call("SESSION.TAKE", "theme"));
    assert.equal(taken.id, id);
    const last = request("SESSION.STORE", id, taken.epoch, "AFTER", "0");
    assert.match(await client.ask(last), /dead/);
    const late = await client.call("SESSION.APPEND", id, taken.epoch, "x");
    assert.match(late, /^-REPEATLIMIT /);
  });

  test("an oversized record fails with SESSIONTOOLONG (2000) and leaves the session usable", async () => {
    await using db = await open({ memory: true, sessions });
    const owned = await db.sessions(theme).new("x".repeat(60));
    const long = await refusal(owned.append("y".repeat(60)));
    assert.equal(long.code, "SESSIONTOOLONG");
    await owned.append("z".repeat(40));
    assert.deepEqual((await db.sessions(theme).get(owned.id)).records.map(textOf), [
      "x".repeat(60),
      "z".repeat(40),
    ]);
    await owned.delete();
    assert.equal((await refusal(db.sessions(theme).new("x".repeat(101)))).code, "SESSIONTOOLONG");
    assert.deepEqual(await db.sessions(theme).list(), []);
  });

  test("a malformed session id fails with BADSESSION (4000), an unknown kind with NOKIND", async () => {
    await using db = await open({ memory: true, sessions });
    assert.equal((await refusal(db.sessions(theme).get("session 7"))).code, "BADSESSION");
    const { code } = await refusal(db.sessions("other").new("x"));
    assert.equal(code, "NOKIND");
  });
});

suite("sessions across restarts", () => {
  test("a deleted session leaves nothing behind, even after a restart", async () => {
    using place = new Place();
    {
      await using db = await open(place.data, { sessions });
      const owned = await db.sessions(theme).new("first");
      await owned.append("second");
      await owned.append("third");
      await owned.delete();
      const { code } = await refusal(db.sessions(theme).get(owned.id));
      assert.equal(code, "NOSESSION");
    }
    await using db = await open(place.data, { sessions });
    assert.deepEqual(await db.sessions(theme).list(), []);
  });

  test("after a kill, an active session is delivered with every acknowledged record", async () => {
    using place = new Place();
    await using db = await open(place.data, { sessions });
    const owned = await db.sessions(theme).new("first");
    await owned.append("second");
    await using after = await open(place.killed(), { sessions });
    const seen = await new Promise<string[]>((resolve) => {
      after.sessions(theme).handle({}, ({ records }) => {
        resolve(records.map(textOf));
        return { delete: true };
      });
    });
    assert.deepEqual(seen, ["first", "second"]);
  });

  test("sessions due in the same second are delivered in store order after a restart", async () => {
    using place = new Place();
    const ids: string[] = [];
    {
      await using db = await open(place.data, { sessions });
      const opened = [];
      for (let i = 0; i < 20; i++)
        opened.push(await db.sessions(theme).new(String(i), { tag: "one" }));
      // Stores them in reverse order of creation.
      for (const one of opened.toReversed()) {
        await one.store(0);
        ids.push(one.id);
      }
    }
    await using db = await open(place.data, { sessions });
    const seen: string[] = [];
    const handling = db.sessions(theme).handle({ concurrency: 1 }, ({ id }) => {
      seen.push(id);
      return { delete: true };
    });
    while (seen.length < ids.length) await sleep(2);
    await handling.stop();
    assert.deepEqual(seen, ids);
  });

  test("a clean shutdown stores active sessions, which are due after the next start", async () => {
    using place = new Place();
    {
      await using db = await open(place.data, { sessions });
      await db.sessions(theme).new("left alone");
    }
    await using db = await open(place.data, { sessions });
    const [stored] = await db.sessions(theme).list();
    assert.equal(stored?.state, "stored");
    assert.ok((stored?.dueAtMs ?? Infinity) <= Date.now());
  });

  test("session ids keep increasing across restarts and are never reused", async () => {
    using place = new Place();
    const ids: string[] = [];
    for (let start = 0; start < 3; start++) {
      await using db = await open(place.data, { sessions });
      for (let i = 0; i < 3; i++) {
        const owned = await db.sessions(theme).new("x", { tag: "one" });
        ids.push(owned.id);
        await owned.delete();
      }
    }
    assert.equal(new Set(ids).size, ids.length);
    assert.deepEqual(ids, [...ids].sort());
  });

  test("concurrent appends are stored in call order", async () => {
    using place = new Place();
    const big = session("big", { record: bytes(), maxBytes: 1_000_000 });
    const numbers = Array.from({ length: 500 }, (_, i) => String(i));
    let id = "";
    {
      await using db = await open(place.data, { sessions: [big] });
      const owned = await db.sessions(big).new(undefined, { detached: true });
      id = owned.id;
      await Promise.all(numbers.map((number) => owned.append(number)));
    }
    await using db = await open(place.data, { sessions: [big] });
    assert.deepEqual((await db.sessions(big).get(id)).records.map(textOf), numbers);
  });
});

suite("sessions over broken connections", () => {
  test("a session whose client disconnects is stored, and delivered with all its records", async () => {
    const kinds = [{ ...kindDefaults, name: "theme", number: 1 }];
    await using server = await TestServer.start({ kinds });
    const client = server.connect();
    const opened = await client.call("SESSION.NEW", "theme", "DATA", "first");
    const { id, epoch } = handleIn(opened);
    client.send(request("SESSION.APPEND", id, epoch, "second"));
    client.hangUp();
    await server.clock.settle();
    const other = server.connect();
    assert.match(await other.call("SESSION.GET", id), /stored/);
    const taken = await other.call("SESSION.TAKE", "theme");
    assert.match(taken, /first[\s\S]*second/);
  });

  test("a lost response neither opens a session twice nor appends a record twice", async () => {
    await using node = await TestNode.start({ sessions });
    await using proxy = await LossyProxy.before(node.address);
    await using db = await connect(proxy.address);
    proxy.loseAnswerTo("SESSION.NEW");
    const owned = await db.sessions(theme).new("once", { detached: true });
    proxy.loseAnswerTo("SESSION.APPEND");
    await owned.append("again");
    assert.equal(proxy.lost, 2, "both answers were lost");
    const all = await db.sessions(theme).list();
    assert.deepEqual(
      all.map(({ session: id }) => id),
      [owned.id],
    );
    assert.deepEqual((await db.sessions(theme).get(owned.id)).records.map(textOf), [
      "once",
      "again",
    ]);
    await owned.delete();
  });
});
