/**
 * The events of runs: the values that their steps emit, and the end of each attempt. A call has at
 * most one open attempt, which ends with `commit` or `discard`. Going back discards it later.
 *
 *     key of a row     f64 output key of the run, u32 place
 *     place 0          the {@link Head}, as JSON
 *           1 + number (modulo 2^32 - 1)    an event: u8 type, u32 attempt, f64 first event of the
 *                      attempt, u8 bytes of the call's key, key, JSON
 *
 * A second table repeats the commits of the current history, in the same layout. Going back needs
 * them even if the events were dropped, since a reader may still show those.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { RequestOf, ResponseOf } from "../../protocol/requests.ts";
import { callOfKey, labelOfCall } from "../../protocol/workflow-history.ts";
import { type OutputEvent, outputTypes } from "../../protocol/workflow-verbs.ts";
import type { State } from "../../state/state.ts";
import type { TableSlots } from "../row-slots.ts";
import { SessionRecords } from "../sessions/session-records.ts";
import { type RunRow, extended, slotOfRun } from "./run-row.ts";
import type { WorkflowRows } from "./workflow-rows.ts";

const eventsTableId = 41;
const commitsTableId = 42;
const callAt = 14;

/** An event as a worker sends it. `data` is JSON, or empty. */
export interface NewOutput {
  readonly type: OutputEvent["type"];
  readonly call: string;
  readonly attempt: number;
  readonly data: string;
}

interface OutputAttempt {
  readonly call: string;
  readonly attempt: number;
  readonly first: number;
}

interface Head {
  readonly key: number;
  readonly slot: number;
  /** The events after this number are kept, up to `last`. */
  dropped: number;
  last: number;
  bytes: number;
  commits: number;
  readonly open: OutputAttempt[];
}

export class RunOutput {
  /** Called when a run has new events. Runs during apply, so it must defer work. */
  onAdded: ((run: RunRow) => void) | undefined;
  readonly #events: SessionRecords;
  readonly #commits: SessionRecords;
  readonly #workflows: WorkflowRows;

  constructor(state: State, workflows: WorkflowRows) {
    this.#events = new SessionRecords(state, eventsTableId);
    this.#commits = new SessionRecords(state, commitsTableId);
    this.#workflows = workflows;
  }

  slots(): TableSlots[] {
    return [this.#events, this.#commits].map((rows) =>
      rows.slots((key) => must(this.#head(key)).slot),
    );
  }

  lastOf({ extension }: RunRow): number | undefined {
    return this.#head(extension.outputKey)?.last;
  }

  bytesOf({ extension }: RunRow): number {
    return this.#head(extension.outputKey)?.bytes ?? 0;
  }

  /** Returns the run with its output key, for the caller to store. */
  add(given: RunRow, events: readonly NewOutput[]): RunRow {
    if (events.length === 0) return given;
    const run = given.extension.outputKey === 0 ? this.#begin(given) : given;
    this.#change(run, (head) => {
      for (const event of events) this.#addOne(head, event);
    });
    return run;
  }

