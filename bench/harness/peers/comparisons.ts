/** The tables of peers.ts, by the name that `--tables` uses. A side adds rows, and a cell columns. */
import type { CellName } from "./cells.ts";
import type { Subject } from "./side-process.ts";
import type { SideName } from "./sides.ts";

export interface Comparison {
  readonly title: string;
  readonly subject: Subject;
  readonly sides: readonly SideName[];
  readonly cells: readonly CellName[];
  /** The least duration of a sync. */
  readonly syncMs?: number;
  /** It serves to compare two builds, and is measured only if `--tables` names it. */
  readonly isUnpublished?: true;
}

const modes = ["embedded", "shared", "server", "postgres"] as const;

export const comparisons = {
  jobs: {
    title: "Jobs",
    subject: "jobs",
    sides: [...modes, "bullmq", "bullmq-everysec", "nats", "pg-boss", "graphile", "sqlite"],
    cells: ["small", "large", "single", "default", "backlog"],
  },
  "slow-disk": {
    title: "Jobs",
    subject: "jobs",
    sides: ["shared", "server", "bullmq", "sqlite"],
    cells: ["small", "single", "default"],
    syncMs: 2,
  },
  runs: {
    title: "Runs of three steps",
    subject: "runs",
    sides: [...modes, "dbos", "restate"],
    cells: ["runs", "single-run"],
  },
  program: {
    title: "A BullMQ program",
    subject: "program",
    sides: ["shared", "server", "bullmq"],
    cells: ["add", "add-typical", "drain", "drain-typical"],
  },
  maps: {
    title: "Items of a map",
    subject: "maps",
    sides: ["shared", "server"],
    cells: ["plain-task", "map-steps", "map-tasks", "wide-tasks", "wide-atomics"],
  },
  writes: {
    title: "Writes, 64 in flight",
    subject: "writes",
    sides: modes,
    cells: ["records", "one-record", "own-ids"],
    isUnpublished: true,
  },
} satisfies Record<string, Comparison>;
