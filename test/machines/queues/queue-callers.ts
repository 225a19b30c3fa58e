/** Generates random requests from clients, leaders and operators. */
import { must } from "../../../src/base/assert.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import type { Owner } from "../../../src/machines/owner.ts";
import type { QueueSettings } from "../../../src/protocol/results/queue-results.ts";
import type { Int64, Lease, QueuePolicies } from "../../../src/protocol/verbs/requests.ts";
import type { Draws } from "../../state/draws.ts";
import { short } from "./queue-model-content.ts";
import { type AnyQueueRequest, type Step, ask } from "./queue-world.ts";

const names = ["default", "jobs", "{jobs}.dead", "mail", "{mail}.dead"] as const;
/** Queue names, weighted so that a few queues get most of the traffic. */
const busyNames = ["default", "jobs", "jobs", "jobs", "mail", "mail", ...names] as const;
const edges: readonly Int64[] = [
  -(2n ** 63n),
  -(2n ** 63n) + 1n,
  -(2n ** 53n),
  -(2 ** 53 - 1),
  -1,
  0,
  0,
  0,
  1,
  5,
  2 ** 32,
  2 ** 53 - 1,
  2n ** 53n,
  2n ** 63n - 2n,
  2n ** 63n - 1n,
];
export const keys = ["a", "b", "é"] as const;

export class Callers {
  readonly draws: Draws;
  /** All leases so far, including those that have ended. */
  readonly #leases: (Lease & { readonly queue: string })[] = [];
  readonly #usesKeys: boolean;
  #pushed = 0;

  constructor(draws: Draws, usesKeys: boolean) {
    this.#usesKeys = usesKeys;
    this.draws = draws;
  }

