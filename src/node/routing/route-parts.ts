/** What the routes of a node need of it. */
import type { Clock } from "../../base/time/clock.ts";
import type { Directory } from "../../cluster/directory.ts";
import type { Owner } from "../../machines/owner.ts";
import type { KindSettings } from "../../machines/sessions/kinds.ts";
import type { PipelineLoad } from "../../partition/gather.ts";
import type { Partition } from "../../partition/partition.ts";
import type { Notice } from "../../protocol/notice.ts";

export interface RoutedNode {
  readonly clock: Clock;
  readonly node: number;
  readonly run: number;
  readonly load: PipelineLoad;
  /** By number. The items are replaced as replicas come and go. */
  readonly partitions: readonly Partition[];
  readonly directory: Directory;
  /** The configured kinds of sessions. */
  readonly kinds: readonly KindSettings[] | undefined;
  readonly deadAfterMs: number;
  /** No other node accepts writes, so reads need no barrier. */
  isAlone(): boolean;
  /** The feature level of the cluster. */
  level(): number;
  /** Asks for a turn. */
  wake(): void;
  notice(owner: Owner, notice: Notice): void;
  /** The leader of the partition will soon declare this node dead, and release its leases. */
  cutOff(partition: number): void;
}

/** Counts since the start of the node. */
export interface ForwardingCounters {
  /** Writes and queries that this node has passed to a host. */
  writes: number;
  queries: number;
  /** Times that a route has changed between the local replica and a host. */
  switches: number;
}
