/** The latest status of each other node: its positions, its replicas and its clock. */
import type { Clock } from "../base/time/clock.ts";
import type { Status } from "./links/messages.ts";
import { type ReplicaReport, unpackReport } from "./links/replica-report.ts";

interface ReceivedStatus {
  readonly status: Status;
  /** By partition. */
  readonly reports: ReadonlyMap<number, ReplicaReport>;
  /** When the status arrived, on the monotonic clock. */
  readonly atMs: number;
  /** How many entries the sender was behind when the status arrived. */
  readonly lag: number;
}

export class Statuses {
  readonly #clock: Clock;
  readonly #heard = new Map<number, ReceivedStatus>();
  /** Nodes that have sent a status over a link that is still open, in order of connection. */
  readonly #up = new Map<number, ReceivedStatus>();
  readonly #waiters = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records a status; `applied` are the local positions. Throws TrubaError DATADAMAGED. */
  note(node: number, status: Status, applied: readonly number[]): void {
    const reports = new Map(status.replicas?.map(unpackReport).map((it) => [it.partition, it]));
    const lag = status.lag ?? lagOf(status.applied, applied);
    const heard = { status, reports, atMs: this.#clock.monotonicMs(), lag };
    this.#heard.set(node, heard);
    this.#up.set(node, heard);
    this.recheckWaiters();
  }

  /** Re-evaluates every pending call of {@link waitForCount}. */
  recheckWaiters(): void {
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

  /** A replica's report from its node's last status. Only spread clusters send reports. */
  report(node: number, partition: number): ReplicaReport | undefined {
    return this.#heard.get(node)?.reports.get(partition);
  }

  /** The statuses of the nodes that are up. */
  get current(): Status[] {
    return [...this.#up.values()].map(({ status }) => status);
  }

  /** How many entries a node is behind. A node that is down is compared with `wanted`. */
  lag(node: number, wanted: () => readonly number[]): number {
    return this.#up.get(node)?.lag ?? lagOf(this.last(node)?.applied ?? [], wanted());
  }

  /** The lower median of all nodes' wall clocks, with this node's counted as the latest. */
  get medianWallMs(): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    const walls = [...this.#up.values()].map(({ status, atMs }) => status.wallMs + nowMs - atMs);
    return walls.sort((a, b) => a - b)[Math.floor(walls.length / 2)];
  }

  /** Calls `measure` on each status. Resolves with its result at `count`, or at the timeout. */
  waitForCount(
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

/** How many entries `applied` is behind `wanted`, summed over all partitions. */
export function lagOf(applied: readonly number[], wanted: readonly number[]): number {
  return wanted.reduce((sum, position, at) => sum + Math.max(0, position - (applied[at] ?? 0)), 0);
}
