/**
 * A link between two Truba nodes: both directions and all documents on one connection.
 *
 *     greeting ── acceptable hello ──► up ──────────────────────────► over
 *                                      haves of all documents, ready
 *                                      then: transactions, haves of restless documents, pings
 *
 * Each side reports its vector clocks and sends the transactions that the other lacks. The link
 * closes on a protocol error, or after ten heartbeats of silence.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { ReceivedSummary } from "../exchange.ts";
import { countIn } from "../vector-clock.ts";
import type { Source, VectorClock } from "../vocabulary.ts";
import { BaseTransfer } from "./base-transfer.ts";
import { helloOf, knownOf, versionRefusal } from "./greeting.ts";
import { HaveSender } from "./haves.ts";
import type { Ending, LinkHost } from "./link-host.ts";
import { byDocument, LinkInbox, describeViolation, refusalText, retryMsOf } from "./link-inbox.ts";
import { LinkPump } from "./link-pump.ts";
import { LinkTiming } from "./link-timing.ts";
import { closeCodes, type MessageLink, type MessageLinkEvents } from "./message-link.ts";
import { PeerCursors } from "./peer-cursors.ts";
import {
  type Control,
  controlText,
  decodeMessage,
  type DocumentHeld,
  type Hello,
  type PlacedOnWire,
} from "./wire.ts";

export interface TrubaLinkParts {
  readonly host: LinkHost<TrubaLink>;
  readonly link: MessageLink;
  /** The address that was dialed, or empty for an accepted link. */
  readonly via: string;
  /** Set if a member's address was dialed. An unknown peer must not learn this node's name. */
  readonly expectsMember?: boolean;
}

const silentBeatsMaxCount = limits.documentLinkSilenceMs / limits.documentHeartbeatMs;

export class TrubaLink implements MessageLinkEvents {
  readonly link: MessageLink;
  readonly via: string;
  readonly expectsMember: boolean;
  readonly openedMs: number;
  /** The last fault seen on this link. */
  trouble = "";
  readonly timing = new LinkTiming();
  readonly #host: LinkHost<TrubaLink>;
  readonly #cursors = new PeerCursors();
  readonly #inbox: LinkInbox;
  readonly #pump: LinkPump;
  readonly #haves: HaveSender;
  readonly #bases: BaseTransfer;
  /** The peer's reports on documents that this node does not have yet. */
  readonly #early = new Map<string, DocumentHeld>();
  #state: "greeting" | "up" | "over" = "greeting";
  #hello: Hello | undefined;
  /** The peer's first report on each document, or `undefined` once it has reported all of them. */
  #first: Map<string, VectorClock> | undefined = new Map();
  #silentBeats = 0;

