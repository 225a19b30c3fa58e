/**
 * The link registry of a node: dialed peers, accepted connections, and their shared heartbeat.
 *
 * A link from this node to itself is closed. A second node with a name already in use is refused
 * with SOURCECONFLICT. If two nodes have several links, each sends transactions on its oldest one.
 * When a node restarts, its earlier links are closed.
 */
import type { Clock, Timer } from "../../base/time/clock.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import { type Random, randomHex } from "../../base/random.ts";
import type { DocumentExchange } from "../exchange.ts";
import { parentSource } from "../source-name.ts";
import type { LinkStatus, Source, VectorClock } from "../vocabulary.ts";
import type { ClusterPeers } from "./cluster-peers.ts";
import { DialedPeer } from "./dialed-peer.ts";
import type { Ending, LinkHost, LinkRefusal } from "./link-host.ts";
import { MemberLinks } from "./member-links.ts";
import { closeCodes, type LinkDialer, type MessageLink, type PeerAddress } from "./message-link.ts";
import { PlainPublisher } from "./plain-publisher.ts";
import { TrubaLink } from "./truba-link.ts";
import type { Hello } from "./wire.ts";

export interface LinksParts {
  readonly exchange: DocumentExchange;
  readonly dialer: LinkDialer;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The peers to dial. */
  readonly peers: readonly PeerAddress[];
  readonly cluster?: ClusterPeers;
}

/** A connection that was accepted. */
interface AcceptedLink {
  readonly sinceMs: number;
  readonly link: TrubaLink | PlainPublisher;
}

/** A link that this node refused. It stays in the status for a while. */
interface RefusedLink {
  readonly status: LinkStatus;
  readonly untilMs: number;
}

/** The delay between a change and the report of the document's state to other nodes. */
const announceMs = limits.documentHeartbeatMs / 10;
const refusedShownMs = 60_000;
const refusedShownMaxCount = 16;

export class Links implements LinkHost<TrubaLink> {
  readonly exchange: DocumentExchange;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly incarnation: string;
  readonly cluster: ClusterPeers | undefined;
  readonly #peers: readonly DialedPeer[];
  readonly #members: MemberLinks | undefined;
  readonly #unresolved = new Set<DialedPeer>();
  readonly #accepted = new Map<TrubaLink | PlainPublisher, AcceptedLink>();
  /** Links to Truba nodes that are up, the oldest first. */
  #up: readonly TrubaLink[] = [];
  #refused: readonly RefusedLink[] = [];
  /** Documents that have changed since they were last announced. */
  #changed = new Set<string>();
  #announceTimer: Timer | undefined;
  #beatTimer: Timer | undefined;
  #stopListening: () => void = () => {};
  #stopped = false;

