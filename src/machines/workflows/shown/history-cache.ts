/**
 * The long histories that a node has shown recently. A console polls its run, and a program looks
 * up one item after another. Each of those reads then decodes only the new records.
 */
import { limits } from "../../../base/limits.ts";
import type { Clock, Timer } from "../../../base/time/clock.ts";
import { ShownHistory } from "./shown-history.ts";

/** Identifies a history, which only grows. A replica that is rebuilt has another `replica`. */
export interface HistoryName {
  readonly replica: symbol;
  readonly number: number;
  readonly restarts: number;
}

interface Entry extends HistoryName {
  readonly history: ShownHistory;
  readonly bytes: number;
  readonly expiry: Timer;
}

/** The heap that a decoded record takes beside its text, as measured for maps of steps. */
const recordBytes = 450;

export class HistoryCache {
  readonly #clock: Clock;
  /** The least recently used comes first. */
  readonly #entries = new Set<Entry>();
  #bytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The history as far as it is known. The last one stays even if it alone exceeds the limit. */
  get(
    name: HistoryName,
    size: { readonly recordsCount: number; readonly bytes: number },
  ): ShownHistory {
    if (size.recordsCount < limits.shownHistoryMinCount) return new ShownHistory();
    const known = [...this.#entries].find(
      ({ replica, number, restarts }) =>
        replica === name.replica && number === name.number && restarts === name.restarts,
    );
    if (known !== undefined) this.#drop(known);
    const entry: Entry = {
      ...name,
      history: known?.history ?? new ShownHistory(),
      bytes: size.bytes + size.recordsCount * recordBytes,
      expiry: this.#clock.after(limits.shownHistoryKeepMs, () => this.#drop(entry), false),
    };
    this.#bytes += entry.bytes;
    for (const oldest of this.#entries)
      if (this.#bytes > limits.shownHistoriesMaxBytes) this.#drop(oldest);
    this.#entries.add(entry);
    return entry.history;
  }

  #drop(entry: Entry): void {
    entry.expiry.cancel();
    this.#entries.delete(entry);
    this.#bytes -= entry.bytes;
  }
}
