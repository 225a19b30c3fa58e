/** The contracts on the simulated database. test/processes/postgres.test.ts uses a real one. */
import { SimulatedDatabase } from "../../simulator/store/simulated-database.ts";
import { SimulatedStore } from "../../simulator/store/simulated-store.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { SystemClock } from "../../src/base/system-clock.ts";
import { logStoreContract } from "../contract/log-store.ts";

logStoreContract("in memory", () => {
  const clock = new SystemClock();
  const database = new SimulatedDatabase(clock);
  const weather = { latencyMs: 0, failures: 0, newsMs: 0, isSynchronous: true };
  return () =>
    new SimulatedStore({ database, time: clock, clock, random: new SeededRandom(1), weather });
});