  constructor({ exchange, dialer, clock, random, logger, peers, cluster }: LinksParts) {
    this.cluster = cluster;
    this.exchange = exchange;
    this.clock = clock;
    this.logger = logger;
    this.incarnation = randomHex(random, 8);
    this.#peers = peers.map((peer) => {
      const resolved = (): void => this.#resolved(dialed);
      const dialed: DialedPeer = new DialedPeer({ peer, host: this, dialer, random, resolved });
      return dialed;
    });
    this.#unresolved = new Set(this.#peers);
    const links = (): readonly TrubaLink[] => this.#up;
    this.#members = cluster && new MemberLinks({ cluster, host: this, random, links });
  }

  /** Dials the peers. Connections may already be accepted before this is called. */
  start(): void {
    this.exchange.expect(this.#unresolved.size);
    this.exchange.setLinks(
      () => this.status(),
      () => ({
        lostPeers: [
          ...this.#peers.flatMap(({ loss }) => loss ?? []),
          ...(this.#members?.progress.losses ?? []),
        ],
        heldBack: [...new Set(this.#peers.flatMap(({ heldBack }) => heldBack))],
      }),
    );
    this.#stopListening = this.exchange.onDurable((document) => this.#documentChanged(document));
    this.#beatTimer = this.clock.after(limits.documentHeartbeatMs, () => this.#beat());
    for (const peer of this.#peers) peer.start();
    this.#members?.start();
  }

  /** Closes all links, and stops dialing and accepting. */
  stop(): void {
    this.#stopped = true;
    this.#stopListening();
    this.#beatTimer?.cancel();
    this.#announceTimer?.cancel();
    this.#beatTimer = undefined;
    this.#announceTimer = undefined;
    for (const peer of this.#peers) peer.stop();
    this.#members?.stop();
    for (const link of this.#accepted.keys())
      link.end(closeCodes.goingAway, "the node is stopping", { trouble: "", again: "soon" });
  }

  /**
   * Whether this node has every transaction that the live members had when their links came up. It
   * does not wait for a member without an HTTP port. After `documentCatchUpStallMs` without a link
   * or without progress, it logs a warning and stops waiting for that member. The result becomes
   * false again when another member comes up.
   */
  isCaughtUp(): boolean {
    this.#follow();
    return this.#members?.progress.isCaughtUp ?? true;
  }

  /** Whether every durable local transaction is also durable on a member that is not leaving. */
  isDrained(): boolean {
    this.#follow();
    return this.#members?.progress.isDrained ?? true;
  }

  /** The number of open accepted links. */
  get acceptedCount(): number {
    return this.#accepted.size;
  }

  /** Whether the registry has stopped accepting links. */
  get stopped(): boolean {
    return this.#stopped;
  }

  /** Accepts a connection that claims to come from a Truba node. */
  acceptTruba(link: MessageLink): void {
    const truba = new TrubaLink({ host: this, link, via: "" });
    this.#accepted.set(truba, { sinceMs: this.clock.wallMs(), link: truba });
    truba.begin();
  }

  /** Accepts a plain listener for one document, starting after the vector clock `since`. */
  acceptPlain(link: MessageLink, document: string, since: VectorClock): void {
    const { exchange } = this;
    const ended = (): void => {
      this.#accepted.delete(plain);
    };
    const plain: PlainPublisher = new PlainPublisher({ exchange, link, document, since, ended });
    this.#accepted.set(plain, { sinceMs: this.clock.wallMs(), link: plain });
    plain.begin();
  }

  status(): readonly LinkStatus[] {
    const nowMs = this.clock.monotonicMs();
    this.#refused = this.#refused.filter(({ untilMs }) => untilMs > nowMs);
    return [
      ...this.#dialed.map((peer) => peer.status()),
      ...[...this.#accepted.values()].map(acceptedStatus),
      ...this.#refused.map(({ status }) => status),
    ];
  }

  directSources(): readonly Source[] {
    return [...new Set(this.#up.map(({ source }) => source ?? ""))];
  }

  absentPeers(document: string): readonly string[] {
    const linked = [this.exchange.source, ...this.directSources()];
    // A node that has lost its journal is known under its former names as well.
    const isPresent = (node: Source): boolean =>
      this.#up.some((link) => link.isDirect(node)) ||
      linked.some((source) => [node, parentSource(node)].includes(parentSource(source)));
    return [
      ...this.#peers
        .filter((peer) => peer.isAbsentFrom(document))
        .map((peer) => peer.status().address),
      ...[...this.exchange.knownNodes].filter((node) => !isPresent(node)),
    ];
  }

  carries(link: TrubaLink): boolean {
    return this.#up.find(({ hello }) => hello?.node === link.hello?.node) === link;
  }

  greeted(link: TrubaLink, hello: Hello): LinkRefusal | undefined {
    const peer = this.#dialed.find((each) => each.owns(link));
    if (hello.run === this.incarnation) {
      peer?.markAsSelf();
      const trouble = "this address is the node itself";
      return { code: closeCodes.done, reason: trouble, trouble, again: "rarely" };
    }
    const objection = this.#members?.objection(link, hello);
    if (objection !== undefined) {
      this.logger.warn(
        { peer: link.link.remote, source: hello.source },
        `refused a document link: ${objection}`,
      );
      this.#showRefused(link, objection);
      return { code: closeCodes.refused, reason: objection, trouble: objection, again: "late" };
    }
    const conflict = this.#conflictWith(hello);
    if (conflict !== undefined) {
      const trouble = `SOURCECONFLICT: ${conflict}`;
      this.logger.error(
        { peer: link.via === "" ? link.link.remote : link.via, source: hello.source },
        trouble,
      );
      this.#showRefused(link, trouble);
      return { code: closeCodes.refused, reason: "SOURCECONFLICT", trouble, again: "late" };
    }
    this.#replaceOld(link, hello);
    const before = this.directSources();
    this.#up = [...this.#up, link];
    this.heardOf([hello.source]);
    if (!before.includes(hello.source)) this.#directChanged(link);
    peer?.greeted();
    this.logger.debug(
      { peer: link.link.remote, source: hello.source },
      "document link established",
    );
    return undefined;
  }

  heardOf(sources: readonly Source[]): void {
    if (!this.exchange.knows(sources)) return;
    for (const link of this.#up) link.knownChanged();
  }

  heardOfRemoved(hello: Hello, sources: readonly Source[]): void {
    this.#members?.heardOfRemoved(hello, sources);
  }

  reported(hello: Hello, vclocks: ReadonlyMap<string, VectorClock>): void {
    this.#members?.reported(hello, vclocks);
  }

  askedElsewhere(document: string, except: TrubaLink): number {
    let most = 0;
    for (const link of this.#up)
      if (link !== except) most = Math.max(most, link.askedFor(document));
    return most;
  }

  passOn(document: string, from: TrubaLink): void {
    for (const link of this.#up) if (link !== from) link.passOn(document);
  }

  alike(document: string, sources: readonly Source[], from: TrubaLink): void {
    for (const link of this.#up)
      if (link !== from && !sources.every((source) => link.isDirect(source))) link.passOn(document);
  }

  ended(link: TrubaLink, ending: Ending): void {
    const wasUp = this.#up.includes(link);
    this.#up = this.#up.filter((each) => each !== link);
    if (wasUp) {
      const { source } = link;
      this.logger.debug(
        { peer: link.link.remote, source, trouble: ending.trouble },
        "document link lost",
      );
      if (!this.directSources().includes(source ?? "")) this.#directChanged(link);
      const next = this.#up.find(({ hello }) => hello?.node === link.hello?.node);
      next?.carry();
    }
    this.#accepted.delete(link);
    for (const peer of this.#dialed) peer.ended(link, ending);
  }

  #conflictWith({ source, node }: Hello): string | undefined {
    const { exchange } = this;
    if (node === exchange.nodeId)
      return `another process is running with the identity of this node, ${source}: a data directory must not be copied`;
    if (source === exchange.source) return `another node has the same name as this node, ${source}`;
    const other = this.#up.find((link) => link.source === source && link.hello?.node !== node);
    return other === undefined ? undefined : `two nodes are named ${source}`;
  }

  /** Closes links that the peer must have abandoned, even if this node has not noticed yet. */
  #replaceOld(link: TrubaLink, hello: Hello): void {
    for (const old of this.#up) {
      const { hello: other } = old;
      if (other?.node !== hello.node) continue;
      const sameWay = link.via === "" && old.via === "" && other.via === hello.via;
      if (other.run === hello.run && !sameWay) continue;
      const trouble = "the peer replaced this link with a new one";
      old.end(closeCodes.done, "replaced by a new link", { trouble, again: "soon" });
    }
  }

  #directChanged(except: TrubaLink): void {
    for (const link of this.#up) if (link !== except) link.directChanged();
  }

  #resolved(peer: DialedPeer): void {
    if (this.#unresolved.delete(peer)) this.exchange.expect(this.#unresolved.size);
  }

  #documentChanged(document: string): void {
    this.#members?.changed(document);
    for (const link of this.#up) link.changed(document);
    for (const link of this.#accepted.keys())
      if (link instanceof PlainPublisher && link.document === document) link.wake();
    if (this.#up.length === 0) return;
    // Request the clock promise early, because it takes a moment to become durable.
    void this.exchange.clockFor(document);
    this.#changed.add(document);
    this.#announceTimer ??= this.clock.after(announceMs, () => this.#announce());
  }

  #announce(): void {
    this.#announceTimer = undefined;
    const changed = this.#changed;
    this.#changed = new Set();
    for (const link of this.#up) link.announce(changed);
  }

  #beat(): void {
    this.#beatTimer = this.clock.after(limits.documentHeartbeatMs, () => this.#beat());
    for (const link of this.#up) link.beat();
    // Links that still await a hello.
    for (const link of this.#accepted.keys())
      if (link instanceof TrubaLink && !link.isUp) link.beat();
    for (const peer of this.#dialed) peer.beat();
    for (const peer of this.#peers) peer.checkLoss();
    this.#follow();
    this.exchange.reviewMembers();
  }

  /** Refreshes the member list. Does nothing before `start` or after `stop`, because it dials. */
  #follow(): void {
    if (this.#beatTimer !== undefined) this.#members?.follow();
  }

  /** The configured peers, then the members. */
  get #dialed(): readonly DialedPeer[] {
    return [...this.#peers, ...(this.#members?.dialed ?? [])];
  }

  #showRefused(link: TrubaLink, trouble: string): void {
    const accepted = this.#accepted.get(link);
    if (accepted === undefined) return;
    const status: LinkStatus = { ...acceptedStatus(accepted), state: "waiting", trouble };
    const untilMs = this.clock.monotonicMs() + refusedShownMs;
    const others = this.#refused.filter((each) => each.status.source !== status.source);
    this.#refused = [...others, { status, untilMs }].slice(-refusedShownMaxCount);
  }
}

function acceptedStatus({ link, sinceMs }: AcceptedLink): LinkStatus {
  const truba = link instanceof TrubaLink ? link : undefined;
  const { remote, bytesSent, bytesReceived } = link.link;
  return {
    address: remote,
    direction: "accepted",
    state: truba === undefined || truba.isUp ? "up" : "connecting",
    kind: truba === undefined ? "plain" : "truba",
    source: truba?.source ?? null,
    sinceMs,
    roundTripMs: truba?.timing.roundTripMs ?? null,
    skewMs: truba?.timing.skewMs ?? null,
    transactionsSent: link instanceof TrubaLink ? link.transactionsSent : link.sent,
    transactionsReceived: truba?.transactionsReceived ?? 0,
    bytesSent,
    bytesReceived,
    backlog: link.backlog,
    trouble: link.trouble,
    retryInMs: null,
  };
}
