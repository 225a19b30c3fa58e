/**
 * Tracks whether this node has caught up with the other members' documents, and whether they have
 * caught up with its own. Readiness, member removal and graceful shutdown wait for this.
 */
import type { Clock } from "../../base/time/clock.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type { DocumentExchange } from "../exchange.ts";
import type { CatchUp } from "./catch-up.ts";
import type { ClusterPeer } from "./cluster-peers.ts";
import type { TrubaLink } from "./truba-link.ts";

export interface MemberProgressParts {
  readonly exchange: DocumentExchange;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly catchUp: CatchUp;
  /** The links that are up. */
  readonly links: () => readonly TrubaLink[];
  /** Why the last attempt to dial the member failed. */
  readonly troubleOf: (member: ClusterPeer) => string;
}

interface Progress {
  /**
   * The newest link on which the member reported all of its documents. It may have closed since.
   */
  link: TrubaLink | undefined;
  /** The monotonic time since which the member has been up without such a link. */
  unlinkedSinceMs: number | undefined;
  hasWarned: boolean;
  /** Whether this node has caught up with the member once, or has stopped waiting for it. */
  isSettled: boolean;
}

export class MemberProgress {
  readonly #parts: MemberProgressParts;
  /** Keyed by node id. */
  readonly #progress = new Map<number, Progress>();
  #members: readonly ClusterPeer[] = [];

  constructor(parts: MemberProgressParts) {
    this.#parts = parts;
  }

  /** Updates the member list, and warns about members with which no documents are exchanged. */
  follow(members: readonly ClusterPeer[]): void {
    this.#members = members;
    for (const node of this.#progress.keys())
      if (!members.some((member) => member.node === node)) this.#progress.delete(node);
    for (const member of members) {
      const progress = this.#of(member);
      const link = this.#linksTo(member).at(-1);
      progress.link = link ?? progress.link;
      if (link === undefined && member.isUp) this.#unlinked(member, progress);
      else {
        progress.unlinkedSinceMs = undefined;
        progress.hasWarned = false;
      }
      if (link !== undefined && !progress.isSettled) this.#linked(member, progress);
    }
  }

  /** Whether the member has reported all its documents since this node started. */
  hasReported(member: ClusterPeer): boolean {
    return this.#of(member).link !== undefined;
  }

  /** Describes each member that is up, but exchanges no documents with this node. */
  get losses(): readonly string[] {
    const { exchange } = this.#parts;
    const lost = this.#members.filter((each) => this.#of(each).hasWarned && !this.#isRelayed(each));
    const isWritten = (name: string): boolean =>
      Object.values(exchange.head(name)?.vclock ?? {}).some((count) => count > 0);
    // A cluster that uses no documents needs no HTTP ports.
    if (lost.length === 0 || ![...exchange.names()].some(isWritten)) return [];
    return lost.map(
      ({ source }) =>
        `documents are not exchanged with ${source}; check --http, the firewall and the cluster secret`,
    );
  }

  /** See `Links.isCaughtUp`. */
  get isCaughtUp(): boolean {
    return this.#members.every((member) => {
      if (!member.isUp || this.#of(member).isSettled) return true;
      return member.peer === undefined && this.#linksTo(member).length === 0;
    });
  }

  /** See `Links.isDrained`. */
  get isDrained(): boolean {
    const { exchange } = this.#parts;
    const staying = this.#members.filter(({ isLeaving }) => !isLeaving);
    if (staying.length === 0) return true;
    const linked = staying.flatMap((member) => this.#linksTo(member));
    // An unlinked member may have lost its disk, so use old reports only if no member is linked.
    const holders =
      linked.length > 0 ? linked : staying.flatMap((member) => this.#of(member).link ?? []);
    for (const document of exchange.names()) {
      for (const [source, count] of Object.entries(exchange.head(document)?.vclock ?? {}))
        if (count > 0 && holders.every((link) => link.reported(document, source) < count))
          return false;
    }
    return true;
  }

  #linked({ node, source }: ClusterPeer, progress: Progress): void {
    const lag = this.#parts.catchUp.lagBehind(node);
    if (lag !== undefined && lag.stalledMs < limits.documentCatchUpStallMs) return;
    progress.isSettled = true;
    if (lag === undefined) return;
    this.#parts.logger.warn(
      { member: source, document: lag.document, trouble: progress.link?.trouble },
      `a document has not caught up with a member, and readiness no longer waits for it; see "truba doc status"`,
    );
  }

  #unlinked(member: ClusterPeer, progress: Progress): void {
    const { clock, logger, troubleOf } = this.#parts;
    const nowMs = clock.monotonicMs();
    progress.unlinkedSinceMs ??= nowMs;
    if (nowMs - progress.unlinkedSinceMs < limits.documentCatchUpStallMs) return;
    progress.isSettled = true;
    const { source, peer } = member;
    const isRelayed = this.#isRelayed(member);
    if (progress.hasWarned || (isRelayed && peer === undefined)) return;
    progress.hasWarned = true;
    const effect = isRelayed
      ? "its documents travel through other nodes"
      : "documents are not exchanged with it, and no document change can become final";
    if (peer === undefined)
      logger.warn(
        { member: source },
        `a member has no HTTP port that this node can reach: ${effect}; start the members with --http HOST:PORT, at addresses that the others can reach`,
      );
    else
      logger.warn(
        { member: source, http: peer.text, trouble: troubleOf(member) },
        `a member is up, but this node has no link to its HTTP port: ${effect}; check --http, the firewall and the cluster secret`,
      );
  }

  #isRelayed({ source }: ClusterPeer): boolean {
    return this.#parts.links().some((link) => link.isDirect(source));
  }

  #linksTo({ node }: ClusterPeer): readonly TrubaLink[] {
    return this.#parts.links().filter((link) => link.hello?.node === node && link.hasReported);
  }

  #of({ node }: ClusterPeer): Progress {
    let progress = this.#progress.get(node);
    if (progress === undefined) {
      progress = {
        link: undefined,
        unlinkedSinceMs: undefined,
        hasWarned: false,
        isSettled: false,
      };
      this.#progress.set(node, progress);
    }
    return progress;
  }
}
