/**
 * Chooses the connection for each request of the library in a spread cluster. Invariants:
 *
 * 1. A partition's unanswered requests are all on one connection. A request for another connection
 *    waits, and later ones wait behind it, so they take effect in the order of their calls. A
 *    request that its caller has given up counts until the node answers it.
 * 2. A partition's leases and subscriptions are all on one connection, which stays until they end.
 *    So the loss of a connection shows exactly which tasks were requeued.
 * 3. Requests that need the first connection keep their order.
 *
 * Request ids are issued above the channel, in one sequence for all connections. So the lowest
 * unanswered number that an id carries holds for every partition, however a retry is routed.
 */
import { must } from "../../base/assert.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { TrubaError } from "../../base/errors.ts";
import { slotOfName } from "../../slots/slots.ts";
import type { LeaderLinks } from "./leader-links.ts";
import type { RequestPlace } from "./request-place.ts";
import type { Unsent } from "./resp-call.ts";
import type { RespLink } from "./resp-link.ts";

export interface RouterParts {
  readonly clock: Clock;
  readonly leaders: LeaderLinks;
  first(): RespLink | undefined;
  /** The queues with leases, unanswered settlements or subscriptions. */
  leasedQueues(): Iterable<string>;
}

/** The routing state of one partition. */
interface Lane {
  readonly partition: number;
  /** Owns the partition's leases. */
  link: RespLink | undefined;
  /** `link` must be chosen again before it is used. */
  isStale: boolean;
  /** The connection of the last request, and that connection's request count at the time. */
  lastLink: RespLink | undefined;
  lastCount: number;
  /**
   * Requests may follow a session request onto the first connection: a hop is cheaper than a wait.
   */
  mayFollow: boolean;
  hasWaiting: boolean;
}

interface Waiting {
  readonly unsent: Unsent;
  readonly place: RequestPlace;
}

export class Router {
  readonly #parts: RouterParts;
  #lanes: readonly Lane[] = [];
  #waiting: Waiting[] = [];
  #waitsForFirst = false;
  #isAdvancingSoon = false;
  #hasChanged = false;
  /** The partitions of {@link RouterParts.leasedQueues}, during one advance. */
  #leased: ReadonlySet<number> | undefined;

  constructor(parts: RouterParts) {
    this.#parts = parts;
  }

