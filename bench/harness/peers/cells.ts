/** The cells, by the name that `--cells` uses. */
import type { MeasuredProcess } from "../measured-process.ts";
import type { ProgramLoad } from "./bullmq-program.ts";
import type { ItemKind, WriteKind } from "./library.ts";
import type { Sample } from "./meter.ts";
import type { SideCalls } from "./side-process.ts";
import type { SideName } from "./sides.ts";

export type Application = MeasuredProcess<SideCalls>;

/** The size of one turn. */
interface Size {
  readonly seconds: number;
  readonly backlogCount: number;
  /** Scales the cells that have the same count for all sides. */
  readonly scale: number;
}

export interface Cell {
  /** The title of each sample that a turn returns. */
  readonly columns: readonly string[];
  /** The size of the warm-up, in turns. */
  readonly warmTurns: number;
  /** A side that the cell cannot compare. */
  readonly without?: SideName;
  turn(application: Application, size: Size): Promise<Sample[]>;
}

export const cells = {
  small: {
    columns: ["200 B"],
    warmTurns: 4,
    turn: async (application, { seconds }) => [
      await application.call("flow", { bytes: 200, seconds }),
    ],
  },
  large: {
    columns: ["4 KB"],
    warmTurns: 2,
    turn: async (application, { seconds }) => [
      await application.call("flow", { bytes: 4_096, seconds }),
    ],
  },
  single: {
    columns: ["One push at a time"],
    // V8 needs several thousand calls to compile a path.
    warmTurns: 16,
    turn: async (application, { seconds }) => [await application.call("single", seconds / 2)],
  },
  default: {
    columns: ["Default worker"],
    warmTurns: 4,
    // It fetches one job every two seconds.
    without: "pg-boss",
    async turn(application, { backlogCount }) {
      const { drain } = await application.call("backlog", Math.ceil(backlogCount / 10), "default");
      return [drain];
    },
  },
  backlog: {
    columns: ["Bulk pushes", "Working them off"],
    warmTurns: 0.2,
    async turn(application, { backlogCount }) {
      const { fill, drain } = await application.call("backlog", backlogCount, "tuned");
      return [fill, drain];
    },
  },
  runs: {
    columns: ["64 in flight"],
    warmTurns: 8,
    async turn(application, { seconds }) {
      // Reopens the connections that were closed during the turns of the other sides.
      await application.call("runs", { inFlight: 64, seconds: 0.1 });
      return [await application.call("runs", { inFlight: 64, seconds: 2 * seconds })];
    },
  },
  "single-run": {
    columns: ["1 in flight"],
    warmTurns: 1,
    turn: async (application, { seconds }) => [
      await application.call("runs", { inFlight: 1, seconds }),
    ],
  },
  add: programCell("Add and process", { isBacklog: false, isTypical: false }),
  "add-typical": programCell("The same, typical options", { isBacklog: false, isTypical: true }),
  drain: programCell("Drain a backlog", { isBacklog: true, isTypical: false }),
  "drain-typical": programCell("The same, typical options", { isBacklog: true, isTypical: true }),
  "plain-task": itemsCell("A task without a map", "plain task"),
  "map-steps": itemsCell("`ctx.step`", "step"),
  "map-tasks": itemsCell("`ctx.task`", "task"),
  "wide-tasks": itemsCell("`ctx.task`, 100 at a time", "task", 100),
  "wide-atomics": itemsCell("`ctx.atomic`, 100 at a time", "atomic", 100),
  records: writesCell("10,000 records", "many records"),
  "one-record": writesCell("One record", "one record"),
  "own-ids": writesCell("Pushes with `requestId`", "push with an id"),
} satisfies Record<string, Cell>;

export type CellName = keyof typeof cells;

function programCell(title: string, load: Omit<ProgramLoad, "count">): Cell {
  return {
    columns: [title],
    // The rate of a new Truba server rises for three turns.
    warmTurns: 3,
    turn: async (application, { scale }) => [
      await application.call("program", { ...load, count: Math.ceil(20_000 * scale) }),
    ],
  };
}

function writesCell(title: string, kind: WriteKind): Cell {
  return {
    columns: [title],
    warmTurns: 2,
    turn: async (application, { seconds }) => [await application.call("writes", kind, seconds)],
  };
}

function itemsCell(title: string, kind: ItemKind, width = 20): Cell {
  return {
    columns: [title],
    warmTurns: 2,
    turn: async (application, { scale }) => [
      await application.call("items", kind, Math.ceil(5_000 * scale), width),
    ],
  };
}
