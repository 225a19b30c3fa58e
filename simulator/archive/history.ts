/**
 * What the clients know of one database, from its first start or its restore until it is replaced.
 * Each subject has one write in flight and never returns to an earlier state, so its state shows
 * which of its writes a node has.
 */
import { SimulationError } from "../node-state.ts";

/** The ids of the values in each queue, record and document. */
export type Contents = ReadonlyMap<string, readonly number[]>;

export interface Write {
  readonly subject: string;
  /** The subject's ids after the write. */
  readonly ids: readonly number[];
  readonly submittedMs: number;
  /** How many writes had been acknowledged when it was submitted. They precede it in the log. */
  readonly afterCount: number;
  /** Infinity while the outcome is unknown. */
  acknowledgedMs: number;
}

export interface Span {
  readonly fromMs: number;
  toMs: number;
}

export class History {
  /** The acknowledged writes, in the order of their acknowledgements. */
  readonly writes: Write[];
  /** The times that must be restorable, as far as `keep` reaches. */
  readonly spans: Span[] = [];
  /** The archive has promised to hold this many of {@link writes}. */
  confirmedCount: number;
  /** When its first node began to serve. */
  servedMs = Infinity;
  /** When another directory began to take its archive. */
  abandonedMs = Infinity;
  readonly #pending = new Set<Write>();
  #span: Span | undefined;
  /** When the last cause for a gap ended. It is reset by the next confirmation. */
  #gapEndMs: number | undefined;

  constructor(inherited: readonly Write[] = []) {
    this.writes = inherited.map((write) => ({ ...write, afterCount: 0, acknowledgedMs: 0 }));
    this.confirmedCount = inherited.length;
  }

  get mayEndInGap(): boolean {
    return this.#gapEndMs !== undefined;
  }

  /** Allows a gap from the last confirmation until the first that is requested from `endMs` on. */
  allowGap(endMs: number): void {
    this.#gapEndMs = endMs;
    this.#span = undefined;
  }

  submit(subject: string, ids: readonly number[], submittedMs: number): Write {
    const afterCount = this.writes.length;
    const write = { subject, ids, submittedMs, afterCount, acknowledgedMs: Infinity };
    this.#pending.add(write);
    return write;
  }

  acknowledge(write: Write, nowMs: number): void {
    write.acknowledgedMs = nowMs;
    this.#pending.delete(write);
    this.writes.push(write);
  }

  /** Returns the function to call when the archive confirms the writes acknowledged so far. */
  ask(askedMs: number): (nowMs: number) => void {
    const count = this.writes.length;
    return (nowMs) => {
      this.confirmedCount = Math.max(this.confirmedCount, count);
      if (askedMs < (this.#gapEndMs ?? 0)) return;
      this.#gapEndMs = undefined;
      if (this.#span === undefined) this.spans.push((this.#span = { fromMs: nowMs, toMs: 0 }));
      // An idle archive cannot tell the time after its last write from a loss.
      this.#span.toMs = Math.max(this.#span.toMs, this.writes[count - 1]?.submittedMs ?? 0);
    };
  }

  /** Decides the unknown outcomes by what a restarted node has. */
  resume(contents: Contents, nowMs: number): void {
    for (const write of this.prefixOf(contents, this.writes.length))
      if (this.#pending.has(write)) this.acknowledge(write, nowMs);
    this.#pending.clear();
    this.servedMs = Math.min(this.servedMs, nowMs);
  }

  countBefore(timeMs: number): number {
    return this.writes.findLastIndex(({ acknowledgedMs }) => acknowledgedMs < timeMs) + 1;
  }

  /**
   * Returns the writes that give these contents. Throws SimulationError unless they are a prefix that
   * has the first `minCount`.
   */
  prefixOf(contents: Contents, minCount: number): Write[] {
    const all = [...this.writes, ...this.#pending];
    const ends = new Map<string, number>();
    for (const [subject, ids] of contents) {
      const text = ids.join();
      const end = all.findLastIndex((each) => each.subject === subject && each.ids.join() === text);
      if (end < 0 && ids.length > 0)
        throw new SimulationError(`${subject} has [${text}], which it never had in this history`);
      ends.set(subject, end);
    }
    const has = ({ subject }: Write, at: number): boolean => at <= (ends.get(subject) ?? -1);
    const prefix = all.filter(has);
    const count = all.findIndex((write, at) => !has(write, at));
    const missing = all[count];
    if (missing === undefined) return prefix;
    const later = prefix.find(({ afterCount }) => afterCount > count);
    if (later !== undefined)
      throw new SimulationError(`not a prefix: ${writeText(later)} without ${writeText(missing)}`);
    if (count < minCount) throw new SimulationError(`${writeText(missing)} is lost`);
    return prefix;
  }
}

export function writeText({ subject, ids, submittedMs }: Write): string {
  return `the write of [${ids.join()}] to ${subject} at ${new Date(submittedMs).toISOString()}`;
}