  /** False until the cluster has sent a placement table. */
  get isActive(): boolean {
    return this.#lanes.length > 0;
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** The connection that owns the leases of a queue. */
  holderOf(queue: string): RespLink | undefined {
    return this.#laneOf(slotOfName(queue)).link;
  }

  partitionsOn(link: RespLink): number[] {
    return this.#lanes.filter((lane) => lane.link === link).map(({ partition }) => partition);
  }

  /** Sends the request as soon as the invariants allow it. */
  send(unsent: Unsent, place: RequestPlace): void {
    if (this.#maybeSend(unsent, place, false)) return;
    this.#hold({ unsent, place });
    this.advanceSoon();
  }

  /** The table or the connections have changed. */
  changed(): void {
    const { partitions } = this.#parts.leaders;
    if (partitions !== this.#lanes.length) {
      // So far the first connection has carried everything.
      const link = this.#parts.first();
      this.#lanes = Array.from({ length: partitions }, (_, partition) => newLane(partition, link));
    }
    for (const lane of this.#lanes) lane.isStale = true;
    this.#hasChanged = this.isActive;
    this.advanceSoon();
  }

  /**
   * Sends the waiting requests in a later event loop turn, because the tasks of a pop that was just
   * answered count as leased only after its promise callbacks have run.
   */
  advanceSoon(): void {
    if (this.#isAdvancingSoon || (this.#waiting.length === 0 && !this.#hasChanged)) return;
    this.#isAdvancingSoon = true;
    this.#parts.clock.soon(() => this.#advance());
  }

  /** Fails the waiting requests that `isRefused` selects. */
  refuse(error: () => TrubaError, isRefused: (unsent: Unsent) => boolean): void {
    for (const one of this.#waiting.splice(0)) {
      if (isRefused(one.unsent)) one.unsent.refuse(error());
      else this.#waiting.push(one);
    }
    this.advanceSoon();
  }

  #advance(): void {
    this.#isAdvancingSoon = false;
    this.#leased = undefined;
    this.#waitsForFirst = false;
    for (const lane of this.#lanes) lane.hasWaiting = false;
    for (const one of this.#waiting.splice(0))
      if (!this.#maybeSend(one.unsent, one.place, true)) this.#hold(one);
    if (!this.#hasChanged) return;
    this.#hasChanged = false;
    const used = new Set<RespLink | undefined>();
    for (const lane of this.#lanes) {
      if (lane.isStale && !isBusy(lane) && !this.#isLeased(lane)) lane.link = undefined;
      used.add(lane.link);
    }
    this.#parts.leaders.closeUnused(used);
  }

  #maybeSend(unsent: Unsent, place: RequestPlace, mayChoose: boolean): boolean {
    if (place.way === "first" || typeof place.slot !== "number")
      return this.#maybeSendFirst(unsent, place);
    const lane = this.#laneOf(place.slot);
    if (lane.hasWaiting || (lane.isStale && !(mayChoose && this.#maybeChoose(lane)))) return false;
    const follows = lane.mayFollow && place.way === "leader" && isBusy(lane);
    const link = must(follows ? lane.lastLink : lane.link);
    if (isBusyElsewhere(lane, link)) return false;
    unsent.send(link);
    sent(lane, link, follows);
    return true;
  }

  #maybeSendFirst(unsent: Unsent, place: RequestPlace): boolean {
    const link = this.#parts.first();
    const lanes = this.#lanesOf(place);
    if (link === undefined || this.#waitsForFirst) return false;
    if (lanes.some((lane) => lane.hasWaiting || isBusyElsewhere(lane, link))) return false;
    unsent.send(link);
    for (const lane of lanes) sent(lane, link, place.slot !== "all");
    return true;
  }

  #maybeChoose(lane: Lane): boolean {
    const link = this.#isLeased(lane) ? lane.link : this.#parts.leaders.best(lane.partition);
    if (link === undefined || isBusyElsewhere(lane, link)) return false;
    lane.link = link;
    lane.isStale = false;
    return true;
  }

  #isLeased({ link, partition }: Lane): boolean {
    if (link?.isOpen !== true) return false;
    this.#leased ??= new Set(
      Array.from(this.#parts.leasedQueues(), (queue) => this.#laneOf(slotOfName(queue)).partition),
    );
    return this.#leased.has(partition);
  }

  #hold(one: Waiting): void {
    this.#waiting.push(one);
    this.#waitsForFirst ||= one.place.way === "first";
    for (const lane of this.#lanesOf(one.place)) lane.hasWaiting = true;
  }

  #lanesOf({ slot }: RequestPlace): readonly Lane[] {
    if (typeof slot === "number") return [this.#laneOf(slot)];
    return slot === "all" || this.#lanes.length === 1 ? this.#lanes : [];
  }

  #laneOf(slot: number): Lane {
    return must(this.#lanes[this.#parts.leaders.partitionOf(slot)]);
  }
}

function newLane(partition: number, link: RespLink | undefined): Lane {
  const last = { lastLink: link, lastCount: link?.askedCount ?? 0 };
  return { partition, link, isStale: true, ...last, mayFollow: false, hasWaiting: false };
}

function sent(lane: Lane, link: RespLink, mayFollow: boolean): void {
  lane.lastLink = link;
  lane.lastCount = link.askedCount;
  lane.mayFollow = mayFollow;
}

/** Replies come in order, so a count tells whether the last request has its reply. */
function isBusy({ lastLink, lastCount }: Lane): boolean {
  return lastLink !== undefined && lastLink.askedCount - lastLink.inFlight < lastCount;
}

function isBusyElsewhere(lane: Lane, link: RespLink): boolean {
  return lane.lastLink !== link && isBusy(lane);
}
