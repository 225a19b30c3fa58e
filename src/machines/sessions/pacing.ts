/**
 * Paces the deliveries of a full partition. A session grows until it ends, so advancing all of them
 * a little would use up the reserve before any has freed its data.
 *
 *     new data is refused    a new run needs credit
 *     results are refused    every session needs credit, and is then *favoured*: it and its new
 *                            children need no more, so they reach their end first
 *
 * An end earns credit for the next session of its kind. Without an end, one more is delivered after
 * a pause, because the others may be waiting for a signal. Each kind has its own credit, so parents
 * cannot keep their children from being delivered.
 *
 *     key of a row     f64 number of the kind, u32 place of the stage
 *     body of a row    f64 credit, f64 pause in ms, f64 log time at which the pause ends,
 *                      f64 number of the last session that was paced
 */
import { limits } from "../../base/limits.ts";
import type { State } from "../../state/state.ts";
import type { MachineContext } from "../notices.ts";
import type { TableSlots } from "../row-slots.ts";
import type { KindRows } from "./kind-rows.ts";
import type { Lane } from "./lanes.ts";
import { PlacedRows } from "./placed-rows.ts";
import type { SessionRow } from "./session-row.ts";

const tableId = 56;

interface Stage {
  readonly place: number;
  readonly maxCredit: number;
  readonly minPauseMs: number;
  readonly maxPauseMs: number;
}

interface Pace {
  readonly credit: number;
  readonly pauseMs: number;
  readonly opensAtMs: number;
  readonly last: number;
}

const newRuns: Stage = {
  place: 0,
  maxCredit: limits.takeMaxCount,
  minPauseMs: limits.pacedPauseMs,
  maxPauseMs: limits.pacedPauseMs,
};
const allSessions: Stage = {
  place: 1,
  maxCredit: 1,
  minPauseMs: limits.favouredPauseMinMs,
  maxPauseMs: limits.favouredPauseMaxMs,
};

export class Pacing {
  readonly #rows: PlacedRows;
  readonly #kinds: KindRows;
  readonly #pressure: MachineContext["pressure"];

  constructor(state: State, kinds: KindRows, { pressure }: MachineContext) {
    this.#rows = new PlacedRows(state, tableId);
    this.#kinds = kinds;
    this.#pressure = pressure;
  }

  /** Whether even the sessions that have begun need credit. */
  get holdsAll(): boolean {
    return this.#pressure.isFullForResults;
  }

  slots(): TableSlots {
    return this.#rows.slots(() => "all");
  }

  /** The log time from which the lane may deliver. */
  opensAtMs(lane: Lane): number {
    const stage = this.#stageOf(lane);
    if (stage === undefined) return 0;
    const { credit, opensAtMs } = this.#read(lane.kind, stage);
    return credit > 0 ? 0 : opensAtMs;
  }

  /** How many sessions the lane may deliver once it is open. */
  allowance(lane: Lane): number {
    const stage = this.#stageOf(lane);
    return stage === undefined ? Infinity : Math.max(1, this.#read(lane.kind, stage).credit);
  }

  /** Counts the delivery of an open lane's first session. Returns whether that is now favoured. */
  delivered(lane: Lane, nowMs: number): boolean {
    if (!this.#pressure.has("refusesData")) {
      this.forget(lane.kind);
      return false;
    }
    const stage = this.#stageOf(lane);
    if (stage === undefined) return lane.isFavoured;
    const before = this.#read(lane.kind, stage);
    const pauseMs =
      before.credit > 0 ? before.pauseMs : Math.min(2 * before.pauseMs, stage.maxPauseMs);
    const credit = Math.max(0, before.credit - 1);
    this.#put(lane.kind, stage, {
      credit,
      pauseMs,
      opensAtMs: nowMs + pauseMs,
      last: lane.order.first(2),
    });
    return stage === allSessions;
  }

  /** Called when a session is deleted, or a run restarts or passes on the failure of a call. */
  ended({ kind, number, isFavoured }: SessionRow): void {
    if (!this.#pressure.has("refusesData")) return;
    if (!isFavoured && !this.#kinds.isWorkflow(kind)) return;
    const stage = isFavoured ? allSessions : newRuns;
    const before = this.#read(kind, stage);
    const credit = Math.min(before.credit + 1, stage.maxCredit);
    // Only a session that has ended within the pause shortens it, or slow ones would pile up.
    const pauseMs =
      number === before.last ? Math.max(stage.minPauseMs, before.pauseMs / 2) : before.pauseMs;
    this.#put(kind, stage, { ...before, credit, pauseMs });
  }

  forget(kind: number): void {
    this.#rows.maybeRemove(kind, newRuns.place);
    this.#rows.maybeRemove(kind, allSessions.place);
  }

  #stageOf({ kind, isResumed, isFavoured }: Lane): Stage | undefined {
    if (isFavoured || !this.#pressure.has("refusesData")) return undefined;
    if (this.holdsAll) return allSessions;
    return !isResumed && this.#kinds.isWorkflow(kind) ? newRuns : undefined;
  }

  #read(kind: number, { place, minPauseMs }: Stage): Pace {
    const row = this.#rows.get(kind, place);
    if (row === undefined) return { credit: 1, pauseMs: minPauseMs, opensAtMs: 0, last: 0 };
    return {
      credit: row.readDoubleLE(0),
      pauseMs: row.readDoubleLE(8),
      opensAtMs: row.readDoubleLE(16),
      last: row.readDoubleLE(24),
    };
  }

  #put(kind: number, { place }: Stage, { credit, pauseMs, opensAtMs, last }: Pace): void {
    const row = Buffer.alloc(32);
    row.writeDoubleLE(credit, 0);
    row.writeDoubleLE(pauseMs, 8);
    row.writeDoubleLE(opensAtMs, 16);
    row.writeDoubleLE(last, 24);
    this.#rows.put(kind, place, row);
  }
}
