/** What the nodes tell each other about the workers of queues; see node/worker-lists.ts. */
import type { QueueWorker } from "../../protocol/overview.ts";

export interface ConnectedWorker extends Omit<QueueWorker, "node" | "holder" | "held"> {
  /** See `ownerText`. */
  readonly owner: string;
}

/** The workers of one queue at one node. */
export interface WorkerList {
  readonly queue: string;
  readonly workers: readonly ConnectedWorker[];
  readonly unlistedCount: number;
}

export interface WorkerReport {
  /** The queues whose workers the sender wants to know. */
  readonly wanted: readonly string[];
  /** The sender's workers, for the queues that other nodes want. */
  readonly lists: readonly WorkerList[];
}

/** The required fields, for the check of a peer's status. */
export const sampleWorkerReport: WorkerReport = {
  wanted: [""],
  lists: [{ queue: "", workers: [{ owner: "", via: "resp", waits: 0 }], unlistedCount: 0 }],
};
