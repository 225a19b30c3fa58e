/**
 * Runs the contracts on the simulated database. test/processes/postgres.test.ts uses a real one.
 */
import { SimulatedDatabase } from "../../../simulator/database/simulated-database.ts";
import { SimulatedStore } from "../../../simulator/database/database-connection.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { inboxContract } from "../../contract/inbox.ts";
import { logStoreContract } from "../../contract/log-database.ts";

function simulated() {
  const clock = new SystemClock();
  const database = new SimulatedDatabase(clock);
  const weather = { latencyMs: 0, failures: 0, newsMs: 0, isSynchronous: true };
  const connect = () =>
    new SimulatedStore({ database, time: clock, clock, random: new SeededRandom(1), weather });
  return { connect, inbox: database.inbox };
}

logStoreContract("in memory", () => simulated().connect);

inboxContract("in memory", () => {
  const { connect, inbox } = simulated();
  return {
    store: connect(),
    insert: async (pushes) => inbox.insert(pushes)(),
    lock: async (number) => {
      inbox.locked.add(number);
      return { [Symbol.asyncDispose]: async () => void inbox.locked.delete(number) };
    },
  };
});
