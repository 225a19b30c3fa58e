/** Adds events to a run's history within its limits, and gives them to the code. */
import { limits } from "../../../../base/limits.ts";
import { without } from "../../../../base/present.ts";
import {
  type CallEvent,
  type CallName,
  decodeEvent,
  encodeEvent,
  type HistoryEvent,
  type RunEvent,
} from "../../../../protocol/workflow-history.ts";
import type { Caller } from "../../../caller.ts";
import { pooledBytes } from "../../../values.ts";
import { type Call, hasUndo } from "../calls/call-tree.ts";
import { HistorySpace } from "./history-space.ts";
import { shortError } from "../calls/recorded-error.ts";
import type { Replay } from "../replay/replay.ts";
import { needsRules3 } from "./rules.ts";
import type { Turns } from "./turns.ts";
import type { Unwritten } from "./unwritten.ts";
import { encodeCompact } from "../../../../protocol/compact-event.ts";

type WithoutName<Event> = Event extends unknown ? Omit<Event, keyof CallName | "atMs"> : never;

/** What happened to a call. `value` is JSON text. */
export type CallOutcome = WithoutName<CallEvent> & {
  readonly value?: string | undefined;
  readonly atMs?: number;
};

/** An event that is encoded and fits the history. */
export interface Entry extends Unwritten {
  readonly text: string;
}

interface WriterParts {
  readonly replay: Replay;
  readonly turns: Turns;
  readonly maxBytes: number;
  readonly caller: Pick<Caller, "logger" | "supports">;
  /** Names the run in the log. */
  readonly of: string;
}

export class HistoryWriter {
  /** After a retry: may add to what has happened to a call, before it is recorded. */
  amend: ((call: Call, happened: CallOutcome) => Promise<CallOutcome>) | undefined;
  readonly space: HistorySpace;
  readonly #parts: WriterParts;

  constructor(parts: WriterParts) {
    this.#parts = parts;
    this.space = new HistorySpace(parts);
  }

