/**
 * The events of runs: the values that their steps emit, and the end of each attempt. A call has at
 * most one open attempt, which ends with `commit` or `discard`.
 *
 * The commits of the current history are also kept apart. Going back must discard them even if
 * their events were dropped, since a reader may still show those.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import { callOfKey, labelOfCall } from "../../protocol/workflow-history.ts";
import type { OutputEvent } from "../../protocol/verbs/workflow-fields.ts";
import type { State } from "../../state/state.ts";
import type { AnswerValues } from "../../values/answer-values.ts";
import type { MachineContext } from "../notices.ts";
import type { TableSlots } from "../row-slots.ts";
import { supports } from "../rule-levels.ts";
import { OutputBases } from "./output-bases.ts";
import type { SentEvent, SentOutput } from "./output-operation.ts";
import {
  type EncodedBlock,
  type EventBlock,
  type Head,
  OutputRows,
  type StoredEvents,
  outputReferences,
  rowsOfBlock,
} from "./output-rows.ts";
import { type OutputOwner, type RunRow, extended, slotOfRun } from "./run-row.ts";
import type { WorkflowRows } from "./workflow-rows.ts";

const commitsTableId = 42;

type Page = ResponseOf<"workflow.events">;

export class RunOutput {
  /** Called when a run has new events. Runs during apply, so it must defer work. */
  onAdded: ((run: number) => void) | undefined;
  /** The number of events that this process has added. */
  addedCount = 0;
  readonly #events: OutputRows;
  readonly #commits: OutputRows;
  readonly #bases: OutputBases;
  readonly #workflows: WorkflowRows;
  readonly #level: () => number;
  readonly #answers: AnswerValues;

  constructor(state: State, workflows: WorkflowRows, context: MachineContext) {
    this.#level = () => context.level();
    this.#answers = context.answers;
    this.#events = new OutputRows(state, outputReferences.id);
    this.#commits = new OutputRows(state, commitsTableId);
    this.#bases = new OutputBases(state);
    this.#workflows = workflows;
  }

  slots(): TableSlots[] {
    return [this.#events, this.#commits, this.#bases].map((rows) =>
      rows.slots((key) => this.#events.head(key).slot),
    );
  }

  /** `undefined` for a run that has never had events. */
  countsOf({ extension: { outputKey } }: OutputOwner): Omit<Head, "open"> | undefined {
    return outputKey === 0 ? undefined : this.#events.head(outputKey);
  }

  /** Gives the run a key for events unless it has one. Returns it, for the caller to store. */
  begin(run: RunRow): RunRow {
    if (run.extension.outputKey !== 0) return run;
    const slot = slotOfRun(run.id);
    const base = this.#bases.assign({ key: run.number, slot });
    const counts = { dropped: base, last: base, lastRow: 0, bytes: 0, commits: 0, received: 0 };
    this.#events.putHead({ key: run.number, slot, ...counts, open: [] });
    return extended(run, { outputKey: run.number });
  }

  /** Skips the events that the run already has. */
  add(run: OutputOwner, { offset, events }: SentOutput): void {
    this.#change(run, (head) => {
      for (let at = Math.max(0, head.received - offset); at < events.length; at++)
        this.#addOne(head, must(events[at]));
      head.received = Math.max(head.received, offset + events.length);
    });
  }

  /** For a run that has left its worker. */
  discardOpen(run: RunRow): void {
    this.#change(run, (head) => {
      for (const of of head.open.splice(0))
        this.#events.append(head, { type: "discard", of, data: "" });
      head.received = 0;
    });
  }

  /** Discards the committed attempts of the calls with these keys. */
  discardCommitted(run: RunRow, calls: ReadonlySet<string>): void {
    this.#change(run, (head) => {
      const commits = Array.from({ length: head.commits }, (_, at) => ({
        ...this.#commits.get(head.key, at + 1),
        data: "",
      }));
      this.#forgetCommits(head);
      for (const commit of commits)
        if (calls.has(commit.of.call)) this.#events.append(head, { ...commit, type: "discard" });
        else this.#commits.put(head.key, ++head.commits, commit);
    });
  }

  /** For a run that finishes or restarts: its committed values are final. */
  endHistory(run: RunRow): void {
    this.#change(run, (head) => this.#forgetCommits(head));
  }

  /** Drops all events and returns the number of rows. The next event continues their numbers. */
  drop(run: RunRow): number {
    const before = this.#events.count;
    this.#change(run, (head) => this.#forgetCommits(head), 0);
    return before - this.#events.count;
  }

  /** Like {@link drop}, for a run that is removed. Its id never gets retired numbers again. */
  remove(run: RunRow, { retiresNumbers }: { readonly retiresNumbers: boolean }): number {
    const { outputKey } = run.extension;
    if (outputKey === 0) return 0;
    const count = this.drop(run);
    if (retiresNumbers) this.#bases.retire(this.#events.head(outputKey));
    this.#events.remove(outputKey, 0);
    return count;
  }

  blocksToOffload(run: RunRow, blockBytes: number): Iterable<EncodedBlock> {
    return this.#events.blocks(this.#events.head(run.extension.outputKey), blockBytes);
  }

  maybeOffload(run: RunRow, block: EventBlock): boolean {
    return this.#events.maybeReplaceByBlock(run.extension.outputKey, block);
  }

  read(
    run: OutputOwner,
    { id, after = 0, count = limits.listMaxCount }: RequestOf<"workflow.events">,
  ): Page {
    const { extension, state } = run;
    const { dropped = 0, last: newest = 0, lastRow = 0 } = this.countsOf(run) ?? {};
    const base = this.#bases.of(extension.outputKey);
    const start = after === 0 ? base : after;
    // Such a number is from an earlier run with this id, or from before a restore.
    const isForeign = start < base || start > newest;
    let last = isForeign ? dropped : Math.max(start, dropped);
    const missed = isForeign ? Math.max(1, dropped - base) : last - start;
    const events: OutputEvent[] = [];
    const end = Math.min(newest, last + count);
    for (let length = 0; last < end && length < limits.runEventsPageLength;) {
      const found = this.#events.from(extension.outputKey, last + 1, Math.min(last + 1, lastRow));
      if ("reference" in found) {
        const until = Math.min(end, found.first + found.count - 1);
        const page = { events, last: until, missed, ...endOfPage(until < newest, state) };
        return this.#filledFrom(found, page, { id, after: last });
      }
      for (const event of eventsOfRow(found, last + 1).slice(0, end - last)) {
        events.push(event);
        length += event.data?.length ?? 0;
        last++;
      }
    }
    return { events, last, missed, ...endOfPage(last < newest, state) };
  }

  /** Damaged events count as missed, so that a reader gets to those that follow. */
  #filledFrom(
    { first, reference }: EventBlock,
    page: { readonly events: OutputEvent[]; readonly last: number; missed: number },
    { id, after }: { readonly id: string; readonly after: number },
  ): Page {
    const bytes = this.#answers.copy(reference, "run", id);
    const fill = (): void => {
      const all: OutputEvent[] = [];
      for (const row of rowsOfBlock(bytes)) all.push(...eventsOfRow(row, first + all.length));
      page.events.push(...all.filter(({ number }) => number > after && number <= page.last));
    };
    if (!this.#answers.mustWait) fill();
    else
      this.#answers.afterReads((damageOf) => {
        if (damageOf([bytes]) === undefined) fill();
        else page.missed += page.last - after;
      });
    return page;
  }

  /** No run has more calls than records, so only a faulty worker reaches those two limits. */
  #addOne(head: Head, { type, call, attempt, data }: SentEvent): void {
    const { open } = head;
    let at = open.findIndex((each) => each.call === call);
    if (at < 0 && (type !== "value" || open.length === this.#callsMaxCount)) return;
    if (at < 0) at = open.push({ call, attempt, first: head.last + 1 }) - 1;
    const event = { type, of: must(open[at]), data };
    this.#events.append(head, event);
    if (type !== "value") open.splice(at, 1);
    if (type === "commit" && head.commits < this.#callsMaxCount)
      this.#commits.put(head.key, ++head.commits, event);
  }

  get #callsMaxCount(): number {
    return supports(this.#level(), "largeHistories")
      ? limits.historyCapacityCount
      : limits.historyRecordsMaxCount;
  }

  #forgetCommits(head: Head): void {
    while (head.commits > 0) this.#commits.remove(head.key, head.commits--);
  }

  /** Does nothing for a run that has never had events. */
  #change(run: OutputOwner, change: (head: Head) => void, keptBytes?: number): void {
    if (run.extension.outputKey === 0) return;
    const head = this.#events.head(run.extension.outputKey, true);
    const { last } = head;
    const maxBytes = keptBytes ?? this.#workflows.eventsBytes(run.kind);
    change(head);
    this.#events.dropBeyond(head, maxBytes);
    this.#events.putHead(head);
    this.addedCount += head.last - last;
    if (head.last > last) this.onAdded?.(run.number);
  }
}

function endOfPage(hasMore: boolean, state: RunRow["state"]): Pick<Page, "more" | "ended"> {
  if (hasMore) return { more: true };
  return state === "done" || state === "failed" || state === "cancelled" ? { ended: state } : {};
}

function eventsOfRow({ type, of, data: texts }: StoredEvents, from: number): OutputEvent[] {
  const { attempt, first } = of;
  const step = stepOf(of.call);
  return texts.map((data, at) =>
    type === "value"
      ? { number: from + at, type, step, attempt, first, data }
      : { number: from + at, type, step, attempt, first },
  );
}

function stepOf(call: string): string {
  const name = callOfKey(call);
  return name.type === "undo" ? `${labelOfCall(name)} (undo)` : labelOfCall(name);
}
