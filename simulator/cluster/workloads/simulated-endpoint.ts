/**
 * One node's endpoint for the simulated handler. It checks the concurrency limit and the circuit
 * breaker.
 */
import { must } from "../../../src/base/assert.ts";
import type { Clock } from "../../../src/base/time/clock.ts";
import { limits } from "../../../src/base/limits.ts";
import type { Endpoint, Post, Reply } from "../../../src/delivery/endpoint.ts";
import type { Cluster } from "../cluster.ts";
import type { Conduct, Posted } from "./simulated-handler.ts";
import { Violation } from "../violation.ts";

interface EndpointParts {
  readonly cluster: Cluster;
  /** The clock of the node's process. */
  readonly clock: Clock;
  readonly concurrency: number;
  answer(id: string, posted: Posted): Conduct;
}

export class SimulatedEndpoint implements Endpoint {
  readonly #parts: EndpointParts;
  readonly #deliveries = new Set<string>();
  #open = 0;
  #probeMs = -Infinity;
  /** The times of the current streak of refused connections. */
  #refusalsMs: number[] = [];

  constructor(parts: EndpointParts) {
    this.#parts = parts;
  }

  post({ headers, body }: Post, signal: AbortSignal): Promise<Reply> {
    const { cluster, clock } = this.#parts;
    const { data } = JSON.parse(body.toString()) as { data: Posted };
    this.#checkSlots(
      "task" in data ? `${data.task} ${data.lease}` : `${data.session} ${data.epoch}`,
    );
    const conduct = this.#parts.answer(must(headers["webhook-id"]), data);
    return new Promise((resolve, reject) => {
      const abort = (): void => {
        timer.cancel();
        this.#open--;
        this.#refusalsMs = [];
        reject(signal.reason as Error);
      };
      signal.addEventListener("abort", abort);
      const timer = clock.after(conduct.afterMs, () => {
        signal.removeEventListener("abort", abort);
        this.#open--;
        const code = "error" in conduct ? conduct.error : undefined;
        if (code === "ECONNREFUSED") this.#refusalsMs.push(cluster.time.monotonicMs());
        else this.#refusalsMs = [];
        if ("error" in conduct) reject(Object.assign(new Error(code), { code }));
        else resolve({ status: conduct.status, body: Buffer.from(conduct.body) });
      });
    });
  }

  close(): void {}

  #checkSlots(delivery: string): void {
    const { cluster, concurrency } = this.#parts;
    const openedMs = this.#refusalsMs[limits.breakerFailuresCount - 1] ?? Infinity;
    const nowMs = cluster.time.monotonicMs();
    const isProbe = openedMs < nowMs && !this.#deliveries.has(delivery);
    const isTooSoon = isProbe && nowMs - this.#probeMs < limits.probeMinMs;
    if (isProbe) this.#probeMs = nowMs;
    this.#deliveries.add(delivery);
    if (++this.#open <= concurrency && !isTooSoon) return;
    const bound = isTooSoon ? "its handler is down" : `its concurrency is ${concurrency}`;
    cluster.violate(
      new Violation(-1, `handlers: a node has ${this.#open} requests open; ${bound}`),
    );
  }
}