  /** Buffers an event and passes it to the code immediately. False if the history is full. */
  async add(call: Call, happened: CallOutcome, more?: Omit<Unwritten, "record">): Promise<boolean> {
    const begins =
      happened.event === "begun" || happened.event === "ignored" || call.type === "item";
    if (begins && !this.maybeAdmit(call)) return false;
    const entry = this.entry(call, this.amend ? await this.amend(call, happened) : happened);
    if (entry === undefined) return false;
    this.#parts.turns.add({
      record: entry.record,
      needsRules3: entry.needsRules3,
      used: more?.used,
      child: more?.child,
      reply: more?.reply,
      output: more?.output,
    });
    await this.give(entry);
    return true;
  }

  /** Like {@link add}, for an event that is not a call's. It may use the history's reserve. */
  async addOfRun(happened: RunEvent, used?: Unwritten["used"]): Promise<void> {
    const entry = this.entryOfRun(happened);
    this.#parts.turns.add({ ...entry, used });
    await this.give(entry);
  }

  /** Records the values that the code has got without a call, if there are new ones. */
  async addValues(): Promise<void> {
    const { values } = this.#parts.replay;
    const { unrecorded } = values;
    values.unrecorded = undefined;
    if (unrecorded !== undefined) await this.addOfRun({ event: "values", ...unrecorded });
  }

  entryOfRun(happened: RunEvent): Entry {
    return this.#encoded({ ...happened, atMs: this.#parts.turns.nowMs, rules: 2 });
  }

  /** Encodes an event. If its result does not fit, fails the run and returns `undefined`. */
  entry(call: Call, { value, ...happened }: CallOutcome): Entry | undefined {
    const { type, name, occurrence, scope } = call;
    const atMs = this.#parts.turns.nowMs;
    // The places of a scope include those of its stop, which has no cause.
    const isFirst = type === "scope" ? call.begun === undefined : call.places.length === 0;
    const event: CallEvent = {
      type,
      name,
      occurrence,
      atMs,
      rules: 2,
      ...(isFirst && {
        cause: call.cause,
        ...(this.#parts.replay.values.wereReadAfter(call.cause) && { usesValues: true }),
      }),
      ...happened,
      ...(call.omitted > 0 && { omitted: call.omitted }),
      ...(scope.call && { scope: scope.call.key }),
      ...(hasUndo(call) && !("error" in happened) && { hasUndo: true }),
    };
    const fitting = this.#withFittingStack(this.#withUsefulTraits(event));
    const entry = this.#encodedInMap(call, fitting, value) ?? this.#encoded(fitting, value);
    const { length } = entry.record;
    if ("error" in fitting && !this.space.holdsError(call, isLastFailure(fitting), length)) {
      const short = { ...fitting, error: shortError(fitting.error) };
      return this.#encodedInMap(call, short, value) ?? this.#encoded(short);
    }
    if (value === undefined || this.space.holds(call, length)) return entry;
    this.#parts.replay.fail(this.space.resultRefusal(call));
    return undefined;
  }

  /** Call it before a call or an attempt begins. If the history is full, fails the run. */
  maybeAdmit(call: Call): boolean {
    const { replay } = this.#parts;
    if (call.type === "undo") return true;
    if (replay.end?.isAbrupt) return false;
    const refusal = this.space.admit(call);
    // Code that has returned still counts on the calls that it has not awaited.
    if (refusal !== undefined && replay.end?.next !== "failed") replay.overrule(refusal);
    return refusal === undefined;
  }

  /**
   * Passes the most recently counted entry to the code. It is decoded as in a replay; otherwise a
   * Date would turn into a string only after a crash.
   */
  give({ text }: Entry): Promise<void> {
    const event = decodeEvent(text, this.#parts.replay.order.events);
    if (event.isLong) this.#maybeWarn();
    return this.#parts.replay.apply(event);
  }

  /** Warns once, unless the code reads `ctx.isLong`. */
  #maybeWarn(): void {
    const { replay, turns, caller, of } = this.#parts;
    if (replay.values.watchesLength || !this.space.hasBecomeLong) return;
    caller.logger.warn(
      { recordsCount: turns.records.length, bytes: turns.bytes },
      `the history of ${of} is half full; use ctx.isLong and ctx.restart in long loops`,
    );
  }

  /** The event carries `isLong`, so that a replay does not depend on the limits of its day. */
  #encoded(given: HistoryEvent, value?: string): Entry {
    const { replay, caller } = this.#parts;
    const hasRules3 = replay.rules === 3 || (needsRules3(given) && caller.supports("runRules3"));
    const event: HistoryEvent = hasRules3 ? { ...given, rules: 3 } : given;
    const entry = entryOf(event, value);
    const { length } = entry.record;
    const isLong = this.space.isLong(length);
    const isLarge = !hasRules3 && this.space.needsRules3(length) && caller.supports("runRules3");
    if (!isLong && !isLarge) return entry;
    return entryOf({ ...event, ...(isLarge && { rules: 3 }), ...(isLong && { isLong }) }, value);
  }

  /** Such an event lacks `isLong`, since an item cannot restart the run. */
  #encodedInMap(call: Call, given: CallEvent, value: string | undefined): Entry | undefined {
    const place = baseOf(call);
    if (place === undefined) return undefined;
    const event = { ...given, rules: 3 } as const;
    const text =
      encodeCompact(event, value, { place, earlier: this.#parts.replay.order.events }) ??
      encodeEvent(event, value);
    return { text, record: pooledBytes(text), needsRules3: true };
  }

  /** Only an error that the code receives from its record needs its class and members. */
  #withUsefulTraits(event: CallEvent): CallEvent {
    if (!("error" in event) || event.error.traitsJson === undefined) return event;
    const isReceived = event.event === "error" && event.type !== "scope";
    if (isReceived && this.#parts.caller.supports("runRules3")) return event;
    return { ...event, error: without(event.error, "traitsJson") };
  }

  /**
   * Stacks must not fill the history of a run that fails often. Half of their share is kept for
   * last attempts, whose errors may end the run.
   */
  #withFittingStack(event: CallEvent): CallEvent {
    if (!("error" in event) || event.error.stack === undefined) return event;
    const { replay, maxBytes } = this.#parts;
    const share = (maxBytes * limits.historyStacksRatio) / (isLastFailure(event) ? 1 : 2);
    if (replay.stacksLength + event.error.stack.length <= share) return event;
    return { ...event, error: without(event.error, "stack") };
  }
}

/** Within a map: the place of the call's last event, or else the start of its item or map. */
function baseOf({ type, scope, inner = scope, places }: Call): number | undefined {
  if (type === "item") return scope.call?.places[0];
  const start = inner.item?.call?.cause;
  return start === undefined || (inner.item === inner && type === "scope")
    ? start
    : (places.at(-1) ?? start);
}

function isLastFailure(event: CallEvent): boolean {
  return event.event === "error" || "isLast" in event;
}

function entryOf(event: HistoryEvent, value?: string): Entry {
  const text = encodeEvent(event, value);
  return { text, record: pooledBytes(text), needsRules3: event.rules === 3 };
}
