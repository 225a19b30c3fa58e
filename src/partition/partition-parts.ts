/** What a partition is made of and stands on. */
import type { Clock } from "../base/clock.ts";
import type { Logger } from "../base/logger.ts";
import type { Random } from "../base/random.ts";
import type { SharedLog } from "../log/shared-log.ts";
import type { KindSettings } from "../machines/sessions/kinds.ts";
import type { CheckpointStore } from "../state/checkpoint-store.ts";
import type { PipelineLoad } from "./gather.ts";
import type { LogClock } from "./log-clock.ts";
import type { RequestIdRoom } from "./request-id-room.ts";
import type { NodeWatch } from "./silence.ts";

export interface PartitionParts {
  readonly id: number;
  readonly log: SharedLog;
  readonly store: CheckpointStore;
  readonly clock: Clock;
  /** Of the node. */
  readonly logClock: LogClock;
  readonly random: Random;
  readonly logger: Logger;
  readonly load: PipelineLoad;
  readonly node: number;
  /** This run of the node: no other run of any node has the same. */
  readonly run: number;
  /** See `MachineStack`. */
  readonly releasedMaxBytes: number;
  readonly idRoom: RequestIdRoom;
  /** How this node knows of the others; absent: it is alone. */
  readonly watch?: NodeWatch | undefined;
  /** The kinds of sessions that the configuration has; absent: those that the state has stay. */
  readonly kinds?: readonly KindSettings[] | undefined;
  /** The others take this node for dead (`isDone`), or soon will: its clients lose their leases and sessions. */
  readonly onCutOff?: (partition: number, isDone: boolean) => void;
  /** Asks for a turn of the node: something was gathered. */
  readonly wake: () => void;
}
