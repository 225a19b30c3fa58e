/**
 * Maintains one link to each other node. Both sides dial, with exponential back-off, so a restarted
 * node is linked immediately. If both dial at once, both keep the link that the node with the
 * higher id opened. This module knows nothing about Raft.
 *
 * A node that only other members reach is linked through one of them (relay.ts). Direct attempts
 * continue, and a direct link replaces the relayed one.
 */
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { errorText } from "../../base/errors.ts";
import type { Build } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import type { Address, Connection, ConnectionEvents } from "../../base/network/network.ts";
import { randomBelow } from "../../base/random.ts";
import { addressText } from "../../base/network/addresses.ts";
import { unreachablePeerText } from "../../base/routine-warnings.ts";
import {
  type Credentials,
  checkHello,
  checkSecret,
  copiedDirectoryRefusal,
} from "./hello-check.ts";
import { Link, answerHello, dial } from "./link.ts";
import {
  type PeerHello,
  PeerRefusal,
  type Welcome,
  calleeText,
  wantsOnlyWelcome,
} from "./messages.ts";
import { Relay, type RelayedHello } from "./relay.ts";
import { isRemoved, levelOf, memberOf } from "../roster/roster.ts";

export interface PeerEvents {
  readonly build: Build;
  /** This node's reply to a hello. */
  welcome(): Welcome;
  /** The address that this node advertises. */
  address(): Address;
  /** A dialer has passed the secret check. */
  called(hello: PeerHello): void;
  /** Resolves with whether a quorum has confirmed that this node's roster is the newest. */
  confirmRoster(): Promise<boolean>;
  up(node: number): void;
  down(node: number, byPeer: boolean): void;
  section(node: number, kind: number, partition: number, body: Buffer): void;
  /** A peer has connected to send a checkpoint. */
  checkpoint(link: Link): void;
  /**
   * A gateway has connected to forward requests. `incarnation` identifies the gateway's process.
   */
  forward(link: Link, incarnation: number): void;
  /** A peer that is making a backup has connected to fetch partitions. */
  backup(link: Link): void;
  /** A peer has connected to fetch values that are damaged on its disk. */
  repair(link: Link): void;
  refused(refusal: PeerRefusal, address: Address): void;
}

/** An address to dial. A `node` of 0 accepts any node that answers there. */
export interface Target {
  readonly node: number;
  readonly address: Address;
  /** A peer that reports a link to the node, and can relay. */
  readonly relay?: number | undefined;
}

export type Purpose = "link" | "checkpoint" | "forward" | "backup" | "repair" | "ask";

interface Peer {
  readonly link: Link;
  readonly incarnation: number;
  readonly dialer: number;
  /** The member that the link leads through, unless it is direct. */
  readonly relay: number | undefined;
}

interface Attempts {
  count: number;
  /** The monotonic time of the next attempt; Infinity while one is in progress. */
  nextMs: number;
  /** The last failure that was logged, to avoid repeating it. */
  lastLogged: string;
}

const firstPauseMs = 100;
/** By then a direct attempt has succeeded, or the peers have reported that the node is down. */
const relayAfterMs = 1_000;

export class Peers {
  readonly #environment: Environment;
  readonly #credentials: Credentials;
  readonly #events: PeerEvents;
  readonly #peers = new Map<number, Peer>();
  readonly #attempts = new Map<string, Attempts>();
  /** For each node without a link that a peer reaches. */
  readonly #relayAttempts = new Map<number, Attempts>();
  readonly #relay: Relay;
  #isOpen = false;

  constructor(environment: Environment, credentials: Credentials, events: PeerEvents) {
    this.#environment = environment;
    this.#credentials = credentials;
    this.#events = events;
    this.#relay = new Relay(environment);
  }

  get count(): number {
    return this.#peers.size;
  }

