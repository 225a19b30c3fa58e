/** The firing of schedules: by several replicas at once, and after failures. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { scheduleOperation } from "../../src/machines/schedules/schedule-operation.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { errorOutcome } from "../../src/machines/outcome.ts";
import { WallClockDuties } from "../../src/partition/wall-duties.ts";
import { CommonLog, CommonDatabase } from "./common-log.ts";
import { PartitionWorld } from "./partition-world.ts";

test("P5: a due time that three replicas propose fires once", async () => {
  const clock = new SimulatedClock();
  const database = new CommonDatabase(clock, new SeededRandom(1));
  const worlds: PartitionWorld<CommonLog>[] = [];
  for (const node of [1, 2, 3])
    worlds.push(await PartitionWorld.over(new CommonLog(database), clock, node, node));
  await clock.advanceSettled(3_000);
  const first = must(worlds[0]).partition;
  const request = {
    schedule: "s",
    queue: "default",
    cron: "10-29 0 * * * *",
    catchUp: "all",
  } as const;
  first.submit(scheduleOperation({ verb: "schedule.create", request }), { settle: () => {} }, 0);
  await clock.advanceSettled(1_000);
  database.unknown = 0.2;
  await clock.advanceSettled(50_000);
  assert.ok(first.number > 40, "several replicas proposed");
  for (const { partition } of worlds) {
    assert.equal(partition.stack.queues.read("queue.count", { queue: "default" }).waiting, 20);
    assert.equal(partition.digest, first.digest);
  }
});

test("a firing that fails is retried once per tick, and logged once", async (context) => {
  const clock = new SimulatedClock();
  const log = new CommonLog(new CommonDatabase(clock, new SeededRandom(1)));
  const { partition } = await PartitionWorld.over(log, clock, 1, 1);
  await clock.advanceSettled(3_000);
  const { stack, time: logClock } = partition;
  context.mock.method(stack, "nextWallClockDue", () => 0);
  const proposals = context.mock.method(partition, "enqueue").mock;
  const warnings: object[] = [];
  const logger = { ...silentLogger, warn: (fields: object) => void warnings.push(fields) };
  const duties = new WallClockDuties({ clock, logClock, logger, stack, partition });
  for (const [at, code] of (["NOQUORUM", "DISKFULL", "DISKFULL"] as const).entries()) {
    duties.propose();
    duties.settle(0, errorOutcome(code, "refused"));
    duties.propose();
    assert.equal(proposals.callCount(), at + 1);
    duties.tick();
  }
  assert.deepEqual(warnings, [{ code: "DISKFULL" }]);
});
