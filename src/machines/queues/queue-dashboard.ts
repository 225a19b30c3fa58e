/** Reads for the console and the metrics, which no verb offers. */
import { prefixLength } from "../../base/bisect.ts";
import { limits } from "../../base/limits.ts";
import type { QueueActivity, QueueGroups, RunningTask } from "../../protocol/overview.ts";
import { detached, ownerText } from "../owner.ts";
import type { Totals } from "./health/outcomes.ts";
import { longestLeases } from "./health/running-tasks.ts";
import { dead, leased, waiting } from "./rows/delivery-row.ts";
import type { QueueTables } from "./queue-tables.ts";
import type { QueueState } from "./queue.ts";
import type { TaskGroup } from "./task-groups.ts";

export interface QueueHolders {
  readonly leased: number;
  /** Task counts by {@link ownerText}, among the first `limits.heldTasksReadMaxCount` leases. */
  readonly byOwner: Readonly<Record<string, number>>;
  /** The names of the workers that took those tasks. Version 0.6.0 does not send them. */
  readonly namesByOwner?: Readonly<Record<string, readonly string[]>>;
}

/** The reads of one queue return `undefined` if it does not exist. */
export class QueueDashboard {
  readonly #tables: QueueTables;

  constructor(tables: QueueTables) {
    this.#tables = tables;
  }

  /** The waiting tasks that have died in another queue. Visits only queues with such tasks. */
  get deadLettersCount(): number {
    const tables = this.#tables;
    const byTarget = new Map<QueueState, number>();
    for (const { first, size } of tables.deadLetters.values()) {
      const target = tables.queueOf(tables.tasks.find(first));
      if (!target.wasDeleted) byTarget.set(target, (byTarget.get(target) ?? 0) + size);
    }
    let count = 0;
    // A worker of the dead-letter queue may hold some of them.
    for (const [target, size] of byTarget) count += Math.min(size, target.count(waiting));
    return count;
  }

  /** The queues whose failures are not recorded for lack of room. */
  get probing(): string[] {
    const open = new Set(this.#tables.breakers.open);
    if (open.size === 0) return [];
    return this.#namesOf((queue) => open.has(queue.number) && queue.size > 0);
  }

  /** While results are refused: the queues that keep some, or other events, for a limited time. */
  get keeping(): string[] {
    const { context, events } = this.#tables;
    if (!context.pressure.has("refusesResults")) return [];
    return this.#namesOf(({ number }) => events.countOf(number) > events.pinnedCountOf(number));
  }

  /** While results are refused: the queues with leased tasks, whose workers may wait for that. */
  get finishing(): string[] {
    if (!this.#tables.context.pressure.isFullForResults) return [];
    return this.#namesOf((queue) => queue.count(leased) > 0);
  }

  /** While new data is refused: the queues with done tasks that `keepDone` keeps. */
  get pinning(): string[] {
    const { context, events } = this.#tables;
    if (!context.pressure.has("refusesData")) return [];
    return this.#namesOf(({ number }) => events.pinnedCountOf(number) > 0);
  }

  /** The done tasks that `keepDone` keeps, and the unfinished or dead ones. */
  get taskCounts(): { pinned: number; others: number } {
    const counts = { pinned: 0, others: 0 };
    for (const queue of this.#tables.all) {
      counts.pinned += this.#tables.events.pinnedCountOf(queue.number);
      counts.others += queue.size + queue.count(dead);
    }
    return counts;
  }

  activity(asked: { queue: string; sinceMs: number; nowMs: number }): QueueActivity | undefined {
    const queue = this.#tables.named(asked.queue);
    return queue && this.#tables.meter.activity.read(queue, asked);
  }

  /** Visits all groups, because an index by size would cost every push and delivery. */
  groups(name: string): QueueGroups | undefined {
    const queue = this.#tables.named(name);
    if (queue === undefined) return undefined;
    const largest: TaskGroup[] = [];
    for (const group of queue.groups?.all ?? []) {
      const last = largest[limits.listedGroupsMaxCount - 1];
      if (!isLarger(group, last)) continue;
      const index = prefixLength(largest, (other) => !isLarger(group, other));
      largest.splice(index, 0, group);
      if (last !== undefined) largest.pop();
    }
    const groups = largest.map(({ name: group, waitingCount, leasedCount }) => ({
      group,
      waiting: waitingCount,
      leased: leasedCount,
    }));
    return { total: queue.groups?.count ?? 0, groups };
  }

  /** The leased tasks of all queues that have been held longest. */
  running(asked: { nowMs: number; count: number }): { total: number; tasks: RunningTask[] } {
    const tables = this.#tables;
    return { total: tables.totals.leased, tasks: longestLeases(tables, tables.all, asked) };
  }

  totalsOf(name: string): Totals | undefined {
    return this.#tables.named(name)?.outcomes?.totals;
  }

  holders(name: string): QueueHolders | undefined {
    const { deliveries } = this.#tables;
    const queue = this.#tables.named(name);
    if (queue === undefined) return undefined;
    const counts = new Map<string, number>();
    const namesByOwner: Record<string, string[]> = {};
    let readCount = 0;
    queue.walk(leased, 0, (number) => {
      const delivery = deliveries.find(number);
      const owner = ownerText(
        deliveries.isHeld(delivery) ? deliveries.ownerAt(delivery) : detached,
      );
      counts.set(owner, (counts.get(owner) ?? 0) + 1);
      const worker = deliveries.leaseOriginAt(delivery)?.worker?.toString();
      if (worker && !namesByOwner[owner]?.includes(worker))
        (namesByOwner[owner] ??= []).push(worker);
      return ++readCount < limits.heldTasksReadMaxCount;
    });
    return { leased: queue.count(leased), byOwner: Object.fromEntries(counts), namesByOwner };
  }

  #namesOf(isWanted: (queue: QueueState) => boolean): string[] {
    return [...this.#tables.all].filter(isWanted).map(({ name }) => name);
  }
}

/** Compares waiting tasks, and then leased ones. Without `other`, the group must have either. */
function isLarger(group: TaskGroup, other: TaskGroup | undefined): boolean {
  const moreWaiting = group.waitingCount - (other?.waitingCount ?? 0);
  return (moreWaiting || group.leasedCount - (other?.leasedCount ?? 0)) > 0;
}
