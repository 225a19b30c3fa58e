/**
 * A configured peer. It is dialed, and redialed indefinitely whenever its link closes.
 *
 *     connecting ──► up ──► waiting ──► connecting …
 */
import type { Clock, Timer } from "../../base/time/clock.ts";
import { errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Random } from "../../base/random.ts";
import type { LinkStatus } from "../vocabulary.ts";
import type { Ending, LinkHost } from "./link-host.ts";
import { closeCodes, type Dialed, type LinkDialer, type PeerAddress } from "./message-link.ts";
import { PlainSubscriber } from "./plain-subscriber.ts";
import { Redial } from "./redial.ts";
import { TrubaLink } from "./truba-link.ts";
import { protocolVersion } from "./wire.ts";

export interface DialedPeerParts {
  readonly peer: PeerAddress;
  readonly host: LinkHost<TrubaLink>;
  readonly dialer: LinkDialer;
  readonly random: Random;
  /** Called once the peer is identified as an accepted Truba node, a plain peer, or this node. */
  resolved?(): void;
  /** Whether the address belongs to a member, so that only a node of this cluster is accepted. */
  readonly expectsMember?: boolean;
}

type DialState =
  | { readonly kind: "connecting"; readonly abort: AbortController }
  | { readonly kind: "truba"; readonly link: TrubaLink }
  | { readonly kind: "plain"; readonly link: PlainSubscriber }
  | { readonly kind: "waiting"; readonly timer: Timer; readonly untilMs: number }
  | { readonly kind: "stopped" };

export class DialedPeer {
  readonly #parts: DialedPeerParts;
  readonly #redial: Redial;
  #state: DialState = { kind: "stopped" };
  #kind: LinkStatus["kind"] = "unknown";
  #source: string | null = null;
  /** Why the last link ended, or the last attempt failed. */
  #trouble = "";
  #sinceMs = 0;
  #isSelf = false;
  /** The monotonic time at which the peer was last seen connected, or at which dialing began. */
  #connectedMs = 0;
  #loss: string | undefined;
  /** Totals of closed links. */
  #before = { transactionsSent: 0, transactionsReceived: 0, bytesSent: 0, bytesReceived: 0 };

  constructor(parts: DialedPeerParts) {
    this.#parts = parts;
    this.#redial = new Redial(parts.random);
  }

  start(): void {
    this.#connectedMs = this.#clock.monotonicMs();
    void this.#dial();
  }

  stop(): void {
    const state = this.#state;
    this.#enter({ kind: "stopped" });
    const { goingAway } = closeCodes;
    if (state.kind === "connecting") state.abort.abort();
    else if (state.kind === "waiting") state.timer.cancel();
    else if (state.kind === "truba")
      state.link.end(goingAway, "the node is stopping", { trouble: "", again: "soon" });
    else if (state.kind === "plain") state.link.end(goingAway, "the node is stopping");
  }

