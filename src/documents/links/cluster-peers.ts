/** The view of the cluster that document links use. */
import type { Source } from "../vocabulary.ts";
import type { LinkDialer, PeerAddress } from "./message-link.ts";

/** Another member. A wiped node and its successor have the same address for a while. */
export interface ClusterPeer {
  readonly node: number;
  readonly source: Source;
  /** `undefined` if the member has no HTTP port that this node can reach. It may dial this node. */
  readonly peer: PeerAddress | undefined;
  /** Whether the member is up, according to the cluster's replication links. */
  readonly isUp: boolean;
  readonly isLeaving: boolean;
}

export interface ClusterPeers {
  readonly id: string;
  /** This node's source in the list of members. */
  readonly source: Source;
  /** Whether this node has an HTTP port. */
  readonly listens: boolean;
  readonly dialer: LinkDialer;
  /** The other members. Called often, so it must be cheap. */
  members(): readonly ClusterPeer[];
  /** The sources of all members that were ever removed. */
  removed(): readonly Source[];
}
