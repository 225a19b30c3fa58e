/**
 * Goes on with a run that a version up to 0.8.0 has failed or retried. Such a retry could keep the
 * outcomes of later calls, which are then matched by their names, and could leave the keys of calls
 * in doubt to the worker. No retry of this version needs any file of this folder.
 */
import type { Call } from "../calls/call-tree.ts";
import type { HistoryWriter } from "../history/history-writer.ts";
import type { Turns } from "../history/turns.ts";
import type { Replay } from "../replay/replay.ts";
import type { Stops } from "../stops/stops.ts";
import { maybeAdopt } from "./adoption.ts";
import type { KeyRenewal } from "./key-renewal.ts";
import type { RetriedCalls } from "./retried-calls.ts";
import { Reuse } from "./reuse.ts";

interface ReleasedParts {
  readonly replay: Replay;
  readonly turns: Turns;
  readonly history: HistoryWriter;
  readonly stops: Stops;
  readonly retried: RetriedCalls;
  readonly renewal: KeyRenewal;
}

export class ReleasedRetry {
  readonly #parts: ReleasedParts;
  readonly #reuse: Reuse;

  constructor(parts: ReleasedParts) {
    this.#parts = parts;
    this.#reuse = new Reuse(parts);
  }

  /** Call it in the first delivery after a `rewind` event. */
  begin(): Promise<void> {
    const { replay, renewal } = this.#parts;
    return renewal.noteUnrecorded(replay.deliveredCount - 1);
  }

  /** A call must get its kept events, or its final idempotency key, before it can start. */
  async advance(): Promise<boolean> {
    const { replay, turns, retried, renewal } = this.#parts;
    retried.follow();
    if (replay.end?.isAbrupt && turns.cancelRequest === undefined) return false;
    return (await this.#reuse.advance()) || renewal.advance();
  }

  /** Opens the calls that are set aside, for a cancel. Returns false if none is left. */
  maybeAdopt(): Promise<boolean> {
    const { replay, history, retried } = this.#parts;
    return maybeAdopt(replay, history, retried);
  }

  /** Whether a previous worker may have held the call back. */
  mayHold(call: Call): boolean {
    return this.#parts.renewal.mayHold(call);
  }
}
