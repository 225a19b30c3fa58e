/**
 * A worker's view of one run: its unwritten records and known signals. Records are buffered until
 * something needs them to be durable. So a run's last step shares a write with its end, and a sleep
 * with the turn that stores the run.
 */
import { assert, must } from "../../../../base/assert.ts";
import { TrubaError } from "../../../../base/errors.ts";
import { type Graces, withGrace } from "../../../../protocol/graces.ts";
import type {
  AnyRequest,
  DeliveredSession,
  RequestOf,
  ResponseOf,
} from "../../../../protocol/verbs/requests.ts";
import type { RunningStep } from "../../../../protocol/results/workflow-results.ts";
import type { DeliveredRun, RunSignal } from "../../../../protocol/verbs/workflow-fields.ts";
import { type Caller, type FullNodeWait, refusedCode } from "../../../caller.ts";
import type { HeldSession } from "../../../sessions/held-session.ts";
import type { SessionKeeper } from "../../../sessions/session-keeper.ts";
import { Unstored } from "../../../sessions/next-operation.ts";
import type { RunRecords } from "./run-records.ts";
import type { Slice, Unwritten, UnwrittenEntries } from "./unwritten.ts";

export type TurnEnd = Pick<RequestOf<"workflow.turn">, "next" | "untilMs" | "data" | "version"> & {
  readonly handled?: Handled;
};

type Mutable<Fields> = { -readonly [Name in keyof Fields]: Fields[Name] };

type Handled = readonly { readonly workflow: string; readonly id: string }[];

/** The names of this many children always fit a turn. */
const handledPerTurn = 1_024;

export class Turns {
  readonly silenceMs: number;
  /** Unused signals, oldest first. */
  readonly signals = new Set<RunSignal>();
  /** Of those, the latest end of each child by its id, and the first reply of each task. */
  readonly ends = new Map<string, RunSignal>();
  /** Of those, the questions. */
  readonly questions = new Set<RunSignal>();
  cancelRequest: RunSignal | undefined;
  /** The graces of the cancel. A further cancel may shorten them. */
  cancelGraces: Graces = {};
  /** The log time up to which all signals are known. Deadlines are compared only with this time. */
  knownAtMs: number;
  /** When ownership was last confirmed, by {@link nowMs}. It lasts for one silence timeout. */
  heldAtMs: number;
  /** The number of signals received so far, including used ones. */
  seen: number;
  /** The last response has counted signals that it did not contain. */
  hasUnfetched = false;
  /** The history, including unwritten records. */
  readonly records: readonly Uint8Array[];
  readonly #unwritten: UnwrittenEntries;
  readonly #keeper: SessionKeeper;
  readonly #caller: Caller;
  readonly #held: HeldSession;
  readonly #records: RunRecords;
  readonly #onFull: (error: unknown, tries: number) => void;
  #isStale = false;
  #running: readonly RunningStep[] = [];
  #unwrittenAttempts: string | undefined;
  #hasSeenCancel = false;
  #inFlight: Promise<unknown> | undefined;

  /** `onFull` is called each time a full node refuses a write, and may throw to give up. */
  constructor(
    parts: {
      keeper: SessionKeeper;
      held: HeldSession;
      records: RunRecords;
      unwritten: UnwrittenEntries;
      silenceMs: number;
      onFull: (error: unknown, tries: number) => void;
    },
    { run }: DeliveredSession,
  ) {
    this.#keeper = parts.keeper;
    this.#caller = parts.keeper.caller;
    this.#held = parts.held;
    this.#onFull = parts.onFull;
    const { atMs, sent, signals, questions }: DeliveredRun = must(run);
    this.#receive(signals, questions);
    this.knownAtMs = atMs;
    // This time is the node's, and the worker's estimate may lag behind it.
    this.silenceMs = parts.silenceMs;
    this.heldAtMs = atMs - parts.silenceMs / 2;
    this.seen = sent;
    this.#records = parts.records;
    this.records = parts.records.all;
    this.#unwritten = parts.unwritten;
  }

  /** The size of {@link records}. */
  get bytes(): number {
    return this.#records.bytes;
  }

  /** Whether a record is unwritten. Nothing depends on events. */
  get hasUnwritten(): boolean {
    return this.#unwritten.hasRecords || this.#unwrittenAttempts !== undefined;
  }

