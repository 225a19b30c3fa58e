/** The link registry as a link sees it. */
import type { Clock } from "../../base/time/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { DocumentExchange } from "../exchange.ts";
import type { Source, VectorClock } from "../vocabulary.ts";
import type { ClusterPeers } from "./cluster-peers.ts";
import type { Again } from "./redial.ts";
import type { Hello } from "./wire.ts";

/** Why a link is over. */
export interface Ending {
  /** For people; empty: nothing is wrong. */
  readonly trouble: string;
  readonly again: Again;
}

/** Why a link may not be. */
export interface LinkRefusal extends Ending {
  /** Sent to the peer with the reason: a close code of RFC 6455 §7.4. */
  readonly code: number;
  readonly reason: string;
}

/** `Link` is the type of the registered links. */
export interface LinkHost<Link> {
  readonly exchange: DocumentExchange;
  readonly clock: Clock;
  readonly logger: Logger;
  /** This run of the node. */
  readonly run: string;
  readonly cluster: ClusterPeers | undefined;
  /** Sources of the Truba nodes that this one has links to. */
  directSources(): readonly Source[];
  /** Checks a peer's hello. `undefined`: the link is accepted, and up. */
  greeted(link: Link, hello: Hello): LinkRefusal | undefined;
  /** Whether transactions are to be sent on this link: of several to one node, on one. */
  carries(link: Link): boolean;
  /** A peer knows these Truba nodes. */
  heardOf(sources: readonly Source[]): void;
  /** A peer's cluster has removed these. */
  heardOfRemoved(hello: Hello, sources: readonly Source[]): void;
  /** A peer has reported all the documents that it had when its link came up. */
  reported(hello: Hello, vclocks: ReadonlyMap<string, VectorClock>): void;
  /** Hops left for other links' questions about the document; 0: there are none. */
  askedElsewhere(document: string, except: Link): number;
  /** The peer's question for the document goes to the other links. */
  passOn(document: string, from: Link): void;
  /** These members now match this node. Peers without a link to them are told. */
  alike(document: string, sources: readonly Source[], from: Link): void;
  /** Told once. */
  ended(link: Link, ending: Ending): void;
}
