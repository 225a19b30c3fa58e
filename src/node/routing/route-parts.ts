/** The parts of a node that its routes use. */
import type { Clock } from "../../base/time/clock.ts";
import type { Directory } from "../../cluster/directory.ts";
import type { Owner } from "../../machines/owner.ts";
import type { KindSettings } from "../../machines/sessions/kinds.ts";
import type { PipelineLoad } from "../../partition/batch-builder.ts";
import type { Partition } from "../../partition/partition.ts";
import type { Notice } from "../../protocol/notice.ts";

export interface RoutedNode {
  readonly clock: Clock;
  readonly node: number;
  readonly incarnation: number;
  readonly load: PipelineLoad;
  /** Indexed by partition number. Elements are replaced when replicas are added or removed. */
  readonly partitions: readonly Partition[];
  readonly directory: Directory;
  /** The configured session kinds. */
  readonly kinds: readonly KindSettings[] | undefined;
  readonly deadAfterMs: number;
  /** Whether no other node accepts writes, so that reads need no barrier. */
  isAlone(): boolean;
  /** The feature level of the cluster. */
  level(): number;
  /** Requests a turn. */
  wake(): void;
  notice(owner: Owner, notice: Notice): void;
  /**
   * Called when the partition's leader is about to declare this node dead and release its leases.
   */
  cutOff(partition: number): void;
}

/** Counters since the node started. */
export interface ForwardingCounters {
  /** Writes and queries that this node has passed to a host. */
  writes: number;
  queries: number;
  /** How often a route has switched between the local replica and a host. */
  switches: number;
}