  constructor({ host, link, via, expectsMember = false }: TrubaLinkParts) {
    const { exchange, clock } = host;
    this.#host = host;
    this.link = link;
    this.via = via;
    this.expectsMember = expectsMember;
    this.openedMs = clock.monotonicMs();
    const send = (control: Control): void => this.#send(control);
    this.#inbox = new LinkInbox({
      exchange,
      link,
      taken: (document, summary) => this.#taken(document, summary),
      refused: (document, error) => this.#refused(document, error),
    });
    this.#bases = new BaseTransfer({ exchange, send });
    this.#pump = new LinkPump({
      exchange,
      clock,
      link,
      cursors: this.#cursors,
      open: () => this.isUp && this.hasReported && host.carries(this),
      failed: (document, error) => this.#unreadable(document, error),
    });
    const askedByOthers = (document: string): number => host.askedElsewhere(document, this);
    this.#haves = new HaveSender({ exchange, cursors: this.#cursors, send, askedByOthers });
  }

  /** Sends the hello first, because binding the connection delivers its buffered messages. */
  begin(): void {
    if (!this.expectsMember) this.#send(helloOf(this.#host, this.via));
    this.link.bind(this);
  }

  /** Whether the peer's hello was accepted and the link is still open. */
  get isUp(): boolean {
    return this.#state === "up";
  }

  /** Whether the peer has reported all of its documents. */
  get hasReported(): boolean {
    return this.#first === undefined;
  }

  /** The number of the source's transactions that the peer has reported as durable. */
  reported(document: string, source: Source): number {
    return this.#cursors.reported(document, source);
  }

  get hello(): Hello | undefined {
    return this.#hello;
  }

  get source(): Source | null {
    return this.#hello?.source ?? null;
  }

  get transactionsSent(): number {
    return this.#pump.sent;
  }

  get transactionsReceived(): number {
    return this.#inbox.received;
  }

  get backlog(): number {
    return this.hasReported ? this.#pump.backlog : 0;
  }

  /** Called when the document has changed. */
  changed(document: string): void {
    if (!this.isUp) return;
    const early = this.#early.get(document);
    if (early !== undefined) this.#guarded(document, () => this.#handleReport(early));
    this.#haves.restless(document);
    this.#pump.changed(document);
  }

  /** Immediately reports the state of these documents to the peer. */
  announce(documents: Iterable<string>): void {
    if (this.isUp) this.#haves.tell(documents);
  }

  /** Called when the set of sources that this node is linked to has changed. */
  directChanged(): void {
    if (this.isUp) this.#send({ type: "direct", sources: this.#host.directSources() });
  }

  /** Called when the set of known nodes has changed. */
  knownChanged(): void {
    if (this.isUp) this.#send(knownOf(this.#host));
  }

  /** The hops left for the peer's report request for the document, or 0 if there is none. */
  askedFor(document: string): number {
    return this.isUp ? this.#haves.askedFor(document) : 0;
  }

  /** Whether the peer is this source or has a direct link to it. */
  readonly isDirect = (source: Source): boolean => this.#cursors.isDirect(source);

  /** Queues a `have`, to relay a request or report from another link. */
  passOn(document: string): void {
    this.#haves.restless(document);
  }

  /** Starts sending transactions, once this link is the one that carries them to its node. */
  carry(): void {
    if (!this.isUp) return;
    for (const document of this.#host.exchange.names()) this.#pump.changed(document);
  }

  /** Called on each heartbeat. */
  beat(): void {
    if (this.#state === "over") return;
    // Time during which this node has paused reading does not count as silence.
    if (this.#inbox.paused) this.#silentBeats = 0;
    else if (++this.#silentBeats > silentBeatsMaxCount) {
      const seconds = limits.documentLinkSilenceMs / 1_000;
      this.end(closeCodes.goingAway, "silence", {
        trouble: `the peer sent nothing for ${seconds} s`,
        again: "soon",
      });
      return;
    }
    if (!this.isUp) return;
    this.#send({ type: "ping", at: this.#host.clock.monotonicMs() });
    this.#haves.beat();
    this.#pump.beat();
  }

  /** Closes the connection and sends `reason` to the peer. */
  end(code: number, reason: string, ending: Ending): void {
    if (this.#state === "over") return;
    this.link.close(code, reason);
    this.#markClosed(ending);
  }

  message(text: string): void {
    if (this.#state === "over") return;
    this.#silentBeats = 0;
    const decoded = decodeMessage(text);
    switch (decoded.kind) {
      case "broken":
        return this.#protocolError(decoded.problem);
      case "unknown":
        return undefined;
      case "transactions":
        return this.isUp
          ? this.#transactions(decoded.transactions, text.length)
          : this.#protocolError("received transactions before the hello");
      case "control":
        return this.#control(decoded.control);
      default:
        return decoded satisfies never;
    }
  }

  binary(byteCount: number): void {
    this.#protocolError(`a message of ${byteCount} bytes is not text`, closeCodes.notText);
  }

  drained(): void {
    this.#pump.wake();
  }

  closed(reason: string): void {
    this.#markClosed({ trouble: reason, again: "soon" });
  }

  #markClosed(ending: Ending): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#host.ended(this, ending);
  }

  #protocolError(problem: string, code: number = closeCodes.protocolError): void {
    this.end(code, problem, { trouble: `protocol violation: ${problem}`, again: "late" });
  }

  #send(control: Control): void {
    if (this.#state !== "over") this.link.send(controlText(control), false);
  }

  #control(control: Control): void {
    const { clock } = this.#host;
    if (control.type === "hello") return this.#greeted(control);
    if (!this.isUp) return this.#protocolError(`received ${control.type} before the hello`);
    switch (control.type) {
      case "direct":
        this.#host.exchange.reached(control.sources);
        return this.#setDirect(control.sources);
      case "known":
        this.#host.heardOfRemoved(must(this.#hello), control.removed ?? []);
        return this.#host.heardOf(control.sources);
      case "have":
        for (const held of control.documents)
          this.#guarded(held.document, () => this.#handleReport(held));
        return undefined;
      case "ready":
        return this.#ready();
      case "want":
        this.#cursors.wanted(control.document, control.from);
        return this.#pump.changed(control.document);
      case "refuse":
        this.trouble = `the peer rejects transactions for ${control.document}: ${control.code}: ${control.text}`;
        return this.#pump.hold(control.document, control.retryMs);
      case "base":
        return void this.#installBase(control);
      case "ping":
        return this.#send({ type: "pong", at: control.at, wallMs: clock.wallMs() });
      case "pong":
        return this.timing.answered(control, clock);
      default:
        return control satisfies never;
    }
  }

  #greeted(hello: Hello): void {
    if (this.#hello !== undefined) return this.#protocolError("received a second hello");
    this.#hello = hello;
    const refusal = versionRefusal(hello) ?? this.#host.greeted(this, hello);
    if (refusal !== undefined) return this.end(refusal.code, refusal.reason, refusal);
    if (this.expectsMember) this.#send(helloOf(this.#host, this.via));
    this.#state = "up";
    this.#setDirect([]);
    this.directChanged();
    this.knownChanged();
    this.#haves.tellAll([...this.#host.exchange.names()]);
    return this.#send({ type: "ready" });
  }

  #ready(): void {
    const first = this.#first;
    this.#first = undefined;
    if (first !== undefined) this.#host.reported(must(this.#hello), first);
    this.carry();
  }

  #transactions(transactions: readonly PlacedOnWire[], weight: number): void {
    const from = { source: this.source, kind: "truba" } as const;
    const nowMs = this.#host.clock.monotonicMs();
    for (const [document, own] of byDocument(transactions)) {
      for (const { source, id } of own) this.#cursors.holds(document, source, id, nowMs);
      this.#inbox.take(document, own, (weight * own.length) / transactions.length, from);
    }
  }

  #setDirect(sources: readonly Source[]): void {
    this.#cursors.setDirect(this.#hello === undefined ? sources : [...sources, this.#hello.source]);
  }

  #taken(document: string, summary: ReceivedSummary): void {
    if (!this.isUp) return;
    const problemText = describeViolation(summary, document);
    if (problemText !== undefined) this.#reportOffence(problemText);
    if (summary.missing.length > 0) this.#requestMissing(document, summary);
    else if (summary.accepted > 0) this.#haves.restless(document);
  }

  /** Requests everything after our count, for each source with a gap. */
  #requestMissing(document: string, { missing }: ReceivedSummary): void {
    const vclock = this.#host.exchange.head(document)?.vclock ?? {};
    const from = missing.map(({ source }) => [source, countIn(vclock, source)] as const);
    this.#send({ type: "want", document, from: Object.fromEntries(from) });
  }

  #refused(document: string, error: TrubaError): void {
    if (!this.isUp) return;
    const { code, message } = error;
    this.trouble = `rejected the peer's transactions for ${document}: ${refusalText(error)}`;
    this.#send({ type: "refuse", document, code, text: message, retryMs: retryMsOf(error) });
  }

  #unreadable(document: string, error: TrubaError): void {
    if (!this.isUp) return;
    if (error.code === "HISTORYTRIMMED" && !this.#cursors.holdsAny(document))
      void this.#bases.send(document);
    else this.trouble = `cannot send ${document} to the peer: ${refusalText(error)}`;
  }

  async #installBase(part: Control & { type: "base" }): Promise<void> {
    const problemText = await this.#bases.receive(part);
    if (problemText === undefined) return;
    if (problemText !== "") this.trouble = problemText;
    else if (this.isUp) this.#haves.tell([part.document]);
  }

  #handleReport(held: DocumentHeld): void {
    const { exchange, clock } = this.#host;
    const { document, vclock, clocks, open } = held;
    if (this.#first !== undefined && this.#first.size < limits.documentsMaxCount)
      this.#first.set(document, vclock);
    this.#haves.asked(document, open);
    if (open > 1) this.#host.passOn(document, this);
    const heldNothing = !this.#cursors.holdsAny(document);
    this.#cursors.said(document, vclock, clock.monotonicMs());
    // The peer has installed a base, so sending can resume.
    if (heldNothing && this.#cursors.holdsAny(document)) this.#pump.release(document);
    this.#pump.changed(document);
    const head = exchange.head(document);
    if (head === undefined) {
      if (this.#early.size < limits.documentsMaxCount) this.#early.set(document, held);
      return;
    }
    this.#early.delete(document);
    const source = held.source ?? must(this.#hello).source;
    if (held.source !== undefined) exchange.met(document, source);
    // If the document is final everywhere, clocks are not needed and would only keep it active.
    if (open > 0 || head.tentative || this.#host.askedElsewhere(document, this) > 0) {
      const others = new Map(clocks);
      others.delete(exchange.sourceOf(document));
      exchange.heard(document, others);
    }
    this.#host.alike(document, exchange.memberSaid(document, source, held), this);
  }

  /** Runs `work`, recording any error instead of closing the link over one unusable document. */
  #guarded(document: string, work: () => void): void {
    try {
      work();
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      this.trouble = `${document} cannot be used: ${refusalText(error)}`;
    }
  }

  #reportOffence(problemText: string): void {
    if (this.trouble === problemText) return;
    this.trouble = problemText;
    this.#host.logger.warn({ peer: this.link.remote, source: this.source }, problemText);
  }
}
