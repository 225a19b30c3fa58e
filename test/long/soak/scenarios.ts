/**
 * The scenarios of the soak: which loads run all the time, and which only once at the start.
 *
 *     LOAD        this load alone; the other features are never used
 *     once-LOAD   every feature is used once, and then only this load runs
 *     once        the same with a load that the seed chooses, other than documents
 *     all         all loads together
 *     streams     1,000 runs that emit 20 values a second each; only if it is named
 */
import { must } from "../../../src/base/assert.ts";

export const loadNames = [
  "tasks",
  "tenants",
  "bullmq",
  "workflows",
  "sessions",
  "schedules",
  "records",
  "documents",
] as const;
export type LoadName = (typeof loadNames)[number] | "streams";

export interface Scenario {
  readonly name: string;
  readonly once: readonly LoadName[];
  readonly steady: readonly LoadName[];
}

const scenarios: readonly Scenario[] = [
  ...loadNames.map((name) => ({ name, once: [], steady: [name] })),
  ...loadNames.map((name) => ({
    name: `once-${name}`,
    once: loadNames.filter((other) => other !== name),
    steady: [name],
  })),
  { name: "all", once: [], steady: loadNames },
  { name: "streams", once: [], steady: ["streams"] },
];

export const scenarioNames = ["once", ...scenarios.map(({ name }) => name)];

/** Between them, `once` and `once-documents` abandon every feature. */
export const defaultScenarioNames = [...loadNames, "once", "once-documents", "all"];

export function scenarioOf(name: string, seed: number): Scenario {
  const choices = loadNames.filter((load) => load !== "documents");
  const wanted = name === "once" ? `once-${choices[seed % choices.length]}` : name;
  return must(scenarios.find((scenario) => scenario.name === wanted));
}
