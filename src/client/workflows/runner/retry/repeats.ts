/**
 * The worker's part of a retry that has named calls (`machines/workflows/retry/retry-plan.ts`). It
 * gives kept events back to the calls that the code makes again, and renews the key of a failed
 * call that may now be about something else. Each decision is recorded as a note, which replays
 * follow.
 */
import { must } from "../../../../base/assert.ts";
import { TrubaError } from "../../../../base/errors.ts";
import {
  type CallName,
  callOfKey,
  decodeEvent,
  keyOfCall,
  undoOfCall,
} from "../../../../protocol/workflow-history.ts";
import { type Call, hasUndo, type Scope, stopperOf } from "../calls/call-tree.ts";
import { callText } from "../calls/asks.ts";
import type { CallOutcome, HistoryWriter } from "../history/history-writer.ts";
import type { PastCall, PastCalls } from "./past-calls.ts";
import type { Replay } from "../replay/replay.ts";
import type { RetriedCalls } from "./retried-calls.ts";
import type { RunKeys } from "../calls/run-keys.ts";
import type { Turns } from "../history/turns.ts";
import type { KeptEvents } from "./kept-events.ts";

interface RepeatsParts {
  readonly replay: Replay;
  readonly retried: RetriedCalls;
  readonly turns: Turns;
  readonly history: HistoryWriter;
  readonly keys: RunKeys;
  readonly report: (error: unknown, call: CallName) => void;
  /** Works on the stop of a scope. Returns whether anything has changed. */
  advanceStop(scope: Scope): Promise<boolean>;
}

/** A sleep's deadline and its record read the clock one after the other. */
const sleepToleranceMs = 100;
/** A note lists at most this many events or calls, so that it fits a record. */
const noteMaxCount = 2_000;

export class Repeats {
  readonly #parts: RepeatsParts;
  readonly #past: PastCalls;
  readonly #undecided: Set<Call>;
  readonly #unchecked: Call[];
  readonly #kept: KeptEvents;
  readonly #held = new Set<Call>();

  constructor(parts: RepeatsParts) {
    this.#parts = parts;
    this.#past = parts.retried.past;
    this.#undecided = parts.retried.undecided;
    this.#unchecked = parts.retried.unchecked;
    this.#kept = parts.retried.kept;
    parts.history.amend = (call, happened) => this.#withFormerValues(call, happened);
  }

  /** A call that the retry has named runs even if another failure has ended the code. */
  isNamed({ key }: Call): boolean {
    return this.#past.named.has(key);
  }

  /** Whether the call must not start yet, since its key may belong to a call that is still to come. */
  isHeld(call: Call): boolean {
    return this.#held.has(call);
  }

  /** Whether any worker may have held the call, given the records so far. */
  mayHold(call: Call): boolean {
    this.#follow();
    return this.#isDisplaced(call);
  }

