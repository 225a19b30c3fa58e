/** The figures that the soak samples, and how much each may differ between two peaks. */
import { limits } from "../../../src/base/limits.ts";

export interface Figure {
  readonly title: string;
  readonly isBytes?: true;
  /**
   * The step in which the figure moves under a steady load. Its peak may rise by this much, beyond
   * 10 %. A figure without a unit or a bound rises by design, and is only drawn.
   */
  readonly unit?: number | "segment";
  /** The bound of a sawtooth that takes longer than a third of the load. It replaces the unit. */
  readonly max?: number;
}

const mebibyte = 2 ** 20;

const table = {
  disk: { title: "disk, less history", isBytes: true, unit: "segment" },
  // With the checkpoints, this decides how long a restart takes.
  segments: { title: "log segments to replay", unit: 1 },
  // The base, the deltas, the delta that starts a merge, its output, and a delta written meanwhile.
  runs: { title: "most checkpoint files in a partition", max: limits.deltasMaxCount + 4 },
  files: { title: "other files, less history", unit: 8 },
  tables: { title: "PostgreSQL tables", isBytes: true, unit: limits.databaseCheckpointBytes },
  history: { title: "history of documents", isBytes: true },
  resident: { title: "resident memory", isBytes: true, unit: "segment" },
  heap: { title: "heap after GC", isBytes: true, unit: 2 * mebibyte },
  external: { title: "buffers after GC", isBytes: true, unit: "segment" },
  live: { title: "live rows", isBytes: true, unit: 4 * mebibyte },
  rows: { title: "rows", unit: 64 },
  descriptors: { title: "descriptors", unit: 8 },
  timers: { title: "timers", unit: 32 },
  lines: { title: "other lines logged", unit: 2 },
  // One stall of a busy machine moves all four leaders away, and often back.
  transfers: { title: "changes of leader", unit: 16 },
  rounds: { title: "checkpoint rounds" },
  written: { title: "written to the log", isBytes: true },
  operations: { title: "operations completed" },
} as const satisfies Record<string, Figure>;

export type FigureName = keyof typeof table;
export const figures: Readonly<Record<FigureName, Figure>> = table;
export const figureNames = Object.keys(table) as FigureName[];

export type Values = Partial<Record<FigureName, number>>;

/** The samples of one process or database. Their times count from the start of the load. */
export interface Series {
  readonly name: string;
  readonly samples: { readonly ms: number; readonly values: Values }[];
}

export function figureText(name: FigureName, value: number): string {
  return figures[name].isBytes ? `${(value / mebibyte).toFixed(1)} MiB` : String(value);
}
