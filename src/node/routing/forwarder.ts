/**
 * A gateway's side of one forwarded partition: its host and the pending requests.
 *
 *     no host ──► opening ──► open ──► leaving ──► no host
 *
 * Requests are sent only to an open host, and the gateway leaves a host only after it has responded
 * to every write. A gateway's writes therefore take effect in order, even across hosts. The
 * exception is a broken link: its writes fail with UNKNOWNOUTCOME and are never resent.
 */
import { limits } from "../../base/limits.ts";
import type { OperationReader } from "../../machines/operation.ts";
import { type ErrorOutcome, errorOf } from "../../machines/outcome.ts";
import type { Owner } from "../../machines/owner.ts";
import type { PipelineLoad } from "../../partition/batch-builder.ts";
import { type WorkSource, hostLost } from "../../partition/work-view.ts";
import type { Notice } from "../../protocol/notice.ts";
import {
  type ForwardLink,
  type NoticeMessage,
  messageKinds,
  nextId,
  readOutcome,
} from "./forward-link.ts";
import { ForwardedQueries, RouteChanged } from "./forwarded-queries.ts";
import { ForwardedWrites } from "./forwarded-writes.ts";
import { type Hint, Hints } from "./hints.ts";
import { malformed, readValue } from "./value-codec.ts";

export interface ForwarderParts {
  readonly id: number;
  readonly load: PipelineLoad;
  /** Returns the link to a node if it is up. Otherwise starts dialing the node. */
  linkTo(node: number): ForwardLink | undefined;
  hinted(source: WorkSource): void;
  notice(owner: Owner, notice: Notice): void;
}

interface Host {
  readonly node: number;
  readonly link: ForwardLink;
  /** Distinguishes this opening's messages from those of an earlier one on the same link. */
  readonly opening: number;
  state: "opening" | "open" | "leaving";
}

export class Forwarder {
  readonly writes: ForwardedWrites;
  readonly queries: ForwardedQueries;
  readonly hints: Hints;
  readonly #parts: ForwarderParts;
  #host: Host | undefined;
  #opening = 0;
  /** For each host that has refused the partition, the time remaining until it is tried again. */
  readonly #pausedMs = new Map<number, number>();

  constructor(parts: ForwarderParts) {
    this.#parts = parts;
    this.writes = new ForwardedWrites(parts.id, parts.load);
    this.queries = new ForwardedQueries(parts.id);
    this.hints = new Hints(parts.id);
  }

  /** The link to the host, if the host is accepting requests. */
  get link(): ForwardLink | undefined {
    return this.#host?.state === "open" ? this.#host.link : undefined;
  }

  get hasHost(): boolean {
    return this.#host !== undefined;
  }

  uses(link: ForwardLink): boolean {
    return this.#host?.link === link;
  }

  advanceTime(passedMs: number): void {
    for (const [node, leftMs] of this.#pausedMs) {
      if (leftMs > passedMs) this.#pausedMs.set(node, leftMs - passedMs);
      else this.#pausedMs.delete(node);
    }
  }

  /**
   * Takes a step towards using the best host. A working host is replaced only by the leader, which
   * saves a hop, or if it has been removed from `hosts`.
   */
  choose(leader: number | undefined, hosts: () => readonly number[]): void {
    const host = this.#host;
    if (host !== undefined && host.node === leader && host.state !== "leaving") return;
    const others = hosts();
    const candidates = leader === undefined ? others : [leader, ...others];
    const best = candidates.find((node) => !this.#pausedMs.has(node) && this.#parts.linkTo(node));
    if (best === undefined) return;
    if (
      host !== undefined &&
      host.node !== best &&
      (best === leader || !others.includes(host.node))
    )
      this.leave();
    const link = this.#parts.linkTo(best);
    if (this.#host !== undefined || link === undefined) return;
    const opening = (this.#opening = nextId(this.#opening));
    this.#host = { node: best, link, opening, state: "opening" };
    link.begin(messageKinds.open, this.#parts.id, opening).u32(this.writes.lastId);
  }

  /** Stops sending requests. The host is released as soon as it has responded to every write. */
  leave(): void {
    const host = this.#host;
    if (host === undefined) return;
    host.state = "leaving";
    this.hints.reset(undefined);
    if (this.writes.isInFlight) return;
    host.link.begin(messageKinds.close, this.#parts.id, host.opening);
    this.#host = undefined;
    this.queries.failSent(new RouteChanged());
  }

  linkClosed(link: ForwardLink): void {
    if (this.#host?.link !== link) return;
    this.#host = undefined;
    this.hints.reset(undefined);
    this.writes.failSent(hostLost);
    this.queries.failSent(new RouteChanged());
  }

  /** Handles one message from a host. Throws TrubaError DATADAMAGED. */
  receive(link: ForwardLink, kind: number, id: number, body: OperationReader): void {
    const host = this.#host?.link === link ? this.#host : undefined;
    if (kind === messageKinds.outcome) {
      this.writes.settle(id, readOutcome(body));
      if (host?.state === "leaving") this.leave();
    } else if (kind === messageKinds.opened) {
      if (host?.opening === id && host.state === "opening") host.state = "open";
    } else if (kind === messageKinds.closed) {
      const acceptedId = body.u32();
      if (host?.opening !== id) return;
      this.#pausedMs.set(host.node, limits.forwardRetryMs);
      this.writes.recall(acceptedId);
      this.leave();
    } else this.#receiveValue(kind, id, readValue(body));
  }

  #receiveValue(kind: number, id: number, value: unknown): void {
    if (kind === messageKinds.answer) this.queries.answer(id, value);
    else if (kind === messageKinds.failure) this.queries.fail(id, errorOf(value as ErrorOutcome));
    else if (kind === messageKinds.hint) {
      const source = this.hints.note(id, value as Hint);
      if (source !== undefined) this.#parts.hinted(source);
    } else if (kind === messageKinds.notice) {
      const { owner, notice } = value as NoticeMessage;
      const { node, run: incarnation, connection } = owner;
      this.#parts.notice({ node, incarnation, connection }, notice);
    } else throw malformed(`the unknown kind ${kind}`);
  }
}
