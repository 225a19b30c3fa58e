/**
 * Gives kept events back to the calls that the code makes again, so that those do not run a second
 * time. It follows the order before the retry, which gives each race its former winner. A `reuse`
 * note records what it has done, and replays follow the note.
 */
import { must } from "../../../../base/assert.ts";
import { TrubaError } from "../../../../base/errors.ts";
import { limits } from "../../../../base/limits.ts";
import type { Call, Scope } from "../calls/call-tree.ts";
import type { HistoryWriter } from "../history/history-writer.ts";
import type { Turns } from "../history/turns.ts";
import type { Replay } from "../replay/replay.ts";
import type { Stops } from "../stops/stops.ts";
import { fitsKeptEvent } from "./kept-events.ts";
import { mixUpOf } from "./mix-ups.ts";
import type { RetriedCalls } from "./retried-calls.ts";

interface ReuseParts {
  readonly replay: Replay;
  readonly turns: Turns;
  readonly history: HistoryWriter;
  readonly stops: Stops;
  readonly retried: RetriedCalls;
}

export class Reuse {
  readonly #parts: ReuseParts;

  constructor(parts: ReuseParts) {
    this.#parts = parts;
  }

  /** Call it before any call starts or begins. Returns whether anything has changed. */
  async advance(): Promise<boolean> {
    const { replay, history, retried } = this.#parts;
    const { past, kept, undecided, unchecked } = retried;
    const note = { places: [] as number[], causes: [] as number[] };
    const stillStopping = new Set<Call>();
    // Version 0.8.0 could keep the start of a failed child or task after a plain retry had dropped its
    // end. No further end would come, so the call begins again.
    const awaitsDroppedEnd = ({ key, inner }: Call, place: number): boolean =>
      inner === undefined &&
      past.plainSkips.has(place) &&
      replay.order.events[must(replay.order.keptOf(key).at(-1))]?.event === "begun";
    const fits = (call: Call, place: number): boolean =>
      !stillStopping.has(call) &&
      !awaitsDroppedEnd(call, place) &&
      fitsKeptEvent(call, replay.order, place);
    unchecked.length = 0;
    if (!this.#checkCalls(undecided)) return false;
    // Each event that the code receives may lead to new calls.
    for (let next; this.#checkCalls(unchecked.splice(0)) && (next = kept.first(fits));) {
      if (note.places.length === limits.noteCallsMaxCount) break;
      const { call, place } = next;
      if (call.inner?.stop === undefined) {
        note.places.push(place);
        note.causes.push(call.cause);
        must(past.byKey.get(call.key)).cause = call.cause;
        await replay.reuse(place);
      } else if (note.places.length > 0) break;
      else if (await this.#advanceStop(call.inner)) return true;
      else stillStopping.add(call);
    }
    if (note.places.length > 0) await history.addOfRun({ event: "reuse", ...note });
    return note.places.length > 0;
  }

  /**
   * The next kept event is the end of this scope, which must first stop its calls. The stops of
   * other scopes wait, since their calls may still have kept results.
   */
  async #advanceStop(scope: Scope): Promise<boolean> {
    const { turns, stops } = this.#parts;
    return turns.cancelRequest === undefined && stops.advanceScope(scope);
  }

  /** Fails the run before a call that may be mistaken for another. False if it has done so. */
  #checkCalls(calls: Iterable<Call>): boolean {
    const { replay, turns, retried } = this.#parts;
    if (turns.cancelRequest !== undefined) return true;
    for (const call of calls) {
      if (call.places.length > 0 || call.state === "closed") continue;
      const text = mixUpOf(call, replay, retried);
      if (text === undefined) continue;
      replay.overrule(new TrubaError("RUNSTATE", text));
      return false;
    }
    return true;
  }
}
