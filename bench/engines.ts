/**
 * The embedded library on both engines, beside pg-boss 10 and graphile-worker 0.16. All take turns
 * in one run, on one disk. The PostgreSQL is the benchmark's own, with its default settings.
 *
 *     npm run build && npm install --prefix ../peers pg-boss@10 graphile-worker@0.16
 *     node --import tsx bench/engines.ts --peers ../peers [--only operations,rate,delay,held]
 *         [--rounds 5] [--seconds 1] [--jobs 4000] [--producers 16]
 */
import { parseArgs } from "node:util";
import { PostgresServer } from "../test/support/postgres/postgres-server.ts";
import { loadPeers } from "./harness/engines/libraries.ts";
import { operations } from "./harness/engines/operations.ts";
import { delay, held, rate } from "./harness/engines/transactions.ts";
import { describeMachine } from "./harness/measure.ts";
import { machineReport } from "./harness/table.ts";

// The last part leaves a backlog, which would keep autovacuum busy during the others.
const parts = Object.entries({ rate, delay, held, operations });
const names = parts.map(([name]) => name);

const { values } = parseArgs({
  options: {
    only: { type: "string", default: names.join() },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "1" },
    jobs: { type: "string", default: "4000" },
    producers: { type: "string", default: "16" },
    peers: { type: "string" },
  },
});

async function main(): Promise<void> {
  const only = values.only.split(",");
  if (!only.every((name) => names.includes(name)))
    throw new Error(`--only is ${values.only}; choose among ${names.join(", ")}`);
  const peers = values.peers === undefined ? undefined : loadPeers(values.peers);
  await using server = await PostgresServer.create();
  console.log(machineReport(describeMachine(server.folder)));
  console.log(`PostgreSQL ${await server.sql("SHOW server_version")}`);
  if (peers === undefined) console.log("pg-boss and graphile-worker are left out: see --peers");
  const setup = {
    server,
    peers,
    rounds: Number(values.rounds),
    seconds: Number(values.seconds),
    jobs: Number(values.jobs),
    producers: Number(values.producers),
  };
  for (const [name, part] of parts) if (only.includes(name)) await part(setup);
}

await main();
