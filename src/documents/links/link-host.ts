/** The interface through which a link uses the link registry. */
import type { Clock } from "../../base/time/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { DocumentExchange } from "../exchange.ts";
import type { Source, VectorClock } from "../vocabulary.ts";
import type { ClusterPeers } from "./cluster-peers.ts";
import type { RedialUrgency } from "./redial.ts";
import type { Hello } from "./wire.ts";

/** Why a link closed. */
export interface Ending {
  /** A human-readable description of the problem, or empty if there was none. */
  readonly trouble: string;
  readonly again: RedialUrgency;
}

/** Why a link was refused. */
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
  /** The id of this incarnation of the node. */
  readonly incarnation: string;
  readonly cluster: ClusterPeers | undefined;
  /** Sources of the Truba nodes that this one has links to. */
  directSources(): readonly Source[];
  /** The configured peers and known nodes that could hold part of the document, but have no link. */
  absentPeers(document: string): readonly string[];
  /** Checks a peer's hello. Returns `undefined` if the link is accepted, which brings it up. */
  greeted(link: Link, hello: Hello): LinkRefusal | undefined;
  /** Whether to send transactions on this link. Only one link to each node carries them. */
  carries(link: Link): boolean;
  /** Called with the Truba nodes that a peer knows. */
  heardOf(sources: readonly Source[]): void;
  /** Called with the sources that a peer's cluster has removed. */
  heardOfRemoved(hello: Hello, sources: readonly Source[]): void;
  /** Called when a peer has reported all the documents that it had when its link came up. */
  reported(hello: Hello, vclocks: ReadonlyMap<string, VectorClock>): void;
  /** The hops left for other links' report requests for the document, or 0 if there are none. */
  askedElsewhere(document: string, except: Link): number;
  /** Relays the peer's report request for the document to the other links. */
  passOn(document: string, from: Link): void;
  /** Reports that these members match this node to the peers that have no link to them. */
  alike(document: string, sources: readonly Source[], from: Link): void;
  /** Called once, when a link has closed. */
  ended(link: Link, ending: Ending): void;
}
