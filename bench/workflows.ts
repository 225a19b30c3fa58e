/**
 * Workflows of three steps on both engines, beside DBOS 5 and Temporal; the memory of sleeping runs;
 * and streamed output. All take turns in one run, on one disk. The PostgreSQL is the benchmark's
 * own, with its default settings. `--pool` is the size of DBOS's pool of connections. `--against`
 * names another built checkout, which then takes turns too. Temporal's program must be on the PATH.
 * The parts of the second command measure CPU time.
 *
 *     npm run build && npm install --prefix ../peers @dbos-inc/dbos-sdk@5 @temporalio/worker@1
 *     node --import tsx bench/workflows.ts --peers ../peers [--only speed,sleeping,streams]
 *         [--rounds 5] [--seconds 3] [--in-flight 64,1] [--pool 32] [--runs 100000] [--against DIR]
 *         [--streams 1000]
 *     node --import tsx bench/workflows.ts --only maps,server-maps,steps [--items 10000] [--against DIR]
 */
import { parseArgs } from "node:util";
import { PostgresServer } from "../test/support/postgres/postgres-server.ts";
import { describeMachine } from "./harness/measure.ts";
import { machineReport } from "./harness/table.ts";
import { maps, serverMaps, steps } from "./harness/workflows/cpu.ts";
import { sleeping } from "./harness/workflows/sleeping.ts";
import { speed } from "./harness/workflows/speed.ts";
import { streams } from "./harness/workflows/streams.ts";

const parts = Object.entries({ speed, sleeping, streams, maps, "server-maps": serverMaps, steps });
const names = parts.map(([name]) => name);

const { values } = parseArgs({
  options: {
    only: { type: "string", default: names.join() },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "3" },
    "in-flight": { type: "string", default: "64,1" },
    pool: { type: "string", default: "32" },
    runs: { type: "string", default: "100000" },
    streams: { type: "string", default: "1000" },
    items: { type: "string", default: "10000" },
    peers: { type: "string" },
    against: { type: "string" },
  },
});

function positive(flag: string, text: string): number {
  if (!(Number(text) > 0)) throw new Error(`--${flag} is ${text}; give a number above 0`);
  return Number(text);
}

async function main(): Promise<void> {
  const only = values.only.split(",");
  if (!only.every((name) => names.includes(name)))
    throw new Error(`--only is ${values.only}; choose among ${names.join(", ")}`);
  const sizes = {
    rounds: positive("rounds", values.rounds),
    seconds: positive("seconds", values.seconds),
    loads: values["in-flight"].split(",").map((each) => positive("in-flight", each)),
    pool: positive("pool", values.pool),
    runs: positive("runs", values.runs),
    items: positive("items", values.items),
    streamsCount: positive("streams", values.streams),
  };
  await using server = await PostgresServer.create();
  console.log(machineReport(describeMachine(server.folder)));
  const setup = {
    ...sizes,
    server,
    folder: server.folder,
    peers: values.peers,
    against: values.against,
  };
  for (const [name, part] of parts) if (only.includes(name)) await part(setup);
}

await main();
