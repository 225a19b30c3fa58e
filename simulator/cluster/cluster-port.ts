/** A simulated cluster as its clients see it: its nodes and their crashes. */
import type { SimulationError } from "../node-state.ts";
import type { LogTimes } from "./checkers/log-times.ts";
import type { Node } from "../../src/node/node.ts";

export interface ClusterPort {
  /** How many partitions there are; the same on every host. */
  readonly partitions: number;
  /** Set if the run begins below the highest feature level. */
  readonly upgrades?: object | undefined;
  /**
   * Set if not every node has every replica, so record requests must be routed as the public
   * interfaces route them.
   */
  readonly forwards?: true;
  /** The numbers of the hosts in service, up or down. */
  readonly hosts: readonly number[];
  /** The node that runs on a host; `undefined` while the host is down or its node opens. */
  nodeOn(host: number): Node | undefined;
  /**
   * Delivers input to a host. Like bytes in a socket buffer, `task` waits until the process runs
   * and is lost if it dies. If there is no process, the task runs immediately.
   */
  arrive(host: number, task: () => void): void;
  /**
   * Reports that a host's process died from a kill, a power loss or a fatal error. Its pending
   * requests will never be answered, and `nodeOn` already returns `undefined`.
   */
  onHostDown(listener: (host: number) => void): void;
  /** Reports that a live process may be considered dead, so its clients may lose their leases. */
  onHostSuspected?(listener: (host: number) => void): void;
  /**
   * Reports that a process is stopping gracefully, so the deliveries it returns are not counted.
   */
  onHostStopping?(listener: (host: number) => void): void;
  /** Facts that only the simulator knows, where available. */
  readonly oracle?: Oracle;
}

export interface Oracle {
  /**
   * The highest index known to be committed on any replica of a partition. A read requested now
   * must see it.
   */
  committed(partition: number): number;
  /** Log time by operation number. */
  readonly times: LogTimes;
  violate(error: SimulationError): void;
}
