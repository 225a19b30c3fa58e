/**
 * Runs the contracts on the simulated database. test/processes/postgres/postgres.test.ts uses a
 * real one.
 */
import { SimulatedDatabase } from "../../../simulator/database/simulated-database.ts";
import { DatabaseConnection } from "../../../simulator/database/database-connection.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { inboxContract } from "../../contract/inbox.ts";
import { logDatabaseContract } from "../../contract/log-database.ts";

function simulated() {
  const clock = new SystemClock();
  const database = new SimulatedDatabase(clock);
  const weather = { latencyMs: 0, failures: 0, newsMs: 0, isSynchronous: true };
  const connect = () =>
    new DatabaseConnection({ database, time: clock, clock, random: new SeededRandom(1), weather });
  return { connect, inbox: database.inbox };
}

logDatabaseContract("in memory", () => simulated().connect);

inboxContract("in memory", () => {
  const { connect, inbox } = simulated();
  return {
    database: connect(),
    insert: async (pushes) => inbox.insert(pushes)(),
    lock: async (number) => {
      inbox.locked.add(number);
      return { [Symbol.asyncDispose]: async () => void inbox.locked.delete(number) };
    },
  };
});
