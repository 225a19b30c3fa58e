/**
 * Stored sessions may be delivered late but never early (P4), and keep the order in which they were
 * stored (docs/reference/queues-and-sessions.md#when-a-session-is-due).
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import type { Moment } from "../../../src/machines/machine.ts";
import { dueAfter, kindDelayMs } from "../../../src/machines/sessions/repeat-time.ts";
import { type Draws, forSeeds } from "../../state/draws.ts";
import { SessionReplica, alice, bob, disconnected, due, kind, start } from "./session-replica.ts";
import { byRound } from "../../support/round.ts";

const closed = { closed: false } as const;
const longest = limits.delayMaxMs;

const moments = fc.record({
  timestamp: fc.integer({ min: 0, max: 4_000_000_000_000 }),
  position: fc.constant(1),
  number: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
  seed: fc.integer({ min: 0, max: 0xffff_ffff }),
});

suite("due times of sessions (P4: never early)", () => {
  test("S5: an explicit delay is rounded up to a whole second, and 0 is due immediately", async () => {
    await fc.assert(
      fc.property(moments, fc.integer({ min: 0, max: longest }), (moment: Moment, afterMs) => {
        const at = dueAfter(moment, afterMs);
        assert.ok(at >= moment.timestamp + afterMs);
        assert.ok(at < moment.timestamp + afterMs + 1_000);
        if (afterMs === 0) assert.equal(at, moment.timestamp);
        else assert.equal(at % 1_000, 0);
      }),
    );
  });

  test("S5: a kind's delay lies between delayMs and delayMs plus spreadMs", async () => {
    const settings = fc.record({
      delayMs: fc.integer({ min: 0, max: longest }),
      spreadMs: fc.oneof(fc.integer({ min: 0, max: 10 }), fc.integer({ min: 0, max: longest })),
    });
    const session = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
    await fc.assert(
      fc.property(moments, settings, session, (moment: Moment, { delayMs, spreadMs }, number) => {
        const delay = kindDelayMs(
          { ...kind("mail", { delayMs, spreadMs }), ...closed },
          moment,
          number,
        );
        assert.ok(Number.isSafeInteger(delay), `${delay}`);
        assert.ok(delay >= delayMs, `${delay}`);
        assert.ok(delay <= delayMs + spreadMs, `${delay}`);
      }),
    );
  });

  test("the spread is uniform across operations, batches and the sessions of one operation", () => {
    const mail = { ...kind("mail", { delayMs: 100, spreadMs: 9 }), ...closed };
    const varied: readonly (readonly [string, (i: number) => number])[] = [
      ["number", (i) => kindDelayMs(mail, { timestamp: 0, position: 0, number: i, seed: 7 }, 1)],
      ["seed", (i) => kindDelayMs(mail, { timestamp: 0, position: 0, number: 1, seed: i }, 1)],
      ["session", (i) => kindDelayMs(mail, { timestamp: 0, position: 0, number: 1, seed: 7 }, i)],
    ];
    for (const [what, delay] of varied) {
      const counts = new Map<number, number>();
      for (let i = 0; i < 10_000; i++) counts.set(delay(i), (counts.get(delay(i)) ?? 0) + 1);
      assert.deepEqual(
        [...counts.keys()].sort((a, b) => a - b),
        [100, 101, 102, 103, 104, 105, 106, 107, 108, 109],
      );
      for (const count of counts.values())
        assert.ok(count > 850 && count < 1_150, `${what}: ${count}`);
    }
  });

  test("S9: in random histories, every session is delivered when it is due and never earlier", () => {
    forSeeds(1, byRound({ short: 6, long: 60 }), (draws: Draws) => {
      const delayMs = draws.pick([0, 1, 999, 1_000, 5_000]);
      const spreadMs = draws.pick([0, 1, 1_000, 20_000]);
      const silenceMs = draws.pick([1_000, 1_001, 30_000]);
      const replica = new SessionReplica({
        kinds: [kind("mail", { delayMs, spreadMs, silenceMs, maxRepeats: 0 })],
      });
      /** For each stored session, the log times from which it may and must be delivered. */
      const expected = new Map<string, { earliest: number; latest: number }>();
      const held: { session: string; epoch: number; until: number }[] = [];
      const { moment } = replica;
      moment.timestamp = start + draws.below(1_000);
      const expect = (session: string, minMs: number, maxMs: number): void => {
        const rounding = maxMs === 0 ? 0 : 999;
        const earliest = moment.timestamp + minMs;
        expected.set(session, { earliest, latest: moment.timestamp + maxMs + rounding });
      };
      for (let i = 0; i < 150; i++) {
        replica.pass(draws.pick([0, 0, 1, 10, 500, 1_000, 3_000]));
        moment.seed = draws.below(2 ** 32);
        const silent = held.filter(({ until }) => until <= moment.timestamp);
        replica.apply(due);
        for (const each of silent) {
          held.splice(held.indexOf(each), 1);
          expect(each.session, delayMs, delayMs + spreadMs);
        }
        if (draws.oneIn(20)) {
          replica.apply(disconnected(alice));
          for (const { session } of held.splice(0)) expect(session, 0, 0);
        }
        const next = held[draws.below(4)];
        if (next !== undefined && draws.oneIn(2)) {
          const { session, epoch } = next;
          held.splice(held.indexOf(next), 1);
          const afterMs = draws.pick([0, 1, 250, 1_000, 1_001, 4_000]);
          if (draws.oneIn(2)) {
            replica.call("session.store", { session, epoch });
            expect(session, delayMs, delayMs + spreadMs);
          } else {
            replica.call("session.store", { session, epoch, afterMs });
            expect(session, afterMs, afterMs);
          }
        } else if (draws.oneIn(3))
          held.push({
            ...replica.open(),
            until: moment.timestamp + silenceMs,
          });
        for (const { session, epoch } of replica.take(["mail"], 1_000)) {
          const { earliest } = must(expected.get(session), `${session} was not stored`);
          assert.ok(
            moment.timestamp >= earliest,
            `${session} came ${earliest - moment.timestamp} ms early`,
          );
          expected.delete(session);
          held.push({ session, epoch, until: moment.timestamp + silenceMs });
        }
        for (const [session, { latest }] of expected)
          assert.ok(moment.timestamp < latest, `${session} did not come at ${latest}`);
      }
    });
  });
});

