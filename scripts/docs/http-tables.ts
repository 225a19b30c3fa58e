/** The tables of the HTTP and metrics references, read from a node that runs in memory. */
import type { Fields } from "../../src/protocol/verbs/field.ts";
import { archiveMetrics } from "../../src/server/metrics/archive-metrics.ts";
import { databaseMetrics } from "../../src/server/metrics/node-metrics.ts";
import { type Route, groups } from "../../src/server/http/route.ts";
import { postgresMetrics } from "../../src/server/metrics/postgres-metrics.ts";
import { HttpWorld } from "../../test/server/http/http-world.ts";

/** The page's introduction describes these routes by a rule. */
const otherSchedules = /\{(kind|workflow)\}\/schedules/;

/** One table of routes for each group. The verbs are in commands.md. */
export async function routesTable(): Promise<string> {
  await using world = await HttpWorld.start();
  const routes = world.routes.filter(({ path }) => !otherSchedules.test(path));
  const listed = Object.entries(groups).filter(([group]) => group !== "verbs");
  const sections = listed.map(([group, description]) => [
    `## ${group.charAt(0).toUpperCase()}${group.slice(1)}`,
    "",
    description,
    "",
    "| Route | Role | Fields | Purpose |",
    "| --- | --- | --- | --- |",
    ...routes.filter((route) => route.group === group).map(routeRow),
    "",
  ]);
  return sections.flat().join("\n");
}

function routeRow({ method, path, role, query, body, once, summary }: Route): string {
  const fields = [...namesOf(query).map((name) => `?${name}`), ...namesOf(body?.json)];
  const route = `\`${method} ${path}\`${once === true ? " ¹" : ""}`;
  return `| ${route} | ${role} | ${fields.join(", ")} | ${summary.replaceAll("|", "\\|")} |`;
}

function namesOf(fields: Fields = {}): string[] {
  return Object.keys(fields);
}

/** Every `truba_` metric, sorted by name. */
export async function metricsTable(): Promise<string> {
  await using world = await HttpWorld.start();
  const scrape = (await world.good({ method: "GET", path: "/metrics" })).bytes.toString();
  const scraped = [...scrape.matchAll(/^# HELP (truba_\w+) (.*)\n# TYPE \w+ (\w+)$/gm)].map(
    ([, name = "", help = "", type = ""]) => ({ name, help, type }),
  );
  // A node in memory lacks the metrics of the disk, of PostgreSQL and of an archive.
  const others = [
    ...databaseMetrics(world.node, () => 0),
    ...postgresMetrics(() => undefined),
    ...archiveMetrics(() => undefined),
  ]
    .filter(({ name }) => !scraped.some((one) => one.name === name))
    .map(({ name, help }) => ({ name, help, type: name.endsWith("_total") ? "counter" : "gauge" }));
  const rows = [...scraped, ...others].map(
    ({ name, type, help }) => `| \`${name}\` | ${type} | ${help} |`,
  );
  return ["| Metric | Type | Meaning |", "| --- | --- | --- |", ...rows.sort(), ""].join("\n");
}