  /** For a run that has left its worker. */
  discardOpen(run: RunRow): void {
    this.#change(run, (head) => {
      for (const attempt of head.open.splice(0)) this.#append(head, encode("discard", attempt));
    });
  }

  /** Discards the committed attempts of the calls with these keys. */
  discardCommitted(run: RunRow, calls: ReadonlySet<string>): void {
    this.#change(run, (head) => {
      const commits = this.#commits.read(head.key, head.commits);
      this.#forgetCommits(head);
      for (const row of commits) {
        const attempt = attemptIn(row);
        if (calls.has(attempt.call)) this.#append(head, encode("discard", attempt));
        else this.#commits.put(head.key, head.commits++, row);
      }
    });
  }

  /** For a run that finishes or restarts: its committed values are final. */
  endHistory(run: RunRow): void {
    this.#change(run, (head) => this.#forgetCommits(head));
  }

  /** Drops all events and returns their number. The next event continues their numbers. */
  drop(run: RunRow): number {
    let count = 0;
    this.#change(run, (head) => {
      count = head.last - head.dropped;
      while (head.dropped < head.last) this.#events.maybeRemove(head.key, placeOf(++head.dropped));
      head.bytes = 0;
      this.#forgetCommits(head);
    });
    return count;
  }

  /** Like {@link drop}, and forgets the numbers too. */
  remove(run: RunRow): number {
    const count = this.drop(run);
    this.#events.maybeRemove(run.extension.outputKey, 0);
    return count;
  }

  read(
    { extension: { outputKey }, state }: RunRow,
    { after = 0, count = limits.listMaxCount }: RequestOf<"workflow.events">,
  ): ResponseOf<"workflow.events"> {
    const { dropped = 0, last: newest = 0 } = this.#head(outputKey) ?? {};
    // Such a number is from an earlier run with this id, or from before a restore.
    const isBeyond = after > newest;
    let last = isBeyond ? dropped : Math.max(after, dropped);
    const missed = isBeyond ? Math.max(1, dropped) : last - after;
    const events: OutputEvent[] = [];
    for (
      let bytes = 0;
      last < newest && events.length < count && bytes < limits.runEventsPageBytes;
    ) {
      const row = must(this.#events.get(outputKey, placeOf(++last)));
      events.push(eventIn(row, last));
      bytes += row.length;
    }
    const hasEnded = state === "done" || state === "failed" || state === "cancelled";
    return hasEnded && last === newest
      ? { events, last, missed, ended: state }
      : { events, last, missed };
  }

  #begin(run: RunRow): RunRow {
    this.#store({
      key: run.number,
      slot: slotOfRun(run.id),
      dropped: 0,
      last: 0,
      bytes: 0,
      commits: 0,
      open: [],
    });
    return extended(run, { outputKey: run.number });
  }

  /** No run has more calls than records, so only a faulty worker reaches those two limits. */
  #addOne(head: Head, { type, call, attempt, data }: NewOutput): void {
    const { open } = head;
    let at = open.findIndex((each) => each.call === call);
    if (at < 0 && (type !== "value" || open.length === limits.historyRecordsMaxCount)) return;
    if (at < 0) at = open.push({ call, attempt, first: head.last + 1 }) - 1;
    const row = encode(type, must(open[at]), data);
    this.#append(head, row);
    if (type !== "value") open.splice(at, 1);
    if (type === "commit" && head.commits < limits.historyRecordsMaxCount)
      this.#commits.put(head.key, head.commits++, row);
  }

  #append(head: Head, row: Buffer): void {
    this.#events.put(head.key, placeOf(++head.last), row);
    head.bytes += row.length;
  }

  #forgetCommits(head: Head): void {
    this.#commits.drop(head.key, 0, head.commits);
    head.commits = 0;
  }

  /** Does nothing for a run that has never had events. */
  #change(run: RunRow, change: (head: Head) => void): void {
    const head = this.#head(run.extension.outputKey);
    if (head === undefined) return;
    const { key, last } = head;
    change(head);
    const { eventsBytes = limits.runEventsDefaultBytes } = this.#workflows.settings(run.kind);
    while (head.bytes > eventsBytes) {
      const place = placeOf(++head.dropped);
      head.bytes -= must(this.#events.get(key, place)).length;
      this.#events.maybeRemove(key, place);
    }
    this.#store(head);
    if (head.last > last) this.onAdded?.(run);
  }

  #head(key: number): Head | undefined {
    return key === 0 ? undefined : (JSON.parse(must(this.#events.get(key, 0)).toString()) as Head);
  }

  #store(head: Head): void {
    this.#events.put(head.key, 0, Buffer.from(JSON.stringify(head)));
  }
}

function placeOf(number: number): number {
  return 1 + (number % 0xffff_ffff);
}

function encode(
  type: OutputEvent["type"],
  { call, attempt, first }: OutputAttempt,
  data = "",
): Buffer {
  const row = Buffer.from(" ".repeat(callAt) + call + data);
  row[0] = outputTypes.indexOf(type);
  row.writeUInt32LE(attempt, 1);
  row.writeDoubleLE(first, 5);
  row[callAt - 1] = Buffer.byteLength(call);
  return row;
}

function attemptIn(row: Buffer): OutputAttempt {
  return {
    call: row.toString("utf8", callAt, dataAt(row)),
    attempt: row.readUInt32LE(1),
    first: row.readDoubleLE(5),
  };
}

function eventIn(row: Buffer, number: number): OutputEvent {
  const { call, attempt, first } = attemptIn(row);
  const name = callOfKey(call);
  const step = name.type === "undo" ? `${labelOfCall(name)} (undo)` : labelOfCall(name);
  const type = must(outputTypes[row.readUInt8()]);
  if (type !== "value") return { number, type, step, attempt, first };
  return { number, type, step, attempt, first, data: row.toString("utf8", dataAt(row)) };
}

function dataAt(row: Buffer): number {
  return callAt + row.readUInt8(callAt - 1);
}
