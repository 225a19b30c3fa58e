/**
 * A node's documents as its links see them.
 *
 * Links get durable transactions only. So a transaction that a peer has seen is never lost, and its
 * Id is never reused (P1, P7).
 */
import type { LinkStatus, Source, Stamp, VectorClock } from "./vocabulary.ts";

/** A transaction as nodes send it to each other. */
export interface WireTransaction {
  readonly source: Source;
  /** As its author says it: of a plain peer that counts from 0, one less than inside. */
  readonly id: number;
  readonly payload: string;
}

/** The peer that sent transactions. The `source` of a plain peer is unknown. */
export interface Sender {
  readonly source: Source | null;
  readonly kind: "truba" | "plain";
}

/** Transactions of one source that are missing, first and last as wire Ids. */
export interface Gap {
  readonly source: Source;
  readonly from: number;
  readonly to: number;
}

export interface ReceivedSummary {
  /** New and durable. */
  readonly accepted: number;
  readonly duplicates: number;
  /** Gaps to request. Later transactions are buffered, up to a limit. */
  readonly missing: readonly Gap[];
  /** Another payload stands under this Id already: refused. */
  readonly forged: readonly { readonly source: Source; readonly id: number }[];
  /** Above the cut of an eviction: refused. */
  readonly evicted: number;
  /** No transactions, or larger than any may be: refused. */
  readonly malformed: number;
}

/** A source's promise: beyond its first `count` transactions, all stamps are after `clock`. */
export interface ClockOf {
  readonly clock: Stamp;
  readonly count: number;
}

export type PeerClocks = ReadonlyMap<Source, ClockOf>;

/** The committed summary of a document, loaded or not. */
export interface Head {
  readonly vclock: VectorClock;
  /** SHA-256 of the canonical text, computed on access. `undefined`: not available now. */
  readonly hash: string | undefined;
  readonly frontier: Stamp | null;
  /** As last heard, this node's own promise among them. */
  readonly clocks: PeerClocks;
  /** Something is not final, so members' clocks are of use. */
  readonly tentative: boolean;
  /** Members that hold the same, as far as this node knows; worked out when it is asked for. */
  readonly alike: readonly Source[];
}

/** How a member says that it holds a document. */
export type SaidOf = Pick<Head, "vclock" | "alike"> & { readonly hash: string | null };

/** What the links know of the cluster's members. */
export interface MemberView {
  /** Whether this node knows of any other Truba node. */
  readonly hasPeers: boolean;
  /** Set for a short time after the start. Resolves when all members have reported, or it is up. */
  readonly firstReports: Promise<void> | undefined;
  /** The source is that of a removed member, or a name that such a member took. */
  isRemoved(source: Source): boolean;
  /** The source is this node's, or a name that it has taken at some time. */
  isOwn(source: Source): boolean;
  /** Transactions that a peer had when its link came up are still arriving. */
  isBehind(document: string): boolean;
  /** Another node may hold more transactions of this node's own source than this node does. */
  mayLack(document: string, source: Source): boolean;
}

/** Methods throw or reject with TrubaError as `DocumentService` says. */
export interface DocumentExchange {
  readonly nodeId: number;
  /** The node's own name as an author, where no document has another. */
  readonly source: Source;
  /** The name under which this node writes the document. */
  sourceOf(name: string): Source;
  /** All documents, in no order. */
  names(): Iterable<string>;
  /** `undefined`: nothing is known of such a document. */
  head(name: string): Head | undefined;
  /** A source's transactions after its first `count`: up to `maxBytes`, but at least one. */
  after(
    name: string,
    source: Source,
    count: number,
    maxBytes: number,
  ): Promise<readonly WireTransaction[]>;
  /** Transactions in arrival order. Start with `cursor` 0, and continue with the result's. */
  sequence(
    name: string,
    cursor: number,
    maxBytes: number,
  ): Promise<{ readonly transactions: readonly WireTransaction[]; readonly cursor: number }>;
  /** Takes transactions in any order, one merge per turn. Resolves when they are durable. */
  receive(
    name: string,
    transactions: readonly WireTransaction[],
    from: Sender,
  ): Promise<ReceivedSummary>;
  /** Takes members' clock promises, direct or relayed. */
  heard(name: string, clocks: PeerClocks): void;
  /** The Truba nodes that this one knows, but itself. */
  readonly knownNodes: ReadonlySet<Source>;
  /**
   * Makes Truba nodes members of all documents, durably. Finality then waits for their clocks.
   * Returns whether any is new.
   */
  knows(sources: readonly Source[]): boolean;
  /** A peer is linked with these now: they are up. */
  reached(sources: readonly Source[]): void;
  /** Adds a member to one document. */
  met(name: string, source: Source): void;
  /** Sets the number of unidentified configured peers. Nothing becomes final until it is 0. */
  expect(peers: number): void;
  /** This node's promise, which holds after a crash. `undefined` until the first is durable. */
  clockFor(name: string): (ClockOf & { readonly source: Source }) | undefined;
  /**
   * Takes a member's report, for status and the divergence alarm. Returns the members newly known
   * to match this node, to be relayed to peers without a link to them.
   */
  memberSaid(name: string, source: Source, said: SaidOf): readonly Source[];
  /** Told of a document of which there is something new to send. Returns how to stop it. */
  onDurable(listener: (name: string) => void): () => void;
  /** Where `links()` of the service comes from. */
  setLinks(links: () => readonly LinkStatus[]): void;
  /** Without this call nobody is removed, and the node's folder is trusted to be its newest. */
  setMembers(view: MemberView): void;
  /** Forgets the nodes that this view calls removed, and evicts them. Called each heartbeat. */
  reviewMembers(): void;
  /** The base that replaces trimmed history for a new peer; `undefined`: history is complete. */
  base(name: string): Promise<string | undefined>;
  /** Installs a peer's base in place of trimmed history. Only an empty document takes it. */
  installBase(name: string, base: string): Promise<boolean>;
}
