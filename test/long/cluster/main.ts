/**
 * `node test/long/cluster/main.ts --faults kill,pause --rounds 20 --seed N`: injects
 * leader and follower faults under load. For network cuts it reruns itself in its own network
 * namespace.
 */
import { spawnSync } from "node:child_process";
import { parseArgs } from "node:util";
import { spread } from "../../../bench/harness/measure.ts";
import { must } from "../../../src/base/assert.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { faults, type Round, runClusterRounds } from "./cluster-rounds.ts";
import { noShim } from "../../support/processes/fault-shim.ts";
import { noCuts, OwnNetwork } from "./one-way-cut.ts";

/** The target downtime after a process is killed. */
const targets = { medianMs: 1_000, maxMs: 3_000 };

const { values } = parseArgs({
  options: {
    faults: { type: "string", default: "kill" },
    rounds: { type: "string", default: "20" },
    seed: { type: "string", default: "1" },
    "own-network": { type: "boolean", default: false },
  },
});
const named = values.faults.split(",");
const chosen = faults.filter((fault) => named.includes(fault));
if (chosen.length < named.length || !/^[1-9]\d*$/.test(values.rounds)) {
  console.error(`--faults must be a subset of ${faults.join()}, and --rounds a positive integer`);
  process.exit(2);
}
const cuts = chosen.some((fault) => fault.startsWith("cut"));
const obstacle = (cuts && noCuts()) || (chosen.includes("full") && noShim);
if (obstacle !== false) {
  console.log(`skipped: ${obstacle}`);
  process.exit(0);
}
if (cuts && !values["own-network"]) {
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1), "--own-network"];
  process.exit(spawnSync("unshare", ["-n", ...again], { stdio: "inherit" }).status ?? 1);
}

const random = new SeededRandom(Number(values.seed));
const rounds = Array.from({ length: Number(values.rounds) }, (_, at): Round => ({
  fault: must(chosen[at % chosen.length]),
  role: Math.floor(at / chosen.length) % 3 === 2 ? "follower" : "leader",
  holdMs: randomBelow(random, 5_000),
}));
const unavailable = new Map<string, number[]>();
const { operations, tasks } = await runClusterRounds({
  rounds,
  network: cuts ? new OwnNetwork() : undefined,
  ended({ fault, role, holdMs }, ms) {
    const name = `${fault} ${role}`;
    unavailable.set(name, [...(unavailable.get(name) ?? []), Math.round(ms)]);
    console.log(`${name} for ${holdMs} ms: unavailable for ${Math.round(ms)} ms`);
  },
});
console.log(`All held: ${operations} operations are linearizable, ${tasks} tasks were done once`);
for (const [name, times] of unavailable) {
  const { median, max, runs } = spread(times);
  const isMissed = name.startsWith("kill") && (median >= targets.medianMs || max >= targets.maxMs);
  console.log(
    `Unavailable, ${runs} × ${name}: p50 ${median} ms, max ${max} ms${isMissed ? ", too long" : ""}`,
  );
  if (isMissed) process.exitCode = 1;
}