  /** The estimated log time. */
  get nowMs(): number {
    return Math.max(this.knownAtMs, Math.floor(this.#caller.channel.serverNowMs()));
  }

  /** The node may know more than {@link signals} and {@link knownAtMs} show. */
  get isStale(): boolean {
    return this.#isStale;
  }

  /** Asks for a write even if no record is unwritten. */
  markStale(): void {
    this.#isStale = true;
  }

  /** Sets the steps that the next writes name as running. */
  nameRunning(steps: readonly RunningStep[]): void {
    this.#running = steps;
  }

  /** Replaces the note of `counted-attempts.ts` with the next write. */
  noteAttempts(counts: string): void {
    this.#unwrittenAttempts = counts;
  }

  add(entry: Unwritten): void {
    this.#unwritten.add(entry);
    this.#count(entry);
  }

  /** Adds a reply that needs no record. `used` is its question, if that is still pending. */
  addReply(reply: string, used?: RunSignal): void {
    this.#unwritten.add({ reply, used });
    if (used !== undefined) this.#use(used);
  }

  /** A result depends on the turn in flight, so closing the database must wait for that turn. */
  resultWaits(): void {
    if (this.#inFlight !== undefined) void this.#caller.trackResult(this.#inFlight);
  }

  /** Writes all records, and learns of new signals. */
  async flush(): Promise<void> {
    do await this.#writeNext();
    while (this.hasUnwritten);
  }

  /** Writes the records in one group with `requests`. Flush first. */
  async writeWith(entries: readonly Unwritten[], requests: readonly AnyRequest[]): Promise<void> {
    assert(!this.hasUnwritten, "a group is sent before an earlier record is written");
    await this.#send({ entries, output: undefined }, {}, requests);
    for (const entry of entries) this.#count(entry);
  }

  /**
   * Writes all records and releases the run. If the node rejects that because of an unseen signal,
   * fetches the signals and returns false. `last` is written only together with the end.
   */
  async leave(end: TurnEnd, last?: Unwritten): Promise<boolean> {
    // The caller's decision rests on the signals seen so far, not on those the next writes fetch.
    const { seen } = this;
    if (end.handled !== undefined) end = { ...end, handled: await this.#sendAhead(end.handled) };
    let slice;
    while (!(slice = this.#unwritten.next()).isAll) await this.#writeNext();
    try {
      await this.#send(
        last === undefined ? slice : { ...slice, entries: [...slice.entries, last] },
        { seen, ...end },
      );
    } catch (error) {
      if (!(error instanceof TrubaError) || refusedCode(error) !== "SIGNALLED") throw error;
      await this.flush();
      return false;
    }
    this.#keeper.end(this.#held, "stored");
    return true;
  }

  /**
   * Fails the run after the node has refused a write for its contents. Finished steps must not run
   * again, so their records are written if they can be, without the children that may be at fault.
   */
  async failAfterRefusal(data: string): Promise<void> {
    this.#unwritten.retain(({ child }) => child === undefined);
    await this.flush().catch((error: unknown) => {
      if (!(error instanceof Unstored)) throw error;
      this.#unwritten.retain(() => false);
    });
    for (let hasLeft = false; !hasLeft;) hasLeft = await this.leave({ next: "failed", data });
  }

  /** Repeats a write for as long as the node is full. Rejects with `Unstored` if it is invalid. */
  persistently<T>(write: (fullWait: FullNodeWait) => Promise<T>): Promise<T> {
    return this.#keeper.recordStep(() => this.#caller.whileFull(write, this.#onFull, this.#held));
  }

  #receive(signals: readonly RunSignal[], questions: readonly RunSignal[] | undefined): void {
    const all = questions ? [...signals, ...questions].sort((a, b) => a.index - b.index) : signals;
    for (const signal of all) {
      this.signals.add(signal);
      if (signal.type === "cancel") this.#receiveCancel(signal);
      else if (signal.type === "question") this.questions.add(signal);
      else if (signal.type === "task" ? !this.ends.has(signal.name) : signal.type !== "signal")
        this.ends.set(signal.name, signal);
    }
  }

  #receiveCancel(request: RunSignal): void {
    this.cancelGraces = withGrace(this.cancelGraces, request);
    // The record of the first request answers the later ones too, even while it is unwritten.
    if (!this.#hasSeenCancel) this.cancelRequest = request;
    this.#hasSeenCancel = true;
  }

  #use(used: RunSignal): void {
    this.signals.delete(used);
    this.questions.delete(used);
    if (used === this.cancelRequest) this.cancelRequest = undefined;
    if (this.ends.get(used.name) === used) this.ends.delete(used.name);
  }

  #count({ record, used }: Unwritten): void {
    if (used !== undefined) this.#use(used);
    this.#records.add(record);
  }

  /** Returns the handled children that are left for the last turn. */
  async #sendAhead(children: Handled): Promise<Handled> {
    for (let at = handledPerTurn; at < children.length; at += handledPerTurn)
      await this.#send(
        { entries: [], output: undefined },
        { handled: children.slice(at, at + handledPerTurn) },
      );
    return children.slice(0, handledPerTurn);
  }

