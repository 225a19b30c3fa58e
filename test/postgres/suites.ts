/**
 * Runs the library's suites on a private PostgreSQL server.
 *
 *     node --import tsx test/postgres/suites.ts [WORD…]     words as for test/all.ts
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { PostgresServer, noPostgres } from "./postgres-server.ts";
import { byRound } from "../round.ts";

const library = [
  "atomic",
  "attempts",
  "sessions/session-turns",
  "placement",
  "queues/queues",
  "records",
  "refusals",
  "sessions/sessions",
  "sessions/session-signals",
  "queues/tasks",
  "queues/workers",
  "schedules",
];
const longOnly = [
  "client/metrics.",
  "client/queues/failures.",
  "client/sessions/lifecycle.",
  "delivery/attempts",
];
const given = process.argv.slice(2);
const words =
  given.length > 0
    ? given
    : [
        ...byRound({ short: [], long: longOnly }),
        "client/workflows/ways.",
        "client/workflows/schedules.",
        ...library.map((name) => `client/${name}.`),
      ];

if (noPostgres === false) {
  await using server = await PostgresServer.create();
  const args = [...process.execArgv, join(import.meta.dirname, "..", "all.ts"), ...words];
  const halves = ["1/2", "2/2"].map(async (half) => {
    const env = { ...process.env, TRUBA_TEST_LOG: server.url, TRUBA_TEST_PART: half };
    const child = spawn(process.execPath, args, { env, stdio: "inherit" });
    await once(child, "exit");
    if (child.exitCode !== 0) process.exitCode = 1;
  });
  await Promise.all(halves);
} else console.log(`skipped: the library suites on PostgreSQL # ${noPostgres}`);