  /** Call it before any call starts or begins. Returns whether anything has changed. */
  async advance(): Promise<boolean> {
    const { replay, turns } = this.#parts;
    this.#follow();
    if (replay.end?.isAbrupt && turns.cancelRequest === undefined) return false;
    return (await this.#reuse()) || this.#renew();
  }

  /** A step may have acted without a record, if its worker was lost or its result did not fit. */
  async noteUnrecorded(retryPlace: number): Promise<void> {
    const { replay, history } = this.#parts;
    this.#follow();
    const before = await replay.callsBefore(retryPlace);
    const hasDropped = replay.order.events.some((event) => "hasUnrecorded" in event);
    const steps = [...before.keys()].filter(({ type, state, key, places }) => {
      if (type !== "step" || replay.calls.open.has(key)) return false;
      const past = this.#past.byKey.get(key);
      // The records of version 0.6.0 lack the cause, which tells calls of one name apart.
      return past?.isUnsettled === true
        ? past.cause === undefined && this.#past.sharesName(key)
        : state !== "closed" || (hasDropped && places.length === 0);
    });
    const causes = Object.fromEntries(steps.map(({ key, cause }) => [key, cause]));
    if (steps.length > 0) await history.addOfRun({ event: "unrecorded", causes });
  }

  /** For a cancel: opens the calls that a retry has left without code. False if there are none. */
  async maybeAdopt(): Promise<boolean> {
    const { replay, history } = this.#parts;
    const { calls, order, undos } = replay;
    const past = this.#past;
    this.#follow();
    const owned = new Set(undos.stack.map(({ of }) => keyOfCall(undoOfCall(of))));
    const orphans = [...past.byKey].flatMap(([key, { last, needsStop, isUnsettled }]) => {
      const name = callOfKey(key);
      const undo = keyOfCall(undoOfCall(name));
      const isLeft =
        order.keptOf(key).length > 0 ? !calls.open.has(key) : isUnsettled && !calls.hasMade(name);
      const isUndone = owned.has(undo) || (past.byKey.get(undo)?.last ?? -1) > last;
      const place = past.retries.find((at) => at > last);
      return needsStop && isLeft && !isUndone && place !== undefined ? { key, place } : [];
    });
    for (const place of new Set(orphans.map((each) => each.place))) {
      const keys = orphans.filter((each) => each.place === place).map(({ key }) => key);
      for (const part of partsOf(keys))
        await history.addOfRun({ event: "adopt", place, calls: part });
      for (const call of keys.filter((key) => !calls.open.has(key) && this.#mayLeaveEffect(key)))
        await history.addOfRun({ event: "started", call, lost: "code" });
    }
    return orphans.length > 0;
  }

  #follow(): void {
    this.#past.follow(this.#parts.turns.records, this.#parts.replay.order.events);
  }

  #mayLeaveEffect(key: string): boolean {
    const { events } = this.#parts.replay.order;
    const place = events.findLastIndex((event) => "type" in event && keyOfCall(event) === key);
    const last = events[place];
    // The cancel of a blocked run has stopped the calls that it skips by a `failed` event.
    const skipper = events.findLast((event) => "skips" in event && event.skips.includes(place));
    return skipper?.event === "rewind" && (last?.event !== "done" || last.hasUndo === true);
  }

  /**
   * The calls that followed a failure may have used the time or a UUID, even in their names. They
   * get the same values after the call's next outcome, if a trial shows that no other call would.
   */
  async #withFormerValues(call: Call, happened: CallOutcome): Promise<CallOutcome> {
    const { replay, turns, history } = this.#parts;
    const { order, values } = replay;
    const { failedAt } = this.#past.byKey.get(call.key) ?? {};
    const isOutcome = happened.event === "done" || happened.event === "error";
    if (!isOutcome || failedAt === undefined || !values.wereUsedAfter(failedAt)) return happened;
    const amended = { ...happened, valuesOf: failedAt };
    const entry = history.entry(call, amended);
    if (entry === undefined) return happened;
    const next = await replay.callsAfter(
      call,
      decodeEvent(entry.text, order.events),
      turns.records,
    );
    const hadThem = ({ key }: Call): boolean =>
      values.areShared(this.#past.byKey.get(key)?.cause ?? -1, failedAt);
    return next.length > 0 && next.every(hadThem) ? amended : happened;
  }

  async #reuse(): Promise<boolean> {
    const { replay, history } = this.#parts;
    const note = { places: [] as number[], causes: [] as number[] };
    const passed = new Set<Call>();
    // The former order gives races their former winners.
    const fits = (call: Call, place: number): boolean =>
      !passed.has(call) && this.#fits(call, place);
    this.#unchecked.length = 0;
    if (!this.#checkCalls(this.#undecided)) return false;
    for (
      let next;
      this.#checkCalls(this.#unchecked.splice(0)) && (next = this.#kept.first(fits));
    ) {
      if (note.places.length === noteMaxCount) break;
      const { call, place } = next;
      if (call.inner?.stop === undefined) {
        note.places.push(place);
        note.causes.push(call.cause);
        must(this.#past.byKey.get(call.key)).cause = call.cause;
        await replay.reuse(place);
      } else if (note.places.length > 0) break;
      // The scope ended before the later events, so its stop goes first if it can. Other
      // scopes must wait, since their calls may still have kept results.
      else if (await this.#parts.advanceStop(call.inner)) return true;
      else passed.add(call);
    }
    if (note.places.length > 0) await history.addOfRun({ event: "reuse", ...note });
    return note.places.length > 0;
  }

  #fits(call: Call, place: number): boolean {
    const event = must(this.#parts.replay.order.events[place]);
    const { inner } = call;
    if (!("deadline" in call)) return true;
    if (stopperOf(call) !== undefined) return false;
    // All sleeps have one name.
    if (call.type === "sleep" && event.event === "begun")
      return Math.abs(call.deadline(event.atMs) - must(event.untilMs)) <= sleepToleranceMs;
    if (inner === undefined) return true;
    if (event.event === "begun" || event.event === "timeout") return inner.state === "open";
    return (
      inner.stop !== undefined ||
      (inner.state === "settled" && inner.hasReturned === (event.event === "done"))
    );
  }

  /** Fails the run before a call that could be taken for another. False if it has done so. */
  #checkCalls(calls: Iterable<Call>): boolean {
    const { replay, turns } = this.#parts;
    if (turns.cancelRequest !== undefined) return true;
    for (const call of calls) {
      if (call.places.length > 0 || call.state === "closed") continue;
      const text = this.#doubtAbout(call);
      if (text === undefined) continue;
      replay.overrule(new TrubaError("RUNSTATE", text));
      return false;
    }
    return true;
  }

  #doubtAbout(call: Call): string | undefined {
    const { order, values } = this.#parts.replay;
    const isSecond =
      call.occurrence === 2 && hasOwnName(call) && this.#wasMatchedByName(keyOfCall(nth(call, 1)));
    // The node refuses `only` for such a call, unless it has no record.
    const mayBeAnother =
      this.#past.isOnly && this.#past.sharesName(call.key) && this.#isDisplaced(call);
    if (isSecond || mayBeAnother)
      return `a retry has matched ${call.type} "${call.name}" by its name, but the code now makes a second call of that name, so one may have got the other's outcome or key; go back with from after a dry run, or cancel the run, which undoes its finished steps; name such calls by their items`;
    if (!this.#past.isOnly || call.type === "item" || !values.hasUuidsAfter(call.cause))
      return undefined;
    const past = this.#past.byKey.get(call.key);
    const [kept] = order.keptOf(call.key);
    // A finished call that is repeated may get a new UUID, but not that of another call.
    const isTaken = call.cause < this.#past.rewindPlace && values.wereUsedAfter(call.cause);
    // A call after a sleep may use a UUID from before it.
    const isKnown = hasOwnName(call)
      ? kept !== undefined || past?.isUnsettled === true || isTaken
      : call.type === "sleep" && kept !== undefined && this.#fits(call, kept);
    if (!isKnown || values.areShared(past?.cause ?? call.cause, call.cause)) return undefined;
    return `after the retry, ctx.uuid() before ${callText(call)} gives another UUID than the first time; check whether a failed call has acted with its former UUID, deploy code that uses the step's key or makes the UUID inside the step, and retry the run`;
  }

  #wasMatchedByName(key: string): boolean {
    const past = this.#past.byKey.get(key);
    const call = this.#parts.replay.calls.open.get(key);
    if (past?.kept === undefined)
      return this.#past.isOnly && call !== undefined && this.#isDisplaced(call);
    // A wait that was still open has had neither an outcome nor a key to pass on.
    if (
      ["waitFor", "question"].includes(callOfKey(key).type) &&
      (past.endedAt ?? Infinity) > past.kept.place
    )
      return false;
    const cause = call?.cause ?? past.cause ?? -1;
    return (
      this.#madeAt(cause) > past.kept.place && (this.#past.isOnly || cause !== past.kept.cause)
    );
  }

  async #renew(): Promise<boolean> {
    const { replay, turns, history } = this.#parts;
    const renewed: Call[] = [];
    // From now on, no older worker must start a call with a key that this one would renew.
    let needsRules3 = replay.rules < 3 && this.#past.hasGoneBack;
    this.#held.clear();
    if (replay.end?.isAbrupt) return false;
    for (const call of this.#undecided) {
      if (renewed.length === noteMaxCount) break;
      if (call.state === "closed") this.#undecided.delete(call);
      // A stopped call does not start, but its undo would get the old key or a task's late result.
      const isStopped = turns.cancelRequest !== undefined || stopperOf(call) !== undefined;
      const usesKey = isStopped
        ? hasUndo(call)
        : replay.end?.next !== "failed" || this.isNamed(call);
      if (call.state === "closed" || !usesKey) continue;
      const key = this.#keyFor(call);
      if (key === "unknown") this.#held.add(call);
      else this.#undecided.delete(call);
      if (key === "new") renewed.push(call);
      needsRules3 ||= call.begun === undefined && replay.renewals.needsRules3(call);
    }
    if (renewed.length === 0 && !needsRules3) return false;
    for (const call of renewed) this.#maybeReportUnlisted(call);
    const renews = renewed.map(({ key }) => key);
    const lostUndos = renewed
      .filter((call) => "undoesUnfinished" in call && call.undoesUnfinished)
      .map(({ key }) => key);
    await history.addOfRun({ event: "renew", renews, lostUndos });
    return true;
  }