  /** Redials immediately, because the peer is known to be back. */
  redialNow(): void {
    this.#redial.reset();
    if (this.#state.kind !== "waiting") return;
    this.#state.timer.cancel();
    void this.#dial();
  }

  /** Called on each heartbeat. Links that are up get their heartbeats from the registry instead. */
  beat(): void {
    if (this.#state.kind === "truba" && !this.#state.link.isUp) this.#state.link.beat();
    if (this.#state.kind === "plain") void this.#state.link.skipped.review();
  }

  /** Updates {@link loss}, and logs its beginning. Called on each heartbeat of a configured peer. */
  checkLoss(): void {
    const { peer, host } = this.#parts;
    const nowMs = this.#clock.monotonicMs();
    if (this.#isConnected) this.#connectedMs = nowMs;
    if (nowMs - this.#connectedMs < limits.documentPeerLostMs) {
      this.#loss = undefined;
      return;
    }
    const name = this.#source === null ? "" : ` ${this.#source}`;
    const reason = this.#trouble === "" ? "" : ` (${this.#trouble})`;
    const loss = `the document peer${name} at ${peer.text} cannot be reached${reason}`;
    if (this.#loss === undefined) host.logger.warn({ peer: peer.text }, loss);
    this.#loss = loss;
  }

  /** A warning, if the peer has been unreachable for `documentPeerLostMs`. */
  get loss(): string | undefined {
    return this.#loss;
  }

  /** Warnings about a plain peer's transactions that wait for a missing Id. */
  get heldBack(): readonly string[] {
    return this.#state.kind === "plain" ? this.#state.link.skipped.warnings : [];
  }

  /** Whether the peer could hold part of the document, but is not connected. */
  isAbsentFrom(document: string): boolean {
    return !this.#isConnected && (this.#kind !== "plain" || this.#parts.peer.document === document);
  }

  /** A link that the peer has dialed counts too. */
  get #isConnected(): boolean {
    if (this.#isSelf || this.#state.kind === "plain") return true;
    return this.#source !== null && this.#parts.host.directSources().includes(this.#source);
  }

  /** Called when a link has closed. Ignores links of other peers. */
  ended(link: TrubaLink, ending: Ending): void {
    if (this.#state.kind !== "truba" || this.#state.link !== link) return;
    this.#before = this.#totals(link);
    this.#wait(ending, link.openedMs);
  }

  /** Called when this peer's link has come up. */
  greeted(): void {
    this.#trouble = "";
    this.#sinceMs = this.#clock.wallMs();
    this.#resolve("truba");
  }

  /** Whether this is the peer's current link. */
  owns(link: TrubaLink): boolean {
    return this.#state.kind === "truba" && this.#state.link === link;
  }

  /** Called when the peer turns out to be this node. */
  markAsSelf(): void {
    this.#isSelf = true;
    this.#resolve("truba");
  }

  status(): LinkStatus {
    const state = this.#state;
    const truba = state.kind === "truba" ? state.link : undefined;
    const plain = state.kind === "plain" ? state.link : undefined;
    const link = truba ?? plain;
    const up = plain !== undefined || truba?.isUp === true;
    const waiting = state.kind === "waiting";
    return {
      address: this.#parts.peer.text,
      direction: "dialed",
      state: up ? "up" : waiting || state.kind === "stopped" ? "waiting" : "connecting",
      kind: this.#kind,
      source: truba?.source ?? this.#source,
      sinceMs: this.#sinceMs,
      roundTripMs: truba?.timing.roundTripMs ?? null,
      skewMs: truba?.timing.skewMs ?? null,
      ...this.#totals(link),
      backlog: truba?.backlog ?? 0,
      trouble: up ? (link?.trouble ?? "") : this.#trouble,
      retryInMs: waiting ? Math.max(0, Math.ceil(state.untilMs - this.#clock.monotonicMs())) : null,
    };
  }

  get #clock(): Clock {
    return this.#parts.host.clock;
  }

  async #dial(): Promise<void> {
    const { peer, host, dialer } = this.#parts;
    const { exchange } = host;
    const abort = new AbortController();
    this.#enter({ kind: "connecting", abort });
    const query = new Map([
      ["truba", String(protocolVersion)],
      ["source", exchange.source],
      ["node", String(exchange.nodeId)],
    ]);
    let dialed: Dialed;
    try {
      dialed = await dialer.dial(peer, query, abort.signal);
    } catch (error) {
      if (!abort.signal.aborted) this.#wait({ trouble: errorText(error), again: "soon" });
      return;
    }
    if (abort.signal.aborted) dialed.link.close(closeCodes.goingAway, "the node is stopping");
    else this.#linked(dialed);
  }

  #linked({ link, version }: Dialed): void {
    const { peer, host, expectsMember = false } = this.#parts;
    const { exchange, clock, logger } = host;
    if (version === null && expectsMember) {
      link.close(closeCodes.refused, "not a member");
      const trouble = "the server at a member's address is not a Truba node";
      this.#wait({ trouble, again: "late" });
      return;
    }
    if (version === null) {
      const { document } = peer;
      const ended = (trouble: string): void => this.#plainEnded(trouble);
      const absentPeers = (): readonly string[] => host.absentPeers(document);
      const plain = new PlainSubscriber({
        exchange,
        clock,
        logger,
        link,
        document,
        absentPeers,
        ended,
      });
      this.#enter({ kind: "plain", link: plain });
      this.#trouble = "";
      plain.begin();
      this.#resolve("plain");
      return;
    }
    const truba = new TrubaLink({ host, link, via: peer.text, expectsMember });
    this.#enter({ kind: "truba", link: truba });
    if (version === protocolVersion) truba.begin();
    else
      truba.end(closeCodes.refused, `this node speaks version ${protocolVersion}`, {
        trouble: `the peer uses link protocol version ${version}; this node uses version ${protocolVersion}`,
        again: "late",
      });
  }

  #plainEnded(trouble: string): void {
    const state = this.#state;
    if (state.kind !== "plain") return;
    const { openedMs } = state.link;
    this.#before = this.#totals(state.link);
    this.#wait({ trouble: trouble === "" ? state.link.trouble : trouble, again: "soon" }, openedMs);
  }

  #wait({ trouble, again }: Ending, openedMs?: number): void {
    if (this.#state.kind === "stopped") return;
    this.#trouble = trouble;
    const nowMs = this.#clock.monotonicMs();
    const delayMs = this.#redial.delayMs(again, openedMs === undefined ? 0 : nowMs - openedMs);
    const timer = this.#clock.after(delayMs, () => void this.#dial());
    this.#enter({ kind: "waiting", timer, untilMs: nowMs + delayMs });
  }

  #enter(state: DialState): void {
    this.#state = state;
    this.#sinceMs = this.#clock.wallMs();
  }

  #resolve(kind: "truba" | "plain"): void {
    this.#kind = kind;
    this.#source = this.#state.kind === "truba" ? this.#state.link.source : null;
    this.#parts.resolved?.();
  }

  /** The counts of closed links plus those of `current`. */
  #totals(current: TrubaLink | PlainSubscriber | undefined) {
    const totals = { ...this.#before };
    if (current === undefined) return totals;
    if (current instanceof TrubaLink) totals.transactionsSent += current.transactionsSent;
    totals.transactionsReceived += current.transactionsReceived;
    totals.bytesSent += current.link.bytesSent;
    totals.bytesReceived += current.link.bytesReceived;
    return totals;
  }
}
