/** A simulated cluster as its clients see it: the nodes, and their deaths. */
import type { SimulationError } from "../node-state.ts";
import type { LogTimes } from "./checkers/log-times.ts";
import type { Node } from "../../src/node/node.ts";

export interface ClusterPort {
  /** How many partitions there are; the same on every host. */
  readonly partitions: number;
  /** Not every node has every replica, so requests for records take the way of the surfaces. */
  readonly forwards?: true;
  /** The numbers of the hosts in service, up or down. */
  readonly hosts: readonly number[];
  /** The node that runs on a host; `undefined` while the host is down or its node opens. */
  nodeOn(host: number): Node | undefined;
  /**
   * Delivers input to a host. Like bytes in a socket's buffer, `task` waits until the process runs,
   * and is lost with it. Without a process it runs at once.
   */
  arrive(host: number, task: () => void): void;
  /**
   * The process on a host has died: killed, out of power, or stopped by its own fatal error.
   * Nothing that was asked of its node will be answered any more. `nodeOn` gives `undefined`
   * already.
   */
  onHostDown(listener: (host: number) => void): void;
  /**
   * The process on a host may be taken for dead although it lives: its clients may lose their
   * leases.
   */
  onHostSuspected?(listener: (host: number) => void): void;
  /** The process on a host stops in order, so the deliveries that it gives back do not count. */
  onHostStopping?(listener: (host: number) => void): void;
  /** Facts that only the simulator knows, where available. */
  readonly oracle?: Oracle;
}

export interface Oracle {
  /**
   * Up to here entries of a partition are known to be committed, by any of its replicas: a read
   * that is asked for now must see them.
   */
  committed(partition: number): number;
  /** Log time by the numbers of operations. */
  readonly times: LogTimes;
  violate(error: SimulationError): void;
}
