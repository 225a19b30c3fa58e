/** Starting, signalling and listing sessions, on every transport. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { z } from "zod";
import { must } from "../../../src/base/assert.ts";
import { session } from "../../../src/client/definitions.ts";
import { pluck, until } from "../../support/checks.ts";
import { suiteWorld, ways } from "../ways.ts";

const waiting = session("waiting", { record: z.string() });
const listed = session("listed", { record: z.string(), repeats: 1 });
const large = session("large");

for (const way of ways) {
  suite(`starting, signalling and listing sessions, ${way}`, () => {
    const here = suiteWorld(way, { sessions: [waiting, listed, large] });

    test("a group starts a session and signals another, or does neither", async () => {
      const sessions = here.db.sessions(waiting);
      const parent = await sessions.start("parent", { tag: "family", after: "1h" });
      const fork = () =>
        here.db.atomic((group) => {
          const child = group.sessions(waiting).start("child");
          group.sessions(waiting).signal(parent, "forked");
          group.records().set("{family}forked", "", { ifAbsent: true });
          return child;
        });
      assert.match((await fork()).value, /^\{family\}/);
      await assert.rejects(fork(), { code: "EXECABORT" });
      const seen: string[] = [];
      await using _handling = sessions.handle(({ records }) => {
        seen.push(records.join());
        return { delete: true };
      });
      await until(async () => (await sessions.list()).length === 0, "all are finished");
      assert.deepEqual(seen.sort(), ["child", "parent,forked"]);
      await assert.rejects(sessions.signal(parent), { code: "NOSESSION" });
    });

    test("signal reports whether it woke the session, and accepts a request id", async () => {
      const sessions = here.db.sessions(waiting);
      const own = await sessions.new("a");
      for (let i = 0; i < 2; i++)
        assert.equal(await sessions.signal(own.id, "news", { requestId: "once" }), false);
      await own.store("1d");
      assert.deepEqual((await sessions.get(own.id)).records, ["a", "news"]);
      assert.equal(await sessions.signal(own.id), true);
    });

    test("list filters by tag, failure and age; a long error is truncated at a character boundary", async () => {
      const sessions = here.db.sessions(listed);
      const bad = await sessions.start("bad", { tag: "a" });
      await using _handling = sessions.handle({ onError() {} }, () => {
        throw new Error("€".repeat(1_000));
      });
      await until(async () => (await sessions.get(bad)).state === "dead", "it is dead");
      const createdBefore = new Date((await sessions.get(bad)).createdAtMs + 1);
      await until(() => Date.now() > createdBefore.getTime() + 5, "time has passed");
      const good = await sessions.start("good", { tag: "b", after: "1h" });
      for (const [filter, ids] of [
        [{ tag: "b" }, [good]],
        [{ failed: true }, [bad]],
        [{ createdBefore }, [bad]],
      ] as const)
        assert.deepEqual(pluck(await sessions.list(filter), "session"), ids);
      const [dead] = await sessions.list({ state: "dead", steps: true });
      assert.deepEqual([dead?.records, dead?.lastError], [["bad"], "€".repeat(341)]);
    });

    test("P8: a page of sessions with steps is limited to 4 MiB, and the next page continues it", async () => {
      const sessions = here.db.sessions(large);
      for (let i = 0; i < 5; i++) await sessions.start("x".repeat(1_000_000));
      const first = await sessions.list({ steps: true });
      const second = await sessions.list({ steps: true, after: must(first.at(-1)).session });
      assert.deepEqual([first.length, second.length], [4, 1]);
    });
  });
}