  /** The operator has seen every other new key in the dry run. */
  #maybeReportUnlisted(call: Call): void {
    if (this.#past.byKey.get(call.key)?.isUnrecorded !== true) return;
    const { keys, report } = this.#parts;
    const text = `${callText(call)} may have acted before the retry without leaving a record, and now gets a new key because an earlier result or the order of the calls has changed; check for an effect with its former key ${keys.ofCall(call)}`;
    report(new Error(text), call);
  }

  #keyFor(call: Call): "same" | "new" | "unknown" {
    const { calls, end, order } = this.#parts.replay;
    const past = this.#unsettledPastOf(call);
    // An older worker that has made this call may have started it, with the same key.
    const mayHaveStarted = order.events[this.#madeAt(call.cause)]?.rules !== 3;
    if (past === undefined || mayHaveStarted) return "same";
    if (this.#past.followsChange(past, call.cause)) return "new";
    if (!this.#isDisplaced(call)) return "same";
    if (this.#past.sharesName(call.key) || calls.hasMade(nth(call, 2))) return "new";
    // Either a limiter has made this call early, or another branch has reached a call of its name
    // first. That shows when the calls before its former cause have ended again.
    const wasEarlier = (other: Call): boolean =>
      other !== call &&
      !("deadline" in other) &&
      other.type !== "item" &&
      !other.isQueued &&
      !this.#held.has(other) &&
      (this.#past.byKey.get(other.key)?.endedAt ?? Infinity) <= must(past.cause);
    return end === undefined && [...calls.open.values()].some(wasEarlier) ? "unknown" : "same";
  }

  /** Whether the code has made a failed call again, after the outcome of another call than before. */
  #isDisplaced(call: Call): boolean {
    return this.#past.areApart(call.cause, this.#unsettledPastOf(call)?.cause);
  }

  /** The past of a step or task that the code has made again, and whose key may have acted. */
  #unsettledPastOf({ type, key, cause, places }: Call): PastCall | undefined {
    const past = type === "step" || type === "task" ? this.#past.byKey.get(key) : undefined;
    return past?.isUnsettled && places.length === 0 && must(past.used).place < this.#madeAt(cause)
      ? past
      : undefined;
  }

  /** The place of the record that has given this event to the code. */
  #madeAt(cause: number): number {
    return this.#parts.replay.order.applied.get(cause) ?? -1;
  }
}

function partsOf(keys: readonly string[]): string[][] {
  return Array.from({ length: Math.ceil(keys.length / noteMaxCount) }, (_, part) =>
    keys.slice(part * noteMaxCount, (part + 1) * noteMaxCount),
  );
}

function nth({ type, name }: CallName, occurrence: number): CallName {
  return { type, name, occurrence };
}

function hasOwnName({ type }: Call): boolean {
  return type !== "sleep" && type !== "scope" && type !== "undo";
}