suite("the order of stored sessions", () => {
  test("S8: sessions due in the same second are delivered in store order, across all kinds", () => {
    forSeeds(1, byRound({ short: 5, long: 30 }), (draws: Draws) => {
      const replica = new SessionReplica({
        kinds: [kind("mail"), kind("bill", { number: 2 }), kind("post", { number: 3 })],
      });
      const names = ["mail", "bill", "post"];
      const handles = Array.from({ length: 60 }, () =>
        replica.call("session.new", { kind: draws.pick(names) }),
      );
      const stored: { session: string; due: number }[] = [];
      while (handles.length > 0) {
        const [handle] = handles.splice(draws.below(handles.length), 1);
        // Different store times and delays round to the same few seconds, 1 to 3 s after the start.
        replica.moment.timestamp = start + draws.below(900);
        const afterMs = 100 + draws.below(2_000);
        const { dueAtMs } = replica.call("session.store", { ...must(handle), afterMs });
        stored.push({ session: must(handle).session, due: dueAtMs });
      }
      const inOrder = stored.toSorted((a, b) => a.due - b.due).map(({ session }) => session);
      replica.moment.timestamp = start + 5_000;
      const taken: string[] = [];
      while (taken.length < 60) {
        const some = replica.take(names, 1 + draws.below(5), bob);
        taken.push(...some.map(({ session }) => session));
      }
      assert.deepEqual(taken, inOrder);
    });
  });

  test("S8: an earlier due time goes first, even if that session was stored later", () => {
    const replica = new SessionReplica({ kinds: [kind("mail")] });
    const late = replica.stored(5_000);
    const early = replica.stored(1_000);
    replica.pass(9_000);
    assert.deepEqual(replica.takeIds(["mail"]), [early, late]);
  });
});
