/**
 * Lists the workers of a queue. Only a worker's own node knows of it, and instances on PostgreSQL
 * have no links to each other. So the question and the answers travel in what nodes send anyway:
 * their status, or their heartbeat row. While nobody asks, nothing is collected or sent.
 */
import { limits } from "../base/limits.ts";
import { present } from "../base/present.ts";
import type { Clock } from "../base/time/clock.ts";
import type { WorkerList, WorkerReport } from "../cluster/links/worker-report.ts";
import { type Owner, ownerText } from "../machines/owner.ts";
import { slotOfName } from "../slots/slots.ts";
import type { Requests } from "./requests/requests.ts";

export class WorkerLists {
  readonly #clock: Clock;
  readonly #requests: () => Requests;
  /** Until when each queue is wanted, by the monotonic clock; soonest first. */
  readonly #wanted = new Map<string, number>();

  constructor(clock: Clock, requests: () => Requests) {
    this.#clock = clock;
    this.#requests = requests;
  }

  /** Makes the other nodes report this queue's workers for a while. */
  want(queue: string): void {
    this.#wanted.delete(queue);
    this.#wanted.set(queue, this.#clock.monotonicMs() + limits.workerReportsKeptMs);
    this.#forgetOld();
  }

  /** This node's report, given what the other nodes have sent. `undefined` if it is empty. */
  report(others: readonly { workers?: WorkerReport | undefined }[]): WorkerReport | undefined {
    this.#forgetOld();
    const asked = others.flatMap(({ workers }) => workers?.wanted ?? []);
    if (asked.length === 0 && this.#wanted.size === 0) return undefined;
    const queues = [...new Set(asked)].slice(-limits.workerReportsMaxCount);
    return { wanted: [...this.#wanted.keys()], lists: queues.map((queue) => this.local(queue)) };
  }

  /** This node's connections that wait for the queue, and then those that may only hold tasks. */
  local(queue: string): WorkerList {
    const requests = this.#requests();
    const { owners } = requests;
    const names = new Map<Owner, (string | undefined)[]>();
    const route = requests.routeOf(slotOfName(queue));
    for (const { taker } of route.waiters.of({ queue })) {
      if (taker === undefined) continue;
      if (!names.has(taker.owner)) names.set(taker.owner, []);
      names.get(taker.owner)?.push(taker.name);
    }
    // Waiters change places whenever they are served.
    const waiting = [...names.keys()].sort(
      (a, b) => Math.abs(a.connection) - Math.abs(b.connection),
    );
    const listed = new Set(waiting.map(({ connection }) => connection));
    const others = owners.possibleHoldersOf(queue, route.id);
    const all = [...waiting, ...others.filter(({ connection }) => !listed.has(connection))];
    const workers = all.slice(0, limits.workersShownMaxCount).map((owner) => {
      const given = names.get(owner) ?? [];
      const { via, address, client, process: label, sinceMs, lateSinceMs } = owners.describe(owner);
      const name = [...new Set(given.flatMap((each) => each || []))].sort().join(", ");
      const known = present({
        address,
        client: cut(client),
        process: cut(label),
        name: cut(name),
        sinceMs,
        lateSinceMs,
      });
      return Object.assign({ owner: ownerText(owner), via, waits: given.length }, known);
    });
    return { queue, workers, unlistedCount: Math.max(0, waiting.length - workers.length) };
  }

  #forgetOld(): void {
    for (const [queue, untilMs] of this.#wanted)
      if (this.#wanted.size > limits.workerReportsMaxCount || untilMs <= this.#clock.monotonicMs())
        this.#wanted.delete(queue);
  }
}

function cut(name: string | undefined): string | undefined {
  return name?.slice(0, limits.workerNameMaxLength) || undefined;
}
