/** Schedules in the library, on every transport. test/node/schedules.test.ts covers due times. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { z } from "zod";
import { must } from "../../src/base/assert.ts";
import { queue, session } from "../../src/client/definitions.ts";
import { until } from "../support/checks.ts";
import { suiteWorld, ways } from "./ways.ts";

const schema = z.object({ due: z.string() });
const reports = queue("reports", { schema, priorities: "any" });
const closing = session("closing", { record: schema });
const past = "2020-02-29T12:00:00.000Z";

for (const way of ways)
  suite(`schedules ${way}`, () => {
    const here = suiteWorld(way, { sessions: [closing] });

    test("a schedule can be created, read, listed, paused, run, resumed and deleted", async () => {
      const target = here.db.queue(reports);
      const { schedules } = target;
      await target.create();
      const options = { at: "2999-01-01T01:00:00+01:00", priority: 2n ** 60n, group: "g" };
      assert.equal(await schedules.create("s", { due: "old" }, options), true);
      assert.equal(await schedules.create("s", { due: "né" }, options), false);
      const { value, priority, nextAtMs, group } = await schedules.get("s");
      assert.deepEqual([value, priority, nextAtMs], [{ due: "né" }, 2n ** 60n, Date.UTC(2999, 0)]);
      assert.equal(group, "g");
      assert.equal(await schedules.pause("s"), true);
      assert.equal((await schedules.list())[0]?.state, "paused");
      assert.deepEqual(await here.db.schedules(), await schedules.list());
      const { task } = await schedules.run("s");
      const [seen] = await target.peek();
      assert.deepEqual([seen?.task, seen?.value, seen?.priority], [task, value, priority]);
      assert.equal(await schedules.resume("s"), true);
      assert.equal(await schedules.delete("s"), true);
      await assert.rejects(schedules.get("s"), { code: "NOSCHEDULE" });
    });

    test("a schedule reports its interval and its unfinished firing", async () => {
      const { schedules } = here.db.queue("default");
      await schedules.create("s", "x", { every: "90m", overlap: "skip" });
      const { task } = await schedules.run("s");
      const { everyMs, overlap, skipped, unfinished } = await schedules.get("s");
      assert.deepEqual([everyMs, overlap, skipped, unfinished], [5_400_000, "skip", 0, `${task}`]);
      const message = new RegExp(`its task ${task} is unfinished`);
      await assert.rejects(schedules.run("s"), { code: "EXISTS", message });
    });

    test("a schedule gives its tasks a name and overrides, until it is replaced without them", async () => {
      const target = here.db.queue("default");
      const { schedules } = target;
      for (const [options, wanted] of [
        [{ name: "né", maxDeliveries: 0, backoff: { first: 5, max: 9 } }, "né 0 5 9"],
        [{}, "   "],
      ] as const) {
        await schedules.create("named", "x", { every: "1d", ...options });
        const task = await target.task(must((await schedules.run("named")).task));
        for (const seen of [must(task), await schedules.get("named")])
          assert.equal(
            [seen.name, seen.maxDeliveries, seen.backoffMs, seen.backoffMaxMs].join(" "),
            wanted,
          );
      }
    });

    test("a due schedule starts a session that reaches its handler", async () => {
      const sessions = here.db.sessions(closing);
      const seen: unknown[] = [];
      await using _ = sessions.handle(({ records }) => {
        seen.push(...records);
        return { delete: true };
      });
      await sessions.schedules.create("s", { due: "?" }, { at: new Date(past), placeholder: "?" });
      await until(() => seen.length > 0, "the handler ran");
      assert.deepEqual(seen, [{ due: past }]);
    });
  });
