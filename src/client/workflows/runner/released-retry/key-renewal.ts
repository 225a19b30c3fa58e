/**
 * Decides the idempotency key of each call that was in doubt and is made again. With its former key
 * the call cannot act twice. But if it now has other arguments, the service would ignore it as a
 * duplicate. So the key is renewed if an earlier result has changed, or if the name may now stand
 * for another call. A `renew` note records the decision, and replays follow it.
 */
import { must } from "../../../../base/assert.ts";
import { limits } from "../../../../base/limits.ts";
import type { CallName } from "../../../../protocol/workflow-history.ts";
import { callText } from "../calls/asks.ts";
import { type Call, hasUndo, stopperOf } from "../calls/call-tree.ts";
import type { RunKeys } from "../calls/run-keys.ts";
import type { HistoryWriter } from "../history/history-writer.ts";
import type { Turns } from "../history/turns.ts";
import type { Replay } from "../replay/replay.ts";
import type { RetryRules } from "../work/start-gate.ts";
import type { RetriedCalls } from "./retried-calls.ts";

interface RenewalParts {
  readonly replay: Replay;
  readonly turns: Turns;
  readonly history: HistoryWriter;
  readonly keys: RunKeys;
  readonly retried: RetriedCalls;
  readonly report: (error: unknown, call: CallName) => void;
}

export class KeyRenewal implements RetryRules {
  readonly #parts: RenewalParts;
  /** The calls whose keys cannot be decided before other calls have ended. */
  readonly #held = new Set<Call>();

  constructor(parts: RenewalParts) {
    this.#parts = parts;
  }

  isNamed({ key }: Call): boolean {
    return this.#parts.retried.past.named.has(key);
  }

  isHeld(call: Call): boolean {
    return this.#held.has(call);
  }

  /** Whether {@link isHeld} may have been true for a previous worker, given the records so far. */
  mayHold(call: Call): boolean {
    this.#parts.retried.follow();
    return this.#parts.retried.hasOtherCause(call);
  }

  /**
   * Call it once after a `rewind` event. A step may have acted without a record, if its worker was
   * lost or its result did not fit. An `unrecorded` note puts such steps in doubt.
   */
  async noteUnrecorded(rewindPlace: number): Promise<void> {
    const { replay, history, retried } = this.#parts;
    retried.follow();
    const before = await replay.callsBefore(rewindPlace);
    const hasDropped = replay.order.events.some((event) => "hasUnrecorded" in event);
    const steps = [...before.keys()].filter(({ type, state, key, places }) => {
      if (type !== "step" || replay.calls.open.has(key)) return false;
      const past = retried.past.byKey.get(key);
      // The records of version 0.6.0 lack the cause, which distinguishes calls of one name.
      return past?.isInDoubt === true
        ? past.cause === undefined && retried.past.sharesName(key)
        : state !== "closed" || (hasDropped && places.length === 0);
    });
    const causes = Object.fromEntries(steps.map(({ key, cause }) => [key, cause]));
    if (steps.length > 0) await history.addOfRun({ event: "unrecorded", causes });
  }

  /** Call it before any call starts or begins. Returns whether it has added a note. */
  async advance(): Promise<boolean> {
    const { replay, turns, history, retried } = this.#parts;
    const { past, undecided } = retried;
    const renewed: Call[] = [];
    // Even an empty note begins rules 3, without which `#keyFor` renews no key.
    let needsRules3 = replay.rules < 3 && past.hasRewind;
    this.#held.clear();
    if (replay.end?.isAbrupt) return false;
    for (const call of undecided) {
      if (renewed.length === limits.noteCallsMaxCount) break;
      if (call.state === "closed") undecided.delete(call);
      // A stopped call does not start, but its undo would get the old key or a task's late result.
      const isStopped = turns.cancelRequest !== undefined || stopperOf(call) !== undefined;
      const usesKey = isStopped
        ? hasUndo(call)
        : replay.end?.next !== "failed" || this.isNamed(call);
      if (call.state === "closed" || !usesKey) continue;
      const key = this.#keyFor(call);
      if (key === "unknown") this.#held.add(call);
      else undecided.delete(call);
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

  /** A dry run lists every call that may get a new key, unless the call has no record. */
  #maybeReportUnlisted(call: Call): void {
    const { keys, retried, report } = this.#parts;
    if (retried.past.byKey.get(call.key)?.isUnrecorded !== true) return;
    const text = `${callText(call)} may have acted before the retry without leaving a record, and now gets a new key because an earlier result or the order of the calls has changed; check for an effect with its former key ${keys.ofCall(call)}`;
    report(new Error(text), call);
  }

  #keyFor(call: Call): "same" | "new" | "unknown" {
    const { replay, retried } = this.#parts;
    const { calls, end, order } = replay;
    const { past } = retried;
    const former = retried.pastInDoubt(call);
    // If the cause was recorded before rules 3, its worker may have started the call already.
    const mayHaveStarted = order.events[retried.givenAt(call.cause)]?.rules !== 3;
    if (former === undefined || mayHaveStarted) return "same";
    if (past.followsChange(former, call.cause)) return "new";
    if (!retried.hasOtherCause(call)) return "same";
    const second = { type: call.type, name: call.name, occurrence: 2 };
    if (past.sharesName(call.key) || calls.hasMade(second)) return "new";
    // The call has another cause. It is the same call if a limiter has let it start early, and
    // another one if a different branch uses the same name. In that case the code makes a second
    // call of the name, at the latest when the calls before the former cause have ended again.
    const endedBeforeCause = (other: Call): boolean =>
      other !== call &&
      !("deadline" in other) &&
      other.type !== "item" &&
      !other.isQueued &&
      !this.#held.has(other) &&
      (past.byKey.get(other.key)?.endedAt ?? Infinity) <= must(former.cause);
    return end === undefined && [...calls.open.values()].some(endedBeforeCause)
      ? "unknown"
      : "same";
  }
}
