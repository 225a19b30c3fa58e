/** Writes by session holders: parallel appends, signals, handler results, removal and kinds. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { z } from "zod";
import { must } from "../../../src/base/assert.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import { json, session } from "../../../src/client/definitions.ts";
import { Gate, pluck, refusal, until } from "../../support/checks.ts";
import { open } from "../../support/engine.ts";
import { suiteWorld, ways } from "../ways.ts";

for (const way of ways) {
  suite(`session turns, ${way}`, () => {
    const here = suiteWorld(way, { sessions: [session("configured", { repeats: 7 })] });
    let kinds = 0;
    const kind = async (record = json<string>()) => {
      const sessions = here.db.sessions(session(`kind-${++kinds}`, { record, repeats: 1 }));
      assert.equal(await sessions.create(), true);
      return sessions;
    };

    test("after parallel writes, the holder's records match the stored records", async () => {
      const trips = await kind(z.string().refine(async () => true));
      const own = await trips.new("start");
      await Promise.all([
        ...["hotel", "flight", "car"].map((step) => own.append(step)),
        here.db.atomic((group) => group.session(own).append("train")),
      ]);
      assert.equal(own.records.length, 5);
      assert.deepEqual(own.records, (await trips.get(own.id)).records);
      await Promise.all([own.append("old"), own.replace("new"), own.append("next")]);
      assert.deepEqual(own.records, ["new", "next"]);
      assert.deepEqual((await trips.get(own.id)).records, ["new", "next"]);
    });

    test("a signal to an active session is visible to its holder and to get", async () => {
      const orders = await kind();
      const seen: unknown[] = [];
      await using _handling = orders.handle(async (held) => {
        if (held.records.length > 0) return seen.push(held.records) ? { delete: true } : undefined;
        await (await here.other()).sessions(orders.kind).signal(held.id, '"cancel"');
        await until(() => held.signals.length === 1, "the notice has come");
        assert.deepEqual((await orders.get(held.id)).signals, held.signals);
        const { record, at } = must(held.signals[0]);
        seen.push(record, at >= held.createdAt);
        return { sleep: "1d" };
      });
      await orders.start();
      await until(() => seen.length === 3);
      assert.deepEqual(seen, ["cancel", true, ["cancel"]]);
    });

    test("a delete warns of the signals that its holder has not read", async (t) => {
      const warn = t.mock.fn<(...given: unknown[]) => void>();
      // The databases on PostgreSQL have the silent logger.
      for (const logger of [console, silentLogger]) t.mock.method(logger, "warn", warn);
      const { mock } = warn;
      const orders = await kind();
      for (const reads of [true, false]) {
        const own = await orders.new("a");
        await orders.signal(own.id, "cancel");
        await own.touch();
        if (reads) assert.equal(own.signals.length, 1);
        await own.delete();
        assert.equal(mock.callCount(), reads ? 0 : 1);
      }
      assert.match(String(mock.calls[0]?.arguments), /was deleted with signals that/);
      // A detached holder gets no notice, so only the response to its delete has the signal.
      const late = await orders.new("a", { detached: true });
      await orders.signal(late.id, "cancel".repeat(200));
      await late.delete();
      assert.equal(mock.callCount(), 2);
      assert.deepEqual(pluck(late.signals, "record"), ["cancel".repeat(200)]);
    });

    test("a detached holder receives signals with the response to its next write", async () => {
      const orders = await kind();
      const own = await orders.new("a", { detached: true });
      for (const record of ["b", undefined, "c"]) await orders.signal(own.id, record);
      await own.touch();
      await own.append("d");
      assert.deepEqual(pluck(own.signals, "record"), ["b", "c"]);
    });

    test("a handler may combine a record with delete, sleep or store, but not other pairs", async () => {
      const orders = await kind();
      let answer: object = {};
      let calls = 0;
      await using _handling = orders.handle({ onError() {} }, () => (calls++, answer as never));
      const after = async (given: object) => {
        [answer, calls] = [given, 0];
        const id = await orders.start("a");
        const find = async () => (await orders.list({ steps: true })).find((s) => s.session === id);
        await until(async () => calls === 1 && (await find())?.state !== "active");
        const found = await find();
        return found && [found.records.join(), found.lastError ?? found.state];
      };
      assert.equal(await after({ append: "b", delete: true }), undefined);
      assert.deepEqual(await after({ replace: "b", sleep: "1d", delete: false }), ["b", "stored"]);
      assert.equal((await after({ append: "b", store: "1d" }))?.[0], "a,b");
      for (const [given, text] of [
        [{ append: "b", replace: "c" }, /both append and replace/],
        [{ sleep: 1, delete: true }, /both delete and sleep/],
        [{ append: "b", slep: 1 }, /has "slep"; did you mean sleep/],
        [{ append: "b", sleep: "soon" }, /sleep is "soon"/],
      ] as const) {
        const [records, reason] = must(await after(given));
        assert.equal(records, "a");
        assert.match(must(reason), text);
      }
    });

    test("stop finishes the running step and returns the session uncounted", async () => {
      const orders = await kind();
      const gate = new Gate();
      const handling = orders.handle(async () => (await gate.opened, { append: "step" }));
      const id = await orders.start();
      await until(() => handling.inHand === 1);
      const stopped = handling.stop();
      gate.open();
      await stopped;
      const { state, repeats, records } = await orders.get(id);
      assert.deepEqual([state, repeats, records], ["stored", 0, ["step"]]);
    });

    test("remove deletes a session in any state; remove and signal reject the wrong kind", async () => {
      const [orders, others] = [await kind(), await kind()];
      const handling = orders.handle({ onError() {} }, () => Promise.reject(new Error("no")));
      const dead = await orders.start();
      await until(async () => (await orders.get(dead)).state === "dead");
      await handling.stop();
      const own = await orders.new();
      for (const id of [dead, own.id, await orders.start("a", { after: "30d" })]) {
        for (const wrong of [others.remove(id), others.signal(id, "x")].map(refusal))
          assert.match((await wrong).message, /has kind kind-\d+, not kind-\d+$/);
        assert.deepEqual([await orders.remove(id), await orders.remove(id)], [true, false]);
      }
      assert.match((await refusal(own.append("a"))).code, /NOSESSION|FENCED/);
      assert.deepEqual(await orders.list(), []);
    });

    test("create adds a kind once, applies its settings, and never alters a configured kind", async () => {
      const repeatsAfter = async (name: string, repeats: number, alter: boolean) => {
        const sessions = here.db.sessions(session(name, { repeats }));
        await sessions.create({ alter });
        return (await sessions.kinds()).find((each) => each.kind === name)?.maxRepeats;
      };
      assert.equal(await repeatsAfter("made", 3, false), 3);
      assert.equal(await repeatsAfter("made", 4, false), 4);
      assert.equal(await repeatsAfter("made", 5, true), 5);
      assert.equal(await repeatsAfter("configured", 4, false), 7);
      assert.equal(await repeatsAfter("configured", 4, true), 7);
      const bad = await refusal(here.db.sessions(session("bad", { silence: 1 })).create());
      assert.match(bad.message, /silenceMs is 1; it must be .* from 1000/);
    });
  });
}

suite("session back-off", () => {
  test("a session's back-off doubles with consecutive failures and resets after a success", async () => {
    const clock = new VirtualClock();
    await using db = await open({ memory: true, clock, sessions: [session("poll")] });
    const times: number[] = [];
    db.sessions("poll").handle({ backoff: { first: 10 }, onError() {} }, () => {
      const turn = times.push(clock.wallMs());
      if (turn <= 5 || turn === 10) return { store: 0 };
      if (turn <= 11) throw new Error("down");
      return { delete: true };
    });
    await db.sessions("poll").start();
    await clock.advance(900);
    const waits = times.slice(6).map((ms, i) => ms - must(times[i + 5]));
    for (const [i, most] of [10, 20, 40, 80, 0, 10].entries())
      assert.ok(must(waits[i]) >= most / 2 && must(waits[i]) <= most + 1, waits.join());
  });
});
