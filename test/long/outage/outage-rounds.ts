/** The outage scenario with all kinds of work at once. This process is the application. */
import { type FlowName, flows, isOfRuns } from "../../../simulator/outage/flows.ts";
import type { LoadPlan } from "../../../simulator/outage/load.ts";
import { Outage, type Resource, type Site } from "../../../simulator/outage/scenario.ts";
import { sizeText } from "../../../src/base/size.ts";
import { SystemRandom } from "../../../src/base/system-random.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import type * as truba from "../../../src/index.ts";
import { builtLibrary } from "../../support/build.ts";
import { PostgresServer } from "../../support/postgres/postgres-server.ts";
import { Servers, SharingProcesses, Volumes } from "./outage-nodes.ts";

interface OutageCase {
  readonly resource: Resource;
  readonly target: "shared" | "cluster" | "postgres";
  readonly say: (text: string) => void;
}

/** The other kinds of work have the default, which they do not use up. */
const fewAttempts: Partial<Record<FlowName, number>> = {
  kept: 2,
  letters: 2,
  sessions: 2,
  children: 2,
  awaited: 3,
};

/** Resolves with a summary. */
export async function outageRound({ resource, target, say }: OutageCase): Promise<string> {
  const library = (await import(builtLibrary)) as typeof truba;
  using volumes = new Volumes(resource);
  await using database = target === "postgres" ? await PostgresServer.create() : undefined;
  await using nodes =
    target === "shared" ? new SharingProcesses(volumes) : new Servers(volumes, database?.url);
  await using db = await nodes.start(library);
  const site: Site = {
    library,
    db,
    clock: new SystemClock({ keepsAlive: true }),
    random: new SystemRandom(),
    measure: () => nodes.measure(),
    kill: () => nodes.kill(),
    checkReplicas: () => nodes.checkReplicas(),
    say,
  };
  const outage = new Outage(site, {
    resource,
    loads: (Object.keys(flows) as FlowName[]).map((flow) => loadOf(flow, resource)),
    ballastRatio: resource === "memory" && target !== "shared" ? 0.6 : 0,
    fillMs: 20_000,
    keepMs: 10_000,
    holdMs: 10_000,
    phaseMaxMs: 360_000,
  });
  await outage.play().catch((cause: unknown) => {
    throw new Error(`the nodes' last log lines:\n${nodes.lastWords}`, { cause });
  });
  const { counts, extremes } = outage;
  return [
    `${counts.jobs} jobs, ${counts.failures} failures, ${counts.deadJobs} revived`,
    resource === "memory"
      ? `at most ${Math.round(100 * extremes.fillRatio)} % full`
      : `at least ${sizeText(extremes.freeBytes)} free`,
    ...(nodes instanceof Servers ? [`at most ${sizeText(nodes.peakBytes)} resident`] : []),
  ].join(", ");
}

function loadOf(flow: FlowName, resource: Resource): LoadPlan {
  const pace = isOfRuns(flow)
    ? { jobsPerSecond: 60, concurrency: 16 }
    : { jobsPerSecond: flow === "tasks" || flow === "results" ? 1_500 : 300, concurrency: 64 };
  const payloadBytes = resource === "disk" ? 4_000 : 600;
  return { flow, ...pace, payloadBytes, latencyMs: 100, attempts: fewAttempts[flow] };
}