  async #writeNext(): Promise<void> {
    const slice = this.#unwritten.next();
    await this.#send(slice, {});
    this.#unwritten.confirm(slice);
  }

  async #send(
    { entries, output }: Pick<Slice, "entries" | "output">,
    { handled, ...end }: TurnEnd & { readonly seen?: number },
    others: readonly AnyRequest[] = [],
  ): Promise<void> {
    const { session, epoch } = this.#held;
    const request: Mutable<RequestOf<"workflow.turn">> = {
      session,
      epoch,
      seen: this.seen,
      ...end,
    };
    const requests: AnyRequest[] = [{ verb: "workflow.turn", request }, ...others];
    const records: Uint8Array[] = [];
    const used: number[] = [];
    const replies: string[] = [];
    for (const entry of entries) {
      if (entry.record !== undefined) records.push(entry.record);
      if (entry.used !== undefined) used.push(entry.used.index);
      if (entry.reply !== undefined) replies.push(entry.reply);
      if (entry.needsRules3) request.rules = 3;
      if (entry.child !== undefined)
        requests.push({ verb: "workflow.start", request: entry.child });
    }
    if (records.length > 0) request.records = records;
    if (used.length > 0) request.used = JSON.stringify(used);
    if (replies.length > 0) request.replies = replies.join("\n");
    if (output !== undefined) request.output = output;
    if (this.#unwrittenAttempts !== undefined) request.attempts = this.#unwrittenAttempts;
    if (handled !== undefined) request.handled = JSON.stringify(handled);
    if (this.#running.length > 0 && end.next === undefined)
      request.running = JSON.stringify(this.#running);
    const sentAtMs = this.nowMs;
    const wasStale = this.#isStale;
    // A notice that arrives from now on may be newer than the response.
    this.#isStale = false;
    try {
      const [answer] = await this.persistently(async (fullWait) => {
        this.#held.mustBeHeld();
        const options = { fullWait, extraMs: this.#held.extraRetryMs };
        if (requests.length > 1)
          return this.#caller.trackResult(this.#caller.atomic(requests, options));
        const turn = this.#caller.call("workflow.turn", request, options);
        this.#inFlight = turn;
        // The node releases the runs of a closed client by itself.
        if (this.hasUnwritten || (end.next ?? "release") !== "release") this.resultWaits();
        return [await turn];
      });
      this.#learn(answer as ResponseOf<"workflow.turn">);
      this.heldAtMs = sentAtMs;
      if (this.#unwrittenAttempts === request.attempts) this.#unwrittenAttempts = undefined;
    } catch (error) {
      this.#isStale ||= wasStale;
      throw error;
    } finally {
      this.#inFlight = undefined;
    }
  }

  /** The response to a retried request has no signals, so the next turn must fetch them. */
  #learn({ atMs, sent, signals, questions }: ResponseOf<"workflow.turn">): void {
    this.#held.noteHeartbeat(this.#caller.channel.serverNowMs());
    this.hasUnfetched = signals === undefined && sent > this.seen;
    if (this.hasUnfetched) {
      this.#isStale = true;
      return;
    }
    this.#receive(signals ?? [], questions);
    this.seen = sent;
    this.knownAtMs = atMs;
  }
}