  get links(): Link[] {
    return [...this.#peers.values()].map(({ link }) => link);
  }

  linkTo(node: number): Link | undefined {
    return this.#peers.get(node)?.link;
  }

  /** The member through which the node is linked; `undefined` for a direct link or none. */
  relayOf(node: number): number | undefined {
    return this.#peers.get(node)?.relay;
  }

  broadcast(kind: number, text: string): void {
    for (const { link } of this.#peers.values()) link.send(kind, text);
  }

  flush(): void {
    for (const { link } of this.#peers.values()) link.flush();
  }

  /** Dials each target that has no direct link and whose back-off has elapsed. */
  dialMissing(targets: readonly Target[]): void {
    const nowMs = this.#environment.clock.monotonicMs();
    for (const target of targets) {
      const key = `${target.node} ${addressText(target.address)}`;
      const attempts = this.#attempts.get(key) ?? firstAttemptAt(0);
      if (this.#isDirect(target.node)) this.#attempts.delete(key);
      else if (attempts.nextMs <= nowMs) {
        this.#attempts.set(key, attempts);
        void this.#attempt(target, attempts);
      }
    }
    this.#relayMissing(targets, nowMs);
  }

  /** Opens a dedicated connection. Rejects with the errors of {@link dial}. */
  dial(target: Target, purpose: Purpose): ReturnType<typeof dial> {
    // `ask` tests the address itself.
    const relay = purpose === "ask" ? undefined : this.relayOf(target.node);
    if (relay === undefined) return this.#dial(target, purpose, relay);
    return this.#dial(target, purpose, relay).then((dialed) => {
      dialed.link.isDetour = () => this.#isDirect(target.node);
      return dialed;
    });
  }

  #dial(
    { node: to, address }: Target,
    purpose: Purpose,
    relay: number | undefined,
  ): ReturnType<typeof dial> {
    const { node: from, run, clusterId: cluster, clusterName, roster } = this.#events.welcome();
    const { secret = "" } = this.#credentials;
    const version = { ...this.#events.build, level: levelOf(roster) };
    const hello = { purpose, ...version, cluster, from, run, to, roster: roster.version, secret };
    const member = memberOf(roster, to);
    const callee = member && calleeText(clusterName, member);
    const own = addressText(this.#events.address());
    const between = relay === undefined ? undefined : memberOf(roster, relay);
    const sent: RelayedHello = { ...hello, callee, address: own, relay: between?.node };
    return dial(this.#environment, between?.address ?? address, sent);
  }

  /** The caller forwards all events of the connection, from its first byte on. */
  accept(connection: Connection): ConnectionEvents {
    const link = new Link(connection, this.#environment.clock, "hello");
    answerHello(link, (hello) => this.#admit(link, hello));
    return link;
  }

  /** Starts admitting peers. Until this call, every hello is answered with BUSY. */
  start(): void {
    this.#isOpen = true;
  }

  stop(): void {
    this.#isOpen = false;
    for (const { link } of this.#peers.values()) link.close("this node is stopping");
    this.#relay.stop();
  }

  #isDirect(node: number): boolean {
    return this.#peers.has(node) && this.relayOf(node) === undefined;
  }

  /** Dials each node without a link through the peers that reach it, one after the other. */
  #relayMissing(targets: readonly Target[], nowMs: number): void {
    const offers = targets.filter(
      ({ node, relay }) => !this.#peers.has(node) && this.#isDirect(relay ?? 0),
    );
    const nodes = new Set(offers.map(({ node }) => node));
    for (const node of this.#relayAttempts.keys())
      if (!nodes.has(node)) this.#relayAttempts.delete(node);
    for (const node of nodes) {
      const attempts = this.#relayAttempts.getOrInsertComputed(node, () =>
        firstAttemptAt(nowMs + relayAfterMs),
      );
      if (attempts.nextMs > nowMs) continue;
      const own = offers.filter((offer) => offer.node === node);
      const target = must(own[attempts.count % own.length]);
      void this.#attempt(target, attempts, target.relay);
    }
  }

  async #attempt(target: Target, attempts: Attempts, relay?: number): Promise<void> {
    const { clock, random } = this.#environment;
    attempts.nextMs = Infinity;
    try {
      const { link, welcome } = await this.#dial(target, "link", relay);
      const dialer = this.#events.welcome().node;
      this.#install(welcome.node, { link, incarnation: welcome.run, dialer, relay });
    } catch (error) {
      // A node that no relay reaches is reported by the direct attempts.
      if (relay === undefined) this.#reportFailure(target, attempts, error);
    }
    const halfMs = Math.min(limits.peerRedialMaxMs, firstPauseMs * 2 ** attempts.count++) / 2;
    attempts.nextMs = clock.monotonicMs() + halfMs + randomBelow(random, halfMs);
  }

  #reportFailure(target: Target, attempts: Attempts, error: unknown): void {
    const { logger } = this.#environment;
    const why = errorText(error);
    if (why !== attempts.lastLogged && this.#isOpen)
      logger.warn(
        { address: addressText(target.address), why },
        unreachablePeerText(this.#nameOf(target.node)),
      );
    attempts.lastLogged = why;
    if (error instanceof PeerRefusal) this.#events.refused(error, target.address);
  }

  /** Checks a hello and hands the link to its user. Rejects with {@link PeerRefusal}. */
  async #admit(link: Link, hello: RelayedHello): Promise<void> {
    const { from, run: incarnation, purpose, relay } = hello;
    checkSecret(hello, this.#credentials);
    if (relay === this.#events.welcome().node) return this.#relayFor(link, hello);
    this.#events.called(hello);
    checkHello(hello, this.#events.welcome(), this.#events.build);
    // Welcome a new node only with a confirmed roster. It picks its document source from that
    // roster, and a stale one could give it a source that is already in use. Without a majority it
    // could not be added anyway. A restored member needs no majority, because it may be part of it.
    const isNew = hello.cluster === "" && purpose === "ask";
    if (isNew && this.#isOpen && !(await this.#events.confirmRoster())) {
      const text = `that node cannot reach a majority of its cluster; if most voters are permanently lost, run "truba recover" on a surviving node`;
      throw new PeerRefusal("BUSY", text);
    }
    const known = this.#peers.get(from);
    // The same node id with another incarnation is either a restart or a copied data directory, and
    // a copy could vote twice in one term. After a power loss the previous incarnation's link still
    // looks open, so probe it: a reply proves that both processes are alive.
    if (known !== undefined && known.incarnation !== incarnation && (await known.link.probe()))
      throw copiedDirectoryRefusal();
    if (!this.#isOpen) throw new PeerRefusal("BUSY", "the node is starting or stopping");
    link.sendLine(`OK ${JSON.stringify(this.#events.welcome())}`, wantsOnlyWelcome(hello));
    if (purpose === "link") this.#install(from, { link, incarnation, dialer: from, relay });
    else if (purpose === "checkpoint") this.#events.checkpoint(link);
    else if (purpose === "forward") this.#events.forward(link, incarnation);
    else if (purpose === "backup") this.#events.backup(link);
    else if (purpose === "repair") this.#events.repair(link);
  }

  /** Relays only within the cluster, and only to a member's address in the roster. */
  async #relayFor(link: Link, hello: RelayedHello): Promise<void> {
    const self = this.#events.welcome();
    checkHello({ ...hello, to: self.node }, self, this.#events.build);
    const callee = memberOf(self.roster, hello.to);
    if (callee === undefined || wantsOnlyWelcome(hello) || !this.#isDirect(hello.to))
      throw new PeerRefusal("BUSY", "the relay has no direct link to that node");
    await this.#relay.connect(link, hello, callee.address);
  }

  #logPath(node: number, { relay }: Peer, before: Peer | undefined): void {
    const { logger } = this.#environment;
    const name = this.#nameOf(node);
    if (relay !== undefined && before === undefined)
      logger.warn({}, `linked to ${name} through ${this.#nameOf(relay)}; check the direct path`);
    else if (relay === undefined && before?.relay !== undefined)
      logger.info({}, `linked to ${name} directly again`);
  }

  #nameOf(node: number): string {
    if (node === 0) return "a node of --join";
    const { members, removed = [] } = this.#events.welcome().roster;
    return [...members, ...removed].find((each) => each.node === node)?.name ?? "a joining node";
  }

  #install(node: number, peer: Peer): void {
    const { link } = peer;
    const known = this.#peers.get(node);
    // Keep an existing link from another incarnation until it closes, so that two processes never
    // speak for one node.
    const keepsExisting =
      known !== undefined && (known.incarnation !== peer.incarnation || outranks(known, peer));
    if (
      keepsExisting ||
      !this.#isOpen ||
      link.isClosed ||
      isRemoved(this.#events.welcome().roster, node)
    ) {
      link.close("superseded by another link");
      return;
    }
    this.#peers.set(node, peer);
    known?.link.close("superseded by another link");
    this.#logPath(node, peer, known);
    this.#events.up(node);
    link.open({
      section: (kind, partition, body) => this.#events.section(node, kind, partition, body),
      closed: (why, byPeer) => {
        if (this.#peers.get(node) !== peer) return;
        this.#peers.delete(node);
        if (!this.#isOpen) return;
        this.#environment.logger.info({ why }, `lost the link to ${this.#nameOf(node)}`);
        // Silence suggests a cut, and a relayed link may have ended with its relay.
        const hasExited = byPeer && peer.relay === undefined;
        if (!hasExited) this.#relayAttempts.set(node, firstAttemptAt(0));
        this.#events.down(node, hasExited);
      },
    });
  }
}

function firstAttemptAt(nextMs: number): Attempts {
  return { count: 0, nextMs, lastLogged: "" };
}

/** A direct link wins, and then the higher dialer id, so that both sides keep the same link. */
function outranks(known: Peer, peer: Peer): boolean {
  const isDirect = known.relay === undefined;
  return isDirect === (peer.relay === undefined) ? known.dialer > peer.dialer : isDirect;
}
