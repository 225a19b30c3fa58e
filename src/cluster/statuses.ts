/** The last word of each other node: its positions, its replicas and its clock. */
import type { Clock } from "../base/time/clock.ts";
import type { Status } from "./messages.ts";
import { type ReplicaReport, unpackReport } from "./replica-report.ts";

interface Heard {
  readonly status: Status;
  /** By partition. */
  readonly reports: ReadonlyMap<number, ReplicaReport>;
  /** Monotonic. */
  readonly atMs: number;
  /** Entries that this node had applied then, and that one had not. */
  readonly lag: number;
}

export class Statuses {
  readonly #clock: Clock;
  readonly #heard = new Map<number, Heard>();
  /** Nodes whose status came over a link that still stands, in the order of their coming. */
  readonly #up = new Map<number, Heard>();
  readonly #waiters = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `applied`: this node's positions. Throws TrubaError DATADAMAGED for a malformed report. */
  note(node: number, status: Status, applied: readonly number[]): void {
    const reports = new Map(status.replicas?.map(unpackReport).map((it) => [it.partition, it]));
    const lag = status.lag ?? lagOf(status.applied, applied);
    const heard = { status, reports, atMs: this.#clock.monotonicMs(), lag };
    this.#heard.set(node, heard);
    this.#up.set(node, heard);
    this.measureAgain();
  }

  /** For those who wait in {@link reached}. */
  measureAgain(): void {
    for (const waiter of this.#waiters) waiter();
  }

  down(node: number): void {
    this.#up.delete(node);
  }

  isUp(node: number): boolean {
    return this.#up.has(node);
  }

  last(node: number): Status | undefined {
    return this.#heard.get(node)?.status;
  }

  /** From its last status. Only the nodes of a cluster that has been spread send reports. */
  report(node: number, partition: number): ReplicaReport | undefined {
    return this.#heard.get(node)?.reports.get(partition);
  }

  /** Of the nodes that are up. */
  get current(): Status[] {
    return [...this.#up.values()].map(({ status }) => status);
  }

  /** Entries by which a node is behind. For one that is down, `wanted` gives the positions. */
  lag(node: number, wanted: () => readonly number[]): number {
    return this.#up.get(node)?.lag ?? lagOf(this.last(node)?.applied ?? [], wanted());
  }

  /** The median of the nodes' wall clocks if this node's is the latest; of two the lower. */
  get medianWallMs(): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    const walls = [...this.#up.values()].map(({ status, atMs }) => status.wallMs + nowMs - atMs);
    return walls.sort((a, b) => a - b)[Math.floor(walls.length / 2)];
  }

  /** Measures again with each status. Resolves with a result of at least `count`, or in time. */
  reached(
    measure: () => number,
    { count, timeoutMs }: { readonly count: number; readonly timeoutMs: number },
  ): Promise<number> {
    return new Promise((resolve) => {
      const check = (isLate = false): void => {
        const measured = measure();
        if (measured < count && !isLate) return;
        timer.cancel();
        this.#waiters.delete(check);
        resolve(measured);
      };
      const timer = this.#clock.after(timeoutMs, () => check(true));
      this.#waiters.add(check);
      check();
    });
  }
}

/** Entries of all partitions that `applied` lacks of `wanted`. */
export function lagOf(applied: readonly number[], wanted: readonly number[]): number {
  return wanted.reduce((sum, position, at) => sum + Math.max(0, position - (applied[at] ?? 0)), 0);
}
