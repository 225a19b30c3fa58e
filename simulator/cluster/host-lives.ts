/**
 * Numbers the incarnations ("lives") of each host's process. Responses from a dead incarnation are
 * ignored.
 */
import type { ClusterPort } from "./cluster-port.ts";

export class HostLives {
  readonly #lives = new Map<number, number>();
  /** The moment at which each incarnation ended. */
  readonly #ended = new Map<number, number>();
  readonly #stopped = new Set<number>();
  #next = 1;

  /** `tick`: the next moment of the run. */
  constructor(cluster: ClusterPort, tick: () => number) {
    for (const host of cluster.hosts) this.#lives.set(host, this.#next++);
    const end = (host: number): void => {
      if (!this.#ended.has(this.of(host))) this.#ended.set(this.of(host), tick());
    };
    cluster.onHostSuspected?.(end);
    cluster.onHostStopping?.((host) => this.#stopped.add(this.of(host)));
    cluster.onHostDown((host) => {
      end(host);
      this.#lives.set(host, this.#next++);
    });
  }

  /** The moment at which an incarnation ended or could be considered dead; otherwise Infinity. */
  endOf(life: number): number {
    return this.#ended.get(life) ?? Infinity;
  }

  /** Whether an incarnation has begun a graceful stop. */
  hasStopped(life: number): boolean {
    return this.#stopped.has(life);
  }

  of(host: number): number {
    const life = this.#lives.getOrInsertComputed(host, () => this.#next++);
    return life;
  }
}
