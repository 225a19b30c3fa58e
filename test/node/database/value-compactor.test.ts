/** Deleting dead values from the simulated database. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { SimulatedDatabase } from "../../../simulator/database/simulated-database.ts";
import { DatabaseConnection } from "../../../simulator/database/database-connection.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { pluck } from "../../support/checks.ts";
import { upTo } from "../../support/numbered.ts";
import { ValueWorld, valueOf } from "../../values/value-world.ts";

test("a range of live values never ends inside an entry, whose other values would be deleted", (t) =>
  withLimits({ databaseCompactionCount: 2, databaseCheckpointBytes: 10_000 }, async () => {
    const world = new ValueWorld();
    const { clock } = world;
    const database = new SimulatedDatabase(clock);
    const weather = { latencyMs: 1, failures: 0, newsMs: 1, isSynchronous: true };
    const connection = new DatabaseConnection({
      database,
      time: clock,
      clock,
      random: new SeededRandom(1),
      weather,
    });
    const compact = t.mock.method(connection.values, "compact");
    await world.start({ log: { database: connection } });
    await world.call("queue.create", { queue: "q" });
    const payloads = upTo(9).map((number) => valueOf(number));
    for (const at of [0, 3, 6])
      await world.call("queue.pushmany", { queue: "q", payloads: payloads.slice(at, at + 3) });
    await world.set(upTo(30));
    await world.delete(upTo(30));
    await clock.drive(world.node.checkpoint());
    await clock.advanceSettled(30_000);

    const { tasks } = await world.call("queue.peek", { queue: "q", count: 9 });
    assert.deepEqual(pluck(tasks, "payload"), payloads);
    const sizes = compact.mock.calls.map(({ arguments: [, range] }) => range.references.length);
    assert.deepEqual(sizes.slice(0, 3), [3, 3, 3]);
    assert.ok(
      (await clock.drive(connection.values.keptBytes(0))) < 10_000,
      "the dead values are gone",
    );
  }));
