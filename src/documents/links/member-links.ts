/**
 * Keeps the document links in step with the member list. Dials the members' addresses, verifies
 * which node responds at each, and reports removed sources to the documents.
 */
import type { Timer } from "../../base/time/clock.ts";
import { limits } from "../../base/limits.ts";
import type { Random } from "../../base/random.ts";
import type { MemberView } from "../exchange.ts";
import { parentSource } from "../source-name.ts";
import type { Source, VectorClock } from "../vocabulary.ts";
import { CatchUp } from "./catch-up.ts";
import type { ClusterPeer, ClusterPeers } from "./cluster-peers.ts";
import { DialedPeer } from "./dialed-peer.ts";
import type { LinkHost } from "./link-host.ts";
import { MemberProgress } from "./member-progress.ts";
import { closeCodes } from "./message-link.ts";
import type { TrubaLink } from "./truba-link.ts";
import type { Hello } from "./wire.ts";

export interface MemberLinksParts {
  readonly cluster: ClusterPeers;
  readonly host: LinkHost<TrubaLink>;
  readonly random: Random;
  /** The links that are up. */
  readonly links: () => readonly TrubaLink[];
}

export class MemberLinks implements MemberView {
  readonly progress: MemberProgress;
  firstReports: Promise<void> | undefined;
  readonly #parts: MemberLinksParts;
  readonly #catchUp: CatchUp;
  /** Keyed by address. */
  readonly #dialed = new Map<string, DialedPeer>();
  #members: readonly ClusterPeer[] = [];
  #removed: ReadonlySet<Source> = new Set();
  /** Sources removed from other clusters, as reported by their members. */
  readonly #removedElsewhere = new Set<Source>();
  /** Whether every member has reported what it holds of this node's sources, or cannot hold any. */
  #isPastKnown = false;
  #release: () => void = () => {};
  #releaseTimer: Timer | undefined;

  constructor(parts: MemberLinksParts) {
    const { exchange, clock, logger } = parts.host;
    this.#parts = parts;
    this.#catchUp = new CatchUp(exchange, clock);
    this.progress = new MemberProgress({
      exchange,
      clock,
      logger,
      catchUp: this.#catchUp,
      links: parts.links,
      troubleOf: ({ peer }) => this.#dialed.get(peer?.text ?? "")?.status().trouble ?? "",
    });
  }

  start(): void {
    const { exchange, clock } = this.#parts.host;
    this.#isPastKnown = !this.hasPeers;
    this.firstReports = new Promise((resolve) => {
      this.#release = resolve;
    });
    this.#releaseTimer = clock.after(limits.documentFirstReportsMs, () => this.#endWait());
    exchange.setMembers(this);
    this.follow();
  }

  stop(): void {
    for (const dialed of this.#dialed.values()) dialed.stop();
    this.#endWait();
  }

  get dialed(): Iterable<DialedPeer> {
    return this.#dialed.values();
  }

  /** Rereads the member list. */
  follow(): void {
    const { cluster, host } = this.#parts;
    const before = this.#members;
    this.#members = cluster.members();
    const isNew = ({ node }: ClusterPeer): boolean => before.every((old) => old.node !== node);
    // Finality waits for every member, whether or not a link to it can be established. A member
    // that an operator has evicted stays forgotten while it is down.
    const awaited = this.#members.filter((member) => member.isUp || isNew(member));
    host.heardOf(awaited.map(({ source }) => source));
    this.#followRemovals();
    this.#followAddresses(before);
    this.progress.follow(this.#members);
    this.#isPastKnown ||= this.#members.every(
      (member) =>
        this.progress.hasReported(member) || (member.peer === undefined && !cluster.listens),
    );
    if (this.#isPastKnown) this.#endWait();
  }

  /** Returns why a link to the sender of `hello` is refused, or `undefined` if it is allowed. */
  objection(link: TrubaLink, hello: Hello): string | undefined {
    const member = hello.member ?? hello.source;
    if (this.#removed.has(member)) return `${member} was removed from the cluster`;
    this.#removedElsewhere.delete(member);
    if (!link.expectsMember) return undefined;
    const isOurs = hello.cluster === this.#parts.cluster.id;
    return isOurs ? undefined : "a node of another cluster is listening at a member's address";
  }

  /** Called when a peer has reported all of its documents. */
  reported({ node }: Hello, vclocks: ReadonlyMap<string, VectorClock>): void {
    this.#catchUp.reported(node, vclocks);
    this.follow();
  }

  /** Called when the document has new durable transactions. */
  changed(document: string): void {
    this.#catchUp.changed(document);
  }

  /** Called with the sources that a peer's cluster has removed. */
  heardOfRemoved({ cluster }: Hello, sources: readonly Source[]): void {
    if (cluster === this.#parts.cluster.id) return;
    for (const source of sources)
      if (this.#removedElsewhere.size < limits.documentNodesMaxCount)
        this.#removedElsewhere.add(source);
  }

  get hasPeers(): boolean {
    return this.#parts.host.exchange.knownNodes.size > 0;
  }

  isRemoved(source: Source): boolean {
    if (this.#removed.has(source)) return true;
    if (this.#removed.size + this.#removedElsewhere.size === 0) return false;
    const isSuspect = this.#removedElsewhere.has(source) || this.#removed.has(parentSource(source));
    return isSuspect && !this.isOwn(source) && !this.#isInUse(source);
  }

  isOwn(source: Source): boolean {
    const own = this.#parts.cluster.source;
    return source === own || (parentSource(source) === own && !this.#isInUse(source));
  }

  isBehind(document: string): boolean {
    const nowMs = this.#parts.host.clock.monotonicMs();
    return this.#catchUp.isBehind(document, nowMs - limits.documentCatchUpStallMs);
  }

  mayLack(document: string, source: Source): boolean {
    return !this.#isPastKnown || this.#catchUp.lacks(document, source);
  }

  /**
   * `a~5f3c9e01` may be an alias of `a`, or a node that replaced `a`. Only the latter is in use.
   */
  #isInUse(source: Source): boolean {
    if (this.#members.some((member) => member.source === source)) return true;
    if (source === this.#parts.host.exchange.source) return false;
    return this.#parts.links().some((link) => link.isDirect(source));
  }

  #followRemovals(): void {
    const { cluster, links } = this.#parts;
    const removed = cluster.removed();
    if (removed.every((source) => this.#removed.has(source))) return;
    this.#removed = new Set(removed);
    for (const link of links()) {
      const trouble = link.hello === undefined ? undefined : this.objection(link, link.hello);
      if (trouble === undefined) link.knownChanged();
      else link.end(closeCodes.refused, "removed", { trouble, again: "soon" });
    }
  }

  #followAddresses(before: readonly ClusterPeer[]): void {
    const { cluster, host, random } = this.#parts;
    for (const [text, dialed] of this.#dialed) {
      if (this.#members.some(({ peer }) => peer?.text === text)) continue;
      dialed.stop();
      this.#dialed.delete(text);
    }
    for (const { node, peer, isUp } of this.#members) {
      if (peer === undefined) continue;
      const known = this.#dialed.get(peer.text);
      if (known === undefined) {
        const { dialer } = cluster;
        const dialed = new DialedPeer({ peer, host, dialer, random, expectsMember: true });
        this.#dialed.set(peer.text, dialed);
        dialed.start();
      } else if (isUp && !before.some((old) => old.node === node && old.isUp)) known.redialNow();
    }
  }

  #endWait(): void {
    this.#releaseTimer?.cancel();
    this.#releaseTimer = undefined;
    this.firstReports = undefined;
    this.#release();
  }
}
