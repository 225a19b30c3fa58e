/**
 * What each call of a run has done so far, according to all events, skipped or not. The replay sees
 * only the applied events, but a skipped attempt has still happened.
 */
import { must } from "../../../../base/assert.ts";
import {
  type CallEvent,
  type HistoryEvent,
  callOfKey,
  decodeEvent,
  keyOfCall,
} from "../../../../protocol/workflow-history.ts";
import { textOf } from "../../../values.ts";
import { GivenOutcomes } from "./given-outcomes.ts";

type Rewind = Extract<HistoryEvent, { event: "rewind" }>;

export interface PastCall {
  /** The place of its last event, or of the last note about it. */
  last: number;
  cause?: number | undefined;
  /** It may have acted with its current idempotency key, and has no result. */
  isInDoubt: boolean;
  /** It was open without a record before a retry, so no dry run has listed it. */
  isUnrecorded?: boolean;
  /** A cancel has something to stop or undo for it. */
  needsStop: boolean;
  /** The place of its last outcome. */
  endedAt?: number;
  /** The same if that was an error. `from` clears it, since the later calls then get new values. */
  failedAt?: number | undefined;
  /** Its last attempt: the place of the event, and the sequence number of the call's cause. */
  used?: { readonly place: number; readonly sequence: number };
  /** The first retry that has kept its events, and its cause until then. */
  kept?: { readonly place: number; readonly cause: number | undefined } | undefined;
}

export class PastCalls {
  readonly byKey = new Map<string, PastCall>();
  /** The calls that the last retry has named, until they have begun or ended. */
  readonly named = new Set<string>();
  /** The places of the `failed` and `rewind` events. */
  readonly retries: number[] = [];
  /** The places that the `failed` events skip. */
  readonly plainSkips = new Set<number>();
  #rewind: Rewind | undefined;
  #rewindPlace = -1;
  /** For each place: the key of its call, and the cause of that call. */
  readonly #origins: { readonly key: string; readonly cause?: number | undefined }[] = [];
  readonly #given = new GivenOutcomes();

  get hasRewind(): boolean {
    return this.#rewind !== undefined;
  }

  /** The place of the last `rewind` event, or -1. */
  get rewindPlace(): number {
    return this.#rewindPlace;
  }

  /** Whether the last `rewind` event came from `only`. */
  get isOnly(): boolean {
    return this.#rewind?.isOnly === true;
  }

  /** Reads the records that are new. It decodes them itself, since the code may change its values. */
  follow(records: readonly Uint8Array[], earlier: readonly HistoryEvent[]): void {
    for (let place; (place = this.#origins.length) + 1 < records.length;) {
      const event = decodeEvent(textOf(must(records[place + 1])), earlier);
      if ("type" in event) this.#addOfCall(event, place);
      else this.#addOfRun(event, place);
    }
  }

  /** Whether a result that the code had at the call's last attempt has changed by this new cause. */
  followsChange({ used }: PastCall, cause: number): boolean {
    return (
      used !== undefined &&
      this.#given.hasChanged({ earlier: used.sequence, now: this.#given.sequenceOf(cause) })
    );
  }

  /** Whether two causes are outcomes of different calls. False if either is unknown. */
  areOfDifferentCalls(first: number | undefined, second: number | undefined): boolean {
    const seen = new Set<number>();
    for (
      let [a, b] = [first, second];
      a !== undefined && b !== undefined && a !== b && !seen.has(a);
    ) {
      const [ofA, ofB] = [this.#origins[a], this.#origins[b]];
      if (ofA === undefined || ofA.key !== ofB?.key) return true;
      // Calls of one name are the same only if their own causes are.
      if (!this.sharesName(ofA.key)) return false;
      seen.add(a);
      [a, b] = [ofA.cause, ofB.cause];
    }
    return false;
  }

  sharesName(key: string): boolean {
    const call = callOfKey(key);
    return call.occurrence > 1 || this.byKey.has(keyOfCall({ ...call, occurrence: 2 }));
  }

  #addOfCall(event: CallEvent, place: number): void {
    const key = keyOfCall(event);
    const call = this.#use(key, place, event.cause);
    call.isInDoubt = event.event !== "done";
    call.isUnrecorded = false;
    call.needsStop ||= event.hasUndo === true || event.type === "child" || event.type === "task";
    this.#origins.push({ key, cause: call.cause });
    if (event.event !== "attempt") this.named.delete(key);
    const hasEnded = event.event === "done" || event.event === "timeout" || event.event === "error";
    if (hasEnded) call.failedAt = event.event === "error" ? place : undefined;
    if (!hasEnded || event.type === "scope" || event.type === "undo")
      return this.#given.give(place);
    const text = event.event === "done" ? JSON.stringify([event.signal, event.value]) : event.event;
    this.#given.give(place, { key, result: event.event === "error" ? undefined : text });
    call.endedAt = place;
  }

  #addOfRun(event: Exclude<HistoryEvent, CallEvent>, place: number): void {
    this.#origins.push({ key: `${event.event}:${"scope" in event ? event.scope : ""}` });
    if (event.event === "started") this.#use(event.call, place, undefined).needsStop = true;
    else if (event.event === "unrecorded")
      for (const [key, cause] of Object.entries(event.causes)) {
        const isListed = this.byKey.get(key)?.isInDoubt === true;
        this.#use(key, place, cause).isUnrecorded ||= !isListed;
      }
    else if (event.event === "reuse")
      for (const [index, at] of event.places.entries()) {
        this.#touch(must(this.#origins[at]).key, place).cause = event.causes[index];
        this.#given.give(at);
      }
    else if (event.event === "adopt") for (const key of event.calls) this.#touch(key, place);
    else if (event.event === "rewind") this.#addRewind(event, place);
    else if (event.event === "failed") {
      this.retries.push(place);
      this.named.clear();
      for (const at of event.skips) this.plainSkips.add(at);
    }
    this.#given.give(place);
    if (event.event === "renew" || event.event === "rewind")
      for (const key of event.renews)
        Object.assign(this.byKey.get(key) ?? {}, { isInDoubt: false, needsStop: false });
  }

  #addRewind(event: Rewind, place: number): void {
    const callAt = (at: number) => this.byKey.get(this.#origins[at]?.key ?? "") ?? [];
    const kept = new Set(event.keeps?.flatMap(callAt));
    for (const call of event.skips.flatMap(callAt)) if (!kept.has(call)) call.kept = undefined;
    for (const call of kept) call.kept ??= { place, cause: call.cause };
    if (event.isOnly === undefined)
      for (const call of this.byKey.values()) call.failedAt = undefined;
    this.#given.skip(event.skips);
    this.#rewind = event;
    this.#rewindPlace = place;
    this.retries.push(place);
    this.named.clear();
    for (const key of event.named ?? []) this.named.add(key);
  }

  /** Puts the call in doubt. Without a `cause`, it may depend on every event before its first attempt. */
  #use(key: string, place: number, cause: number | undefined): PastCall {
    const call = this.#touch(key, place);
    const known = cause === undefined && call.isInDoubt ? call.used?.sequence : undefined;
    call.used = { place, sequence: known ?? this.#given.sequenceOf(cause ?? place - 1) };
    call.cause = cause ?? call.cause;
    call.isInDoubt = true;
    return call;
  }

  #touch(key: string, place: number): PastCall {
    const call = this.byKey.get(key) ?? { last: place, isInDoubt: false, needsStop: false };
    this.byKey.set(key, call);
    call.last = place;
    return call;
  }
}
