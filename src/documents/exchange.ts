/**
 * The interface through which links use a node's documents.
 *
 * Links receive only durable transactions. A transaction that a peer has seen is therefore never
 * lost, and its Id is never reused (P1, P7).
 */
import type { LinkStatus, Source, Stamp, VectorClock } from "./vocabulary.ts";

/** A transaction as nodes send it to each other. */
export interface WireTransaction {
  readonly source: Source;
  /**
   * The Id as its author sends it. For a plain peer that counts from 0, the internal Id is one
   * more.
   */
  readonly id: number;
  readonly payload: string;
}

/** The peer that sent transactions. The `source` of a plain peer is unknown. */
export interface Sender {
  readonly source: Source | null;
  readonly kind: "truba" | "plain";
}

/** A range of missing transactions of one source, as inclusive wire Ids. */
export interface Gap {
  readonly source: Source;
  readonly from: number;
  readonly to: number;
}

export interface ReceivedSummary {
  /** The number of new transactions, all of them durable. */
  readonly accepted: number;
  readonly duplicates: number;
  /** Gaps to request. Later transactions are buffered, up to a limit. */
  readonly missing: readonly Gap[];
  /** Transactions rejected because their Id already has a different payload. */
  readonly forged: readonly ForgedId[];
  /** The number of transactions rejected because they are above the cut of an eviction. */
  readonly evicted: number;
  /** The number of transactions rejected as invalid or too large. */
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
  /** SHA-256 of the canonical text, computed on access. `undefined` if currently unavailable. */
  readonly hash: string | undefined;
  readonly frontier: Stamp | null;
  /** The latest known clock promises, including this node's own. */
  readonly clocks: PeerClocks;
  /** Whether any transaction is not yet final, so that the members' clocks are needed. */
  readonly tentative: boolean;
  /** The members known to hold the same transactions as this node. Computed on access. */
  readonly alike: readonly Source[];
}

/** A member's report of its state of a document. */
export type ReportedState = Pick<Head, "vclock" | "alike"> & { readonly hash: string | null };

/** The links' view of the cluster's members. */
export interface MemberView {
  /** Whether this node knows of any other Truba node. */
  readonly hasPeers: boolean;
  /** Set briefly after startup. Resolves when all members have reported, or after a timeout. */
  readonly firstReports: Promise<void> | undefined;
  /** Whether the source belongs to a removed member, including names that the member took later. */
  isRemoved(source: Source): boolean;
  /** Whether the source is this node's current name or one of its former names. */
  isOwn(source: Source): boolean;
  /** Whether transactions that a peer had when its link came up are still arriving. */
  isBehind(document: string): boolean;
  /**
   * Whether another node may hold more transactions of this node's own source than this node does.
   */
  mayLack(document: string, source: Source): boolean;
}

/** An Id that has arrived with a second payload. */
export interface ForgedId {
  readonly source: Source;
  readonly id: number;
  /** Set if either payload is the filler of a skipped Id. */
  readonly isFilled?: true;
}

/** Warnings about links that need an operator. */
export interface LinkAlarms {
  /** One for each configured peer or running member that has been unreachable for a while. */
  readonly lostPeers: readonly string[];
  /** One for each author whose transactions wait for a missing Id. */
  readonly heldBack: readonly string[];
}

/** Methods throw or reject with the TrubaError codes documented in `DocumentService`. */
export interface DocumentExchange {
  readonly nodeId: number;
  /** The node's default source name. Individual documents may use a different one. */
  readonly source: Source;
  /** The name under which this node writes the document. */
  sourceOf(name: string): Source;
  /** The names of all documents, in no particular order. */
  names(): Iterable<string>;
  /** Returns `undefined` for an unknown document. */
  head(name: string): Head | undefined;
  /** A source's transactions after its first `count`: up to `maxBytes`, but at least one. */
  after(
    name: string,
    source: Source,
    count: number,
    maxBytes: number,
  ): Promise<readonly WireTransaction[]>;
  /** Transactions in arrival order. Start with `cursor` 0, then pass the returned cursor. */
  sequence(
    name: string,
    cursor: number,
    maxBytes: number,
  ): Promise<{ readonly transactions: readonly WireTransaction[]; readonly cursor: number }>;
  /** Accepts transactions in any order and merges once per turn. Resolves when they are durable. */
  receive(
    name: string,
    transactions: readonly WireTransaction[],
    from: Sender,
  ): Promise<ReceivedSummary>;
  /** Records members' clock promises, whether received directly or relayed. */
  heard(name: string, clocks: PeerClocks): void;
  /** The other Truba nodes that this node knows. */
  readonly knownNodes: ReadonlySet<Source>;
  /**
   * Durably makes these Truba nodes members of all documents. Finality then waits for their clocks.
   * Returns whether any of them is new.
   */
  knows(sources: readonly Source[]): boolean;
  /** Records that a peer is currently linked to these nodes, which shows that they are up. */
  reached(sources: readonly Source[]): void;
  /** Adds a member to one document. */
  met(name: string, source: Source): void;
  /** Sets the number of unidentified configured peers. Nothing becomes final until it is 0. */
  expect(peers: number): void;
  /**
   * This node's clock promise, which survives a crash. `undefined` until the first one is durable.
   */
  clockFor(name: string): (ClockOf & { readonly source: Source }) | undefined;
  /**
   * Records a member's report, for status and the divergence alarm. Returns the members newly known
   * to match this node, which should be relayed to peers that have no link to them.
   */
  memberSaid(name: string, source: Source, said: ReportedState): readonly Source[];
  /** Whether a member has reported more transactions of the source than this node holds. */
  isAheadElsewhere(name: string, source: Source): boolean;
  /** Calls `listener` when a document has new data to send. Returns an unsubscribe function. */
  onDurable(listener: (name: string) => void): () => void;
  /** Sets the functions that provide the result of `DocumentService.links()`, and the alarms. */
  setLinks(links: () => readonly LinkStatus[], alarms: () => LinkAlarms): void;
  /**
   * Without a member view, no source counts as removed and the local data is assumed to be current.
   */
  setMembers(view: MemberView): void;
  /**
   * Forgets and evicts the nodes that the member view reports as removed. Called on each heartbeat.
   */
  reviewMembers(): void;
  /**
   * The base that replaces trimmed history for a new peer, or `undefined` if history is complete.
   */
  base(name: string): Promise<string | undefined>;
  /** Installs a peer's base in place of trimmed history. Only an empty document accepts it. */
  installBase(name: string, base: string): Promise<boolean>;
}
