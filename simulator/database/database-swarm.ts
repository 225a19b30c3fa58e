/** The shape of a run on a database, and its faults, as a seed draws them. */
import { type Random, chance } from "../../src/base/random.ts";
import type { KindSettings } from "../../src/machines/sessions/kinds.ts";
import { drawKinds } from "../cluster/workloads/session-shape.ts";
import { type DrawnLimits, drawLimits } from "../cluster/small-limits.ts";
import { pick } from "../draws.ts";
import type { DatabaseWeather } from "./database-connection.ts";

const faultNames = [
  "kill",
  "powerLoss",
  "wipe",
  "redeploy",
  "pause",
  "cut",
  "failover",
  "restore",
  "nodeClock",
  "databaseClock",
] as const;
export type DatabaseFault = (typeof faultNames)[number];

/** The nodes have this kind too. Only the sessions that come through the inbox use it. */
export const inboxKind: KindSettings = {
  name: "inbox.kind",
  number: 1,
  delayMs: 0,
  spreadMs: 0,
  maxRepeats: 0,
  maxBytes: 100,
  silenceMs: 1_000,
};

export interface DatabaseSwarm {
  readonly hosts: number;
  readonly partitions: number;
  readonly weather: Readonly<DatabaseWeather>;
  readonly limits: DrawnLimits;
  /** Each fault kind with its mean interval. */
  readonly faults: readonly (readonly [DatabaseFault, number])[];
  /** The maximum error of the hosts' clocks. */
  readonly wallOffsetMaxMs: number;
  readonly deadAfterMs: number;
  /** Duration of the fault injection phase. */
  readonly safetyMs: number;
  readonly kinds: readonly KindSettings[];
}

export function drawDatabaseSwarm(random: Random): DatabaseSwarm {
  const isSynchronous = chance(random, 0.75);
  return {
    hosts: pick(random, [1, 2, 3, 3, 4]),
    partitions: pick(random, [1, 1, 2, 3]),
    weather: {
      latencyMs: pick(random, [0.5, 4, 30]),
      failures: pick(random, [0, 0.01, 0.1]),
      newsMs: pick(random, [0, 2, 400]),
      isSynchronous,
    },
    limits: {
      ...drawLimits(random),
      batchMaxOperations: pick(random, [2, 8_192]),
      databaseExchangeBytes: pick(random, [20_000, 4_194_304]),
      databaseCheckpointBytes: pick(random, [5_000, 50_000, 16_777_216]),
      databasePieceBytes: pick(random, [4_096, 1_048_576]),
    },
    faults: faultNames
      .filter((name) => chance(random, 0.5) || (name === "failover" && !isSynchronous))
      .filter((name) => name !== "restore" || !isSynchronous)
      .map((name) => [name, pick(random, [2_000, 5_000, 10_000])]),
    wallOffsetMaxMs: pick(random, [0, 5_000, 3_600_000]),
    deadAfterMs: pick(random, [2_000, 3_600_000]),
    safetyMs: pick(random, [8_000, 15_000, 30_000]),
    kinds: drawKinds(random),
  };
}
