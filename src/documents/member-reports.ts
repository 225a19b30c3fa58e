/**
 * Tracks the members' reported clocks and transactions, and whether all members agree. Hashes are
 * compared whenever vector clocks are equal. A mismatch indicates a bug or faulty memory, and
 * raises an alarm (P6).
 */
import type { Clock } from "../base/time/clock.ts";
import type { Logger } from "../base/logger.ts";
import type { Document } from "./document.ts";
import type { DocumentCounters } from "./document-counters.ts";
import { defaultDocument } from "./document-name.ts";
import type { ClockOf, Head, PeerClocks, ReportedState } from "./exchange.ts";
import type { Replica } from "./order/replica.ts";
import { compareStamps } from "./order/stamp.ts";
import { countIn } from "./vector-clock.ts";
import type { Agreement, DocumentStatus, MemberStatus, Source, VectorClock } from "./vocabulary.ts";

/** After hashing, pause this many times as long, so a large, busy document cannot hog the CPU. */
const hashPauseFactor = 20;

interface Report {
  readonly vclock: VectorClock;
  readonly hash: string | null;
}

interface Reports {
  readonly clocks: Map<Source, ClockOf>;
  readonly said: Map<Source, Report>;
  /** Relayed vector clocks of members without a link to this node. */
  readonly passedOn: Map<Source, VectorClock>;
  readonly heardMs: Map<Source, number>;
  readonly diverged: Set<Source>;
  hashNotBeforeMs: number;
}

export class MemberReports {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #documents = new Map<string, Reports>();
  readonly #counters: DocumentCounters;

  /** The nodes that any of this node's peers has been linked to since startup. */
  readonly reached = new Set<Source>();
  readonly #isLinked: (source: Source) => boolean;
  readonly #isRemoved: (source: Source) => boolean;
  #startedMs = 0;

  constructor(parts: {
    clock: Clock;
    logger: Logger;
    counters: DocumentCounters;
    isLinked: (source: Source) => boolean;
    isRemoved: (source: Source) => boolean;
  }) {
    this.#clock = parts.clock;
    this.#logger = parts.logger;
    this.#counters = parts.counters;
    this.#isLinked = parts.isLinked;
    this.#isRemoved = parts.isRemoved;
  }

  /** Called after recovery. Only clocks later than this show that a member is up. */
  start(): void {
    this.#startedMs = this.#clock.wallMs();
  }

  heard(name: string, clocks: PeerClocks): void {
    const reports = this.#of(name);
    const nowMs = this.#clock.wallMs();
    for (const [source, said] of clocks) {
      const known = reports.clocks.get(source);
      if (known !== undefined && compareStamps(known.clock, said.clock) >= 0) continue;
      reports.clocks.set(source, said);
      reports.heardMs.set(source, nowMs);
    }
  }

  /** Passes a newly loaded replica the reports that arrived before it was loaded. */
  replayReportsTo(replica: Replica): void {
    const reports = this.#documents.get(replica.name);
    if (reports === undefined) return;
    for (const [source, { clock, count }] of reports.clocks)
      if (source !== replica.source) replica.heard(source, clock, count);
    for (const [source, { vclock }] of reports.said) replica.memberHas(source, vclock);
  }

  said(
    document: Document,
    source: Source,
    { vclock, hash, alike }: ReportedState,
  ): readonly Source[] {
    const reports = this.#of(document.name);
    const nowMs = this.#clock.wallMs();
    const isOurs = isSame(vclock, document.vclock);
    const newlyMatching: Source[] = [];
    const before = heldBy(reports, source);
    if (isOurs && (before === undefined || !isSame(before, vclock))) newlyMatching.push(source);
    reports.said.set(source, { vclock, hash });
    reports.passedOn.delete(source);
    reports.heardMs.set(source, nowMs);
    for (const other of alike) {
      const held = heldBy(reports, other);
      // Vector clocks only grow, so a smaller one identifies a stale report.
      if (other === document.source || (held !== undefined && isWithin(vclock, held))) continue;
      reports.passedOn.set(other, vclock);
      if (this.reached.has(other)) reports.heardMs.set(other, nowMs);
      if (isOurs) newlyMatching.push(other);
    }
    this.#compare(document, reports);
    return newlyMatching;
  }

  isAheadElsewhere(document: Document, source: Source): boolean {
    const { said, passedOn } = this.#of(document.name);
    const reported = [...Array.from(said.values(), ({ vclock }) => vclock), ...passedOn.values()];
    return reported.some((vclock) => countIn(vclock, source) > document.countOf(source));
  }

  head(document: Document): Head {
    const reports = this.#of(document.name);
    this.#dropRemoved(reports);
    const compared = (): string | undefined => {
      this.#compare(document, reports);
      return this.#hashOf(document, reports);
    };
    const clocks = new Map(reports.clocks);
    const own = document.promised;
    if (own !== undefined)
      clocks.set(document.source, { clock: own, count: document.countOf(document.source) });
    return {
      vclock: document.vclock,
      get hash() {
        return compared();
      },
      frontier: document.isLoaded ? document.replica.frontier : null,
      clocks,
      get alike() {
        const ours = document.vclock;
        return [...new Set([...reports.said.keys(), ...reports.passedOn.keys()])].filter(
          (source) =>
            document.cutOf(source) === undefined &&
            !reports.diverged.has(source) &&
            isSame(heldBy(reports, source) ?? {}, ours),
        );
      },
      tentative: document.tentative,
    };
  }

