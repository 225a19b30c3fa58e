/**
 * A task's failures, losses, progress and start time, in a separate row. Most tasks have no such
 * row. From feature level 4 on, a failure moves the task's failures to `failure-rows.ts`.
 *
 *     key    f64 number of the task
 *     body   {@link TaskNotes} as JSON
 */
import { without } from "../../../base/present.ts";
import type { TaskFailure } from "../../../protocol/results/queue-results.ts";
import type { State } from "../../../state/state.ts";
import { FailureRows } from "../../failures/failure-rows.ts";
import type { MachineContext } from "../../notices.ts";
import { NumberedRows } from "../../numbered-rows.ts";
import type { Owner } from "../../owner.ts";
import { type SlotByNumber, type TableSlots, slotsByKey } from "../../row-slots.ts";
import { supports } from "../../rule-levels.ts";
import type { LeaseOrigin } from "./delivery-row.ts";

const tableId = 13;
const failureTableIds = { rows: 51, samples: 52 };

/** See `attempts.ts`. */
interface Losses {
  readonly losses: number;
  /** The losses since the last failure that a holder has reported. */
  readonly lossesInRow: number;
}

export const noLosses: Losses = { losses: 0, lossesInRow: 0 };

/** What a late holder needs to resume its delivery. See `late-holder.ts`. */
export interface LapsedDelivery {
  readonly lease: number;
  readonly deliveries: number;
  readonly owner: Owner;
  readonly origin: (Omit<LeaseOrigin, "worker"> & { worker: string | undefined }) | undefined;
  readonly before: Losses;
}

export interface TaskNotes extends Partial<Losses> {
  readonly failures?: readonly TaskFailure[];
  readonly progress?: string;
  /** The lease of a delivery whose loss uses no attempt: a first repeat, or one that has not begun. */
  readonly provisionalLease?: number;
  /** How many of its leases have expired. See `lease-length.ts`. */
  readonly expiries?: number;
  readonly lapsed?: LapsedDelivery | undefined;
  /** When the last delivery began. Only queues with `keepValues` record it. */
  readonly startedAtMs?: number;
  /** The idempotency key of a task whose workflow run has got its reply. */
  readonly runKey?: string;
}

export class NoteRows {
  readonly failures: FailureRows;
  readonly #rows: NumberedRows;
  readonly #context: MachineContext;
  #lastStart: { readonly startedAtMs: number; readonly body: Buffer } | undefined;

  constructor(state: State, context: MachineContext) {
    this.#rows = new NumberedRows(state, tableId);
    this.#context = context;
    this.failures = new FailureRows(state, failureTableIds, context);
  }

  of(number: number): TaskNotes | undefined {
    const notes = this.#read(number);
    const failures = this.failures.of(number);
    return failures === undefined ? notes : { failures, ...notes };
  }

  lossesOf(number: number): Losses {
    const notes = this.#read(number);
    return notes?.losses === undefined ? noLosses : (notes as Losses);
  }

  runKeyOf(number: number): string | undefined {
    return this.#read(number)?.runKey;
  }

  /** With {@link noLosses}, the task also loses its expiries and its lapsed delivery. */
  setLosses(number: number, counts: Losses): void {
    if (counts.losses > 0) return this.set(number, counts);
    const { losses, lossesInRow: _, expiries, lapsed, ...others } = this.#read(number) ?? {};
    if ((losses ?? expiries ?? lapsed) !== undefined) this.#write(number, others);
  }

  expiriesOf(number: number): number {
    return this.#read(number)?.expiries ?? 0;
  }

  lapsedOf(number: number): LapsedDelivery | undefined {
    return this.#read(number)?.lapsed;
  }

  /** Call it when the task is delivered again. Returns how many of its leases have expired. */
  endLapse(number: number): number {
    const notes = this.#read(number);
    if (notes?.lapsed !== undefined) this.#write(number, without(notes, "lapsed"));
    return notes?.expiries ?? 0;
  }

  /** Returns whether the delivery with this lease was provisional. */
  maybeEndProvisional(number: number, lease: number): boolean {
    const notes = this.#read(number);
    if (notes?.provisionalLease !== lease) return false;
    this.#write(number, without(notes, "provisionalLease"));
    return true;
  }

  hasFailures(number: number): boolean {
    return this.failures.has(number) || this.#read(number)?.failures !== undefined;
  }

  slots(ofTask: SlotByNumber): TableSlots[] {
    return [slotsByKey(this.#rows.table, ofTask), ...this.failures.slots(ofTask)];
  }

  /** The size of the notes in a response. */
  bytesOf(number: number): number {
    if (!this.failures.has(number)) return this.#rows.get(number)?.length ?? 0;
    return Buffer.byteLength(JSON.stringify(this.of(number)));
  }

  /** The other notes stay. */
  set(number: number, notes: Omit<TaskNotes, "failures">): void {
    this.#write(number, { ...this.#read(number), ...notes });
  }

  /** Most tasks of a pop have no other note, so their rows are equal. */
  setStart(number: number, startedAtMs: number): void {
    if (this.#rows.has(number)) return this.set(number, { startedAtMs });
    if (this.#lastStart?.startedAtMs !== startedAtMs)
      this.#lastStart = { startedAtMs, body: Buffer.from(JSON.stringify({ startedAtMs })) };
    this.#rows.put(number, this.#lastStart.body);
  }

  setFailures(number: number, failures: readonly TaskFailure[]): void {
    const { failures: earlier, ...others } = this.#read(number) ?? {};
    if (!supports(this.#context.level(), "sharedFailures"))
      return this.#write(number, { ...others, failures });
    this.failures.put(number, failures);
    if (earlier !== undefined) this.#write(number, others);
  }

  remove(number: number): void {
    this.#rows.maybeRemove(number);
    this.failures.remove(number);
  }

  #read(number: number): TaskNotes | undefined {
    const json = this.#rows.get(number);
    return json && (JSON.parse(json.toString()) as TaskNotes);
  }

  #write(number: number, notes: TaskNotes): void {
    const { failures, progress, startedAtMs, losses, lossesInRow, provisionalLease, runKey } =
      notes;
    const json = JSON.stringify({
      failures,
      progress,
      startedAtMs,
      ...(losses !== 0 && { losses, lossesInRow }),
      provisionalLease,
      expiries: notes.expiries,
      lapsed: notes.lapsed,
      runKey,
    });
    if (json === "{}") this.#rows.maybeRemove(number);
    else this.#rows.put(number, Buffer.from(json));
  }
}
