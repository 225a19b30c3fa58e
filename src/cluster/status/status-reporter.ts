/** Sends this node's status twice a second, and immediately when another node is waiting for it. */
import type { Clock } from "../../base/time/clock.ts";
import { sectionKinds } from "../links/frames.ts";
import type { LeaderDuties } from "../leader-duties.ts";
import type { Link } from "../links/link.ts";
import type { MemberDisks } from "../member-disks.ts";
import type { Status } from "../links/messages.ts";
import type { OwnMembership } from "../own-membership.ts";
import { diskBytesOf } from "../partition-totals.ts";
import type { Peers } from "../links/peers.ts";
import { type ReplicaReport, caughtUpOf, packReport } from "../links/replica-report.ts";
import type { PlaceParts } from "./places.ts";
import type { RosterView } from "./roster-view.ts";
import { lagOf } from "../statuses.ts";

const ticksPerStatus = 5;

/** The JSON text of each field of a status. */
type Fields = ReadonlyMap<string, string>;

interface ReporterParts extends PlaceParts {
  readonly view: RosterView;
  readonly own: OwnMembership;
  readonly duties: LeaderDuties;
  readonly disks: MemberDisks;
  readonly peers: Peers;
}

export class StatusReporter {
  readonly #clock: Clock;
  readonly #parts: ReporterParts;
  /** For each peer, up to two sets of positions. It is sent a status when each set is applied. */
  readonly #awaited = new Map<number, (readonly number[])[]>();
  /** The last status on each link. */
  readonly #sent = new WeakMap<Link, Fields>();
  /** The value of {@link #progress} at the last broadcast. */
  #reported = "";
  #ticks = 0;
  #stops = false;

  constructor(clock: Clock, parts: ReporterParts) {
    this.#clock = clock;
    this.#parts = parts;
  }

  tick(): void {
    if (++this.#ticks % ticksPerStatus === 0) this.broadcast();
    else this.reportChanges();
  }

  reportChanges(): void {
    if (this.#progress !== this.#reported) this.broadcast();
  }

  broadcast(): void {
    this.#reported = this.#progress;
    this.#parts.disks.reported();
    const fields = fieldsOf(this.#status());
    for (const link of this.#parts.peers.links) this.#send(link, fields);
  }

  sendTo(node: number): void {
    const link = this.#parts.peers.linkTo(node);
    if (link !== undefined) this.#send(link, fieldsOf(this.#status()));
  }

  sendWhenApplied(node: number, positions: readonly number[]): void {
    // Keep the oldest request so that it is not starved, and merge the rest so they do not pile up.
    const [oldest, newest] = this.#awaited.get(node) ?? [];
    const merged = positions.map((position, at) => Math.max(position, newest?.[at] ?? 0));
    this.#awaited.set(node, oldest === undefined ? [merged] : [oldest, merged]);
    this.turnEnded();
  }

  /** Called after each turn, in which entries may have been applied. */
  turnEnded(): void {
    if (this.#parts.disks.isReportDue) this.broadcast();
    if (this.#awaited.size === 0) return;
    const { view, directory } = this.#parts;
    const { applied } = view;
    // A partition without a local replica must not delay the status.
    if (directory.forwards)
      for (const { id, isAbsent } of this.#parts.node.partitions)
        if (isAbsent) applied[id] = Infinity;
    for (const [node, awaited] of this.#awaited) {
      const left = awaited.filter((positions) => lagOf(applied, positions) > 0);
      if (left.length < awaited.length) this.sendTo(node);
      if (left.length === 0) this.#awaited.delete(node);
      else this.#awaited.set(node, left);
    }
  }

  down(node: number): void {
    this.#awaited.delete(node);
  }

  /** Sends a final status, which announces a clean shutdown. */
  stop(): void {
    this.#stops = true;
    this.broadcast();
  }

  /** Sends only the changed fields, unless the status has gained or lost a field. */
  #send(link: Link, fields: Fields): void {
    const last = this.#sent.get(link);
    const isChange = last?.size === fields.size && [...last.keys()].every((key) => fields.has(key));
    const sent = [...fields].filter(([name, text]) => !isChange || last.get(name) !== text);
    const body = `{${sent.map(([name, text]) => `"${name}":${text}`).join()}}`;
    link.send(isChange ? sectionKinds.statusChanges : sectionKinds.status, body);
    this.#sent.set(link, fields);
  }

  /** The part of the status that routing, moves, membership changes and rollouts wait for. */
  get #progress(): string {
    const { local, own, directory, reports, health } = this.#parts;
    const replicas = directory.forwards ? reports.all().map(stageOf) : [];
    return JSON.stringify([
      local.roster.version,
      this.#voters,
      own.isDrained,
      replicas,
      health.ownReport,
      this.#parts.disks.ownStep,
    ]);
  }

  get #voters(): Status["voters"] {
    const { node, duties } = this.#parts;
    return node.raftGroups.map((_, partition) => duties.settledVoters(partition) ?? null);
  }

  #status(): Status {
    const { node, local, statuses, view, own, duties, directory, reports } = this.#parts;
    return {
      facts: local.facts,
      lost: local.lost,
      wallMs: this.#clock.wallMs(),
      logMs: node.partitions.find(({ ledTerm }) => ledTerm > 0)?.time.now(),
      roster: local.roster.version,
      term: view.term,
      applied: view.applied,
      mayLead: duties.mayLead,
      stops: this.#stops,
      memory: node.memory.report,
      voters: this.#voters,
      linked: statuses.current.map(({ facts }) => ({ node: facts.node, address: facts.address })),
      drained: own.isDrained,
      health: this.#parts.health.ownReport,
      workers: node.workers.report(statuses.current),
      disk: this.#parts.disks.report,
      couldLead: duties.couldLead,
      newSinceMs: node.upgrade.newSinceMs,
      replicaBytes: statuses.current.some(({ health }) => health?.stuck !== undefined)
        ? node.partitions.map(diskBytesOf)
        : undefined,
      ...(directory.forwards && {
        replicas: reports.all().map(packReport),
        spareBytes: reports.spareBytes,
        spareDiskBytes: reports.spareDiskBytes,
        lag: view.lag,
      }),
    };
  }
}

function fieldsOf(status: Status): Fields {
  const present = Object.entries(status).filter(([, value]) => value !== undefined);
  return new Map(present.map(([name, value]) => [name, JSON.stringify(value)]));
}

function stageOf({ partition, service, term, voters, lead }: ReplicaReport): unknown[] {
  return lead === undefined
    ? [partition, service]
    : [partition, service, term, voters, caughtUpOf(lead)];
}
