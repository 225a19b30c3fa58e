/**
 * Periodically requests a linearizable read from every replica, and checks that it sees everything
 * committed before the request (P2). This includes leaders that do not yet know they were deposed.
 */
import type { Clock } from "../../../src/base/time/clock.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import { SimulationError } from "../../node-state.ts";
import type { ClusterPort, Oracle } from "../cluster-port.ts";
import type { HostLives } from "../host-lives.ts";

export interface ReadWatchParts {
  readonly clock: Clock;
  readonly cluster: ClusterPort;
  readonly oracle: Oracle;
  readonly lives: HostLives;
  readonly everyMs: number;
}

export class ReadWatch {
  readonly #parts: ReadWatchParts;
  #ended = false;

  constructor(parts: ReadWatchParts) {
    this.#parts = parts;
  }

  start(): void {
    const { clock, cluster, everyMs } = this.#parts;
    clock.after(everyMs, () => {
      if (this.#ended) return;
      for (const host of cluster.hosts)
        cluster.arrive(host, () => {
          for (const partition of cluster.nodeOn(host)?.partitions ?? [])
            if (partition.serves) this.#checkRead(host, partition);
        });
      this.start();
    });
  }

  stop(): void {
    this.#ended = true;
  }

  #checkRead(host: number, partition: Partition): void {
    const { oracle, lives, cluster } = this.#parts;
    const life = lives.of(host);
    const committed = oracle.committed(partition.id);
    partition.barrier().then(
      () => {
        // The partition object may have been replaced in the meantime.
        const now = cluster.nodeOn(host)?.partitions[partition.id];
        if (lives.of(host) === life && now !== undefined) requireAll(oracle, host, now, committed);
      },
      (error: unknown) => {
        if (!(error instanceof TrubaError)) throw error;
      },
    );
  }
}

/** An admitted read must see all entries committed before its request. */
export function requireAll(
  oracle: Oracle,
  host: number,
  { id, position }: Partition,
  committed: number,
): void {
  if (position >= committed) return;
  const text = `a read of partition ${id} on host ${host} sees entries up to ${position}; those up to ${committed} were committed before it was asked for`;
  oracle.violate(new SimulationError(`P2 (thesis 6.4): ${text}`));
}
