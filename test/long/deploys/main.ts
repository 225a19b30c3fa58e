/**
 * Restarts every kind of deployment under running tasks, sessions and workflow steps.
 *
 *     npm run build && node test/long/deploys/main.ts
 *         [--count 200] [--seconds 20] [--only REGEX]
 */
import { parseArgs } from "node:util";
import { noPostgres, PostgresServer } from "../../support/postgres/postgres-server.ts";
import { wholeNumber } from "../flags.ts";
import { deployRound } from "./deploy-rounds.ts";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "200" },
    seconds: { type: "string", default: "20" },
    only: { type: "string", default: "" },
  },
});

const size = {
  count: wholeNumber(values, "count", { max: 1_000 }),
  handlerMs: 1_000 * wholeNumber(values, "seconds", { max: 1_000 }),
};
const nodesOf = { server: 1, cluster: 3, spread: 4, postgres: 3 };

async function play(
  target: keyof typeof nodesOf,
  signal: "SIGTERM" | "SIGKILL",
  transport: "RESP" | "HTTP",
): Promise<void> {
  const name = `${target} ${signal} ${transport}`;
  if (!new RegExp(values.only).test(name)) return;
  if (target === "postgres" && noPostgres !== false) return console.log(`skipped: ${noPostgres}`);
  await using server = target === "postgres" ? await PostgresServer.create() : undefined;
  const flags = target === "spread" ? ["--placement", "spread", "--partitions", "6"] : [];
  if (server !== undefined) flags.push("--log", server.url);
  try {
    const text = await deployRound({ ...size, nodes: nodesOf[target], flags, signal, transport });
    console.log(`${name}: All held: ${text}`);
  } catch (error) {
    console.log(`failed: ${name}:`, error);
    process.exitCode = 1;
  }
}

// The rounds mostly wait, so two run at a time.
for (const target of ["server", "cluster", "spread", "postgres"] as const)
  for (const signal of ["SIGTERM", "SIGKILL"] as const)
    await Promise.all([play(target, signal, "RESP"), play(target, signal, "HTTP")]);