  async status(document: Document): Promise<DocumentStatus> {
    const version = await document.version("hash");
    const reports = this.#of(document.name);
    this.#dropRemoved(reports);
    const { replica } = document;
    const { vclock, transactions, final, rejected } = version;
    const hash = version.hash ?? "";
    const { redone, redoneLongest, forged, evicted, malformed } = replica.counts;
    return {
      name: document.name,
      source: document.source,
      view: { name: document.name, hash, vclock, transactions, final, rejected },
      agreement: this.#agreement(document, reports, replica),
      frontier: replica.frontier,
      members: replica.members().map((member): MemberStatus => {
        const said = reports.said.get(member.source);
        const isSelf = member.kind === "self";
        return {
          source: member.source,
          kind: member.kind,
          vclock: isSelf ? vclock : (heldBy(reports, member.source) ?? member.vclock),
          hash: isSelf ? hash : reports.passedOn.has(member.source) ? null : (said?.hash ?? null),
          clock: isSelf ? (document.promised ?? null) : member.clock,
          heardMs: isSelf ? this.#clock.wallMs() : (reports.heardMs.get(member.source) ?? null),
          ...(member.cut === undefined ? {} : { cut: member.cut }),
        };
      }),
      lenient: document.name === defaultDocument,
      stateBytes: replica.weight,
      historyBytes: document.store.bytes,
      redone,
      redoneLongest,
      refused: { forged, evicted, malformed },
    };
  }

  #of(name: string): Reports {
    let reports = this.#documents.get(name);
    if (reports === undefined) {
      reports = {
        clocks: new Map(),
        said: new Map(),
        passedOn: new Map(),
        heardMs: new Map(),
        diverged: new Set(),
        hashNotBeforeMs: 0,
      };
      this.#documents.set(name, reports);
    }
    return reports;
  }

  /** Otherwise nodes would relay a removed member's last reports to each other forever. */
  #dropRemoved({ clocks, said, passedOn, heardMs, diverged }: Reports): void {
    for (const bySource of [clocks, said, passedOn, heardMs, diverged])
      for (const source of bySource.keys()) if (this.#isRemoved(source)) bySource.delete(source);
  }

  #agreement(document: Document, reports: Reports, replica: Replica): Agreement {
    const ours = document.vclock;
    let isBehind = false;
    let isSilent = replica.expected > 0;
    for (const source of reports.said.keys()) {
      // An evicted member's last report stays stale forever.
      if (document.cutOf(source) !== undefined) continue;
      if (reports.diverged.has(source)) return "DIVERGED";
      if (!isSame(heldBy(reports, source) ?? {}, ours)) isBehind = true;
    }
    for (const { source, kind } of replica.members()) {
      if (kind !== "truba" || reports.said.has(source)) continue;
      const clockMs = reports.clocks.get(source)?.clock.ms ?? 0;
      const isLinked = this.#isLinked(source);
      // A linked member that never mentions a document holds none of its transactions.
      const held = reports.passedOn.get(source) ?? (isLinked ? {} : undefined);
      // A relayed report may be old.
      const isHeard = isLinked || this.reached.has(source) || clockMs >= this.#startedMs;
      if (!isHeard || held === undefined) isSilent = true;
      else if (!isSame(held, ours)) isBehind = true;
    }
    if (isBehind) return "catching up";
    return isSilent ? "not heard" : "converged";
  }

  /** The committed hash, or `undefined` while changes are pending or hashing is paused. */
  #hashOf(document: Document, reports: Reports): string | undefined {
    const { store, tail } = document;
    if (!document.isLoaded) {
      const hash = tail.length === 0 ? store.head?.hash : undefined;
      return hash ?? undefined;
    }
    if (!document.idle) return undefined;
    const startedMs = this.#clock.monotonicMs();
    if (startedMs < reports.hashNotBeforeMs) return undefined;
    const hash = document.replica.hash();
    const nowMs = this.#clock.monotonicMs();
    reports.hashNotBeforeMs = nowMs + hashPauseFactor * Math.floor(nowMs - startedMs);
    return hash;
  }

  #compare(document: Document, reports: Reports): void {
    const ours = document.vclock;
    for (const [source, said] of reports.said) {
      if (said.hash === null || document.cutOf(source) !== undefined) continue;
      if (!isSame(said.vclock, ours)) continue;
      const hash = this.#hashOf(document, reports);
      if (hash === undefined) return;
      if (hash === said.hash) {
        if (reports.diverged.delete(source))
          this.#logger.warn(
            { document: document.name, source },
            "the document matches the member's replica again",
          );
      } else if (!reports.diverged.has(source)) {
        reports.diverged.add(source);
        this.#counters.divergences++;
        this.#logger.error(
          { document: document.name, source, ours: hash, theirs: said.hash, vclock: said.vclock },
          "the document has DIVERGED: a member has the same transactions but different contents",
        );
      }
    }
  }
}

/** A member's vector clock according to the latest report, if there is one. */
function heldBy({ said, passedOn }: Reports, source: Source): VectorClock | undefined {
  return passedOn.get(source) ?? said.get(source)?.vclock;
}

function isSame(a: VectorClock, b: VectorClock): boolean {
  return isWithin(a, b) && isWithin(b, a);
}

function isWithin(a: VectorClock, b: VectorClock): boolean {
  return Object.entries(a).every(([source, count]) => count <= countIn(b, source));
}
