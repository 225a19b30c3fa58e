/** The last word of each other node: its positions and its clock. */
import type { Clock } from "../base/clock.ts";
import type { Status } from "./messages.ts";

interface Heard {
  readonly status: Status;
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

  /** `applied`: this node's positions. */
  note(node: number, status: Status, applied: readonly number[]): void {
    const heard = { status, atMs: this.#clock.monotonicMs(), lag: lagOf(status.applied, applied) };
    this.#heard.set(node, heard);
    this.#up.set(node, heard);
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

  /** Of the nodes that are up. */
  get current(): Status[] {
    return [...this.#up.values()].map(({ status }) => status);
  }

  /** Entries by which a node is behind this one, whose positions are `applied`. */
  lag(node: number, applied: readonly number[]): number {
    return this.#up.get(node)?.lag ?? lagOf(this.last(node)?.applied ?? [], applied);
  }

  /** The median of the nodes' wall clocks if this node's is the latest; of two the lower. */
  get medianWallMs(): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    const walls = [...this.#up.values()].map(({ status, atMs }) => status.wallMs + nowMs - atMs);
    return walls.sort((a, b) => a - b)[Math.floor(walls.length / 2)];
  }

  /** Resolves with the number of other nodes that have applied `positions`: enough, or in time. */
  reached(
    positions: readonly number[],
    { count, timeoutMs }: { readonly count: number; readonly timeoutMs: number },
  ): Promise<number> {
    return new Promise((resolve) => {
      const look = (isLate = false): void => {
        const level = this.current.filter(({ applied }) => lagOf(applied, positions) === 0);
        if (level.length < count && !isLate) return;
        timer.cancel();
        this.#waiters.delete(look);
        resolve(level.length);
      };
      const timer = this.#clock.after(timeoutMs, () => look(true));
      this.#waiters.add(look);
      look();
    });
  }
}

/** Entries of all partitions that `applied` lacks of `wanted`. */
export function lagOf(applied: readonly number[], wanted: readonly number[]): number {
  return wanted.reduce((sum, position, at) => sum + Math.max(0, position - (applied[at] ?? 0)), 0);
}
