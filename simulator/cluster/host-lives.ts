/** The lives of hosts: each process is a new life, and a dead life's answers do not count. */
import type { ClusterPort } from "./cluster-port.ts";

export class HostLives {
  readonly #lives = new Map<number, number>();
  /** Life → moment of its end. */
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

  /** The moment at which a life ended, or could be taken for ended; Infinity if it has not. */
  endOf(life: number): number {
    return this.#ended.get(life) ?? Infinity;
  }

  /** Whether a life has begun an orderly stop. */
  hasStopped(life: number): boolean {
    return this.#stopped.has(life);
  }

  of(host: number): number {
    const life = this.#lives.get(host) ?? this.#next++;
    this.#lives.set(host, life);
    return life;
  }
}