  next(): Step {
    const { draws } = this;
    if (draws.oneIn(9)) return { verb: "due" };
    if (draws.oneIn(40)) return { verb: "disconnected", owner: must(this.#owner()) };
    if (draws.oneIn(80)) return { verb: "restarted", node: 1, run: 1 + draws.below(2) };
    if (draws.oneIn(6)) {
      const requests = Array.from({ length: 1 + draws.below(5) }, () => this.#request(true));
      return { verb: "group", requests };
    }
    return this.#request(draws.oneIn(2));
  }

  /** Records the leases that a pop returned. */
  learn(step: Step, outcome: Outcome): void {
    if (step.verb === "group" && outcome.kind === "group")
      step.requests.forEach((request, at) => this.learn(request, must(outcome.outcomes[at])));
    if (step.verb !== "queue.pop" || outcome.kind !== "tasks") return;
    const { queue } = step.request;
    for (const { task, lease } of outcome.tasks) this.#leases.push({ queue, task, lease });
  }

  #request(plain: boolean): AnyQueueRequest {
    const { draws } = this;
    if (!plain && draws.oneIn(5)) return this.#admin();
    const queue = draws.pick(busyNames);
    if (this.#usesKeys && draws.oneIn(6)) return this.#change(queue);
    if (draws.oneIn(3)) return this.#settle();
    if (draws.oneIn(2)) {
      const request = {
        queue,
        count: 1 + draws.below(4),
        ...(draws.oneIn(3) ? { leaseMs: draws.pick([100, 1_000, 60_000]) } : {}),
      };
      return { verb: "queue.pop", request, ...this.#ownerOption() };
    }
    return ask("queue.push", {
      queue,
      payload: Buffer.from(`${++this.#pushed}${"x".repeat(draws.oneIn(8) ? draws.below(60) : 0)}`),
      ...(draws.oneIn(3) ? { priority: this.#priority() } : {}),
      ...(draws.oneIn(5) ? { delayMs: draws.pick([0, 1, 500, 20_000]) } : {}),
      ...(draws.oneIn(6) ? { expiryMs: draws.pick([1, 400, 30_000]) } : {}),
      ...(draws.oneIn(5) ? { dedup: draws.pick(["a", "b", "é"]) } : {}),
      ...(this.#usesKeys && !draws.oneIn(5)
        ? { key: draws.pick(keys), ifExists: draws.oneIn(3) ? "keep" : "replace" }
        : {}),
    });
  }

  /** Cancels, revives or moves one task. */
  #change(queue: string): AnyQueueRequest {
    const { draws } = this;
    const recent = this.#leases.at(-1 - draws.below(8));
    const named =
      recent !== undefined && draws.oneIn(2)
        ? { queue: recent.queue, task: recent.task }
        : { queue, key: draws.pick(keys) };
    if (draws.oneIn(2)) return ask(draws.pick(["queue.cancel", "queue.revive"] as const), named);
    const to = named.queue === "jobs" && draws.oneIn(2) ? "{jobs}.dead" : named.queue;
    return ask("queue.move", { ...named, to, priority: 0, delayMs: draws.pick([0, 500]) });
  }

  #settle(): AnyQueueRequest {
    const { draws } = this;
    const from = Math.max(0, this.#leases.length - 12);
    const leases: Lease[] = [];
    let queue: string = draws.pick(names);
    for (let i = 1 + draws.below(3); i > 0; i--) {
      const known = this.#leases[from + draws.below(this.#leases.length - from + 1)];
      const { task, lease } = known ?? { task: 1 + draws.below(40), lease: 1 + draws.below(40) };
      if (known !== undefined) queue = known.queue;
      leases.push({ task, lease });
    }
    if (draws.oneIn(20)) queue = draws.pick(names);
    const delay = draws.oneIn(3) ? { delayMs: draws.pick([0, 10, 5_000]) } : {};
    switch (draws.below(5)) {
      case 0:
      case 1:
        return ask("queue.ack", { queue, leases });
      case 2:
        return ask("queue.nack", { queue, leases, uncounted: draws.oneIn(3), ...delay });
      case 3:
        return ask("queue.extend", {
          queue,
          leases,
          ...(draws.oneIn(2) ? { leaseMs: 45_000 } : {}),
        });
      default:
        return draws.oneIn(3)
          ? { verb: "queue.check", request: { queue, leases } }
          : { verb: "queue.nack", request: { queue, leases } };
    }
  }

  #admin(): AnyQueueRequest {
    const { draws } = this;
    const queue = draws.pick(names);
    switch (draws.below(8)) {
      case 0:
      case 1:
        return this.create(queue);
      case 2:
        return ask("queue.alter", { queue, ...this.#policies(queue) });
      case 3:
        return draws.oneIn(4)
          ? { verb: "queue.delete", request: { queue } }
          : ask("queue.purge", { queue, state: draws.pick(["waiting", "dead"] as const) });
      case 4:
        return ask("queue.pause", { queue });
      case 5:
      case 6:
        return ask("queue.resume", { queue });
      default:
        return ask("queue.revive", {
          queue,
          ...(draws.oneIn(2) ? { task: 1 + draws.below(60) } : {}),
        });
    }
  }

  create(queue: string): AnyQueueRequest {
    const request = { queue, ifAbsent: this.draws.oneIn(2), ...this.#settings(queue) };
    return { verb: "queue.create", request };
  }

  #settings(queue: string): QueueSettings {
    const { draws } = this;
    const implementation = draws.pick(["fifo", "priority", "range"] as const);
    const min = draws.pick(edges);
    const most = 2n ** 63n - 1n;
    const max = BigInt(min) + BigInt(draws.pick([0, 3, 400]));
    const range = { priorityMin: min, priorityMax: short(max > most ? most : max) };
    return {
      implementation,
      order: draws.pick(["lowest", "highest"]),
      ...(implementation === "range" || (implementation === "priority" && draws.oneIn(4))
        ? range
        : {}),
      ...this.#policies(queue),
    };
  }

  #policies(queue: string): QueuePolicies {
    const { draws } = this;
    return {
      ...(draws.oneIn(4) ? { maxSize: draws.oneIn(4) ? null : draws.pick([0, 3, 10]) } : {}),
      ...(draws.oneIn(5) ? { maxPayloadBytes: draws.oneIn(3) ? null : draws.pick([2, 30]) } : {}),
      ...(draws.oneIn(3) ? { leaseMs: draws.pick([100, 5_000]) } : {}),
      ...(draws.oneIn(2) ? { maxDeliveries: draws.pick([0, 1, 2]) } : {}),
      ...(draws.oneIn(2) && (queue === "jobs" || queue === "mail")
        ? { deadLetter: draws.oneIn(4) ? null : `{${queue}}.dead` }
        : {}),
      ...(draws.oneIn(4) ? { dedupMs: draws.pick([0, 800, 60_000]) } : {}),
    };
  }

  #priority(): Int64 {
    return this.draws.oneIn(4) ? this.draws.pick(edges) : this.draws.below(2);
  }

  #ownerOption(): { readonly owner?: Owner } {
    const owner = this.draws.oneIn(2) ? this.#owner() : undefined;
    return owner === undefined ? {} : { owner };
  }

  #owner(): Owner {
    const { draws } = this;
    return {
      node: 1 + draws.below(2),
      incarnation: 1 + draws.below(2),
      connection: 1 + draws.below(2),
    };
  }
}
