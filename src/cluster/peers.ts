/**
 * Maintains one link to each other node. Both sides dial, with exponential back-off, so a restarted
 * node is linked immediately. If both dial at once, both keep the link that the node with the
 * higher id opened. This module knows nothing about Raft.
 */
import type { Environment } from "../base/environment.ts";
import { errorText } from "../base/errors.ts";
import type { Build } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import type { Address, Connection, ConnectionEvents } from "../base/network/network.ts";
import { randomBelow } from "../base/random.ts";
import { addressText } from "../client/addresses.ts";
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
  helloVersion,
  wantsOnlyWelcome,
} from "./messages.ts";
import { isRemoved, levelOf, memberOf } from "./roster.ts";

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
  /** A gateway has connected to forward requests. `run` identifies the gateway's process. */
  forward(link: Link, run: number): void;
  /** A peer that is making a backup has connected to fetch partitions. */
  backup(link: Link): void;
  refused(refusal: PeerRefusal, address: Address): void;
}

/** An address to dial. A `node` of 0 accepts any node that answers there. */
export interface Target {
  readonly node: number;
  readonly address: Address;
}

export type Purpose = "link" | "checkpoint" | "forward" | "backup" | "ask";

interface Peer {
  readonly link: Link;
  readonly run: number;
  readonly dialer: number;
}

interface Attempts {
  count: number;
  /** The monotonic time of the next attempt; Infinity while one is in progress. */
  nextMs: number;
  /** The last failure that was logged, to avoid repeating it. */
  lastLogged: string;
}

const firstPauseMs = 100;

export class Peers {
  readonly #environment: Environment;
  readonly #credentials: Credentials;
  readonly #events: PeerEvents;
  readonly #peers = new Map<number, Peer>();
  readonly #attempts = new Map<string, Attempts>();
  #isOpen = false;

  constructor(environment: Environment, credentials: Credentials, events: PeerEvents) {
    this.#environment = environment;
    this.#credentials = credentials;
    this.#events = events;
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

  broadcast(kind: number, text: string): void {
    for (const { link } of this.#peers.values()) link.send(kind, text);
  }

  flush(): void {
    for (const { link } of this.#peers.values()) link.flush();
  }

  /** Dials each target that has no link and whose back-off has elapsed. */
  dialMissing(targets: readonly Target[]): void {
    const nowMs = this.#environment.clock.monotonicMs();
    for (const target of targets) {
      const key = `${target.node} ${addressText(target.address)}`;
      const attempts = this.#attempts.get(key) ?? { count: 0, nextMs: 0, lastLogged: "" };
      if (this.#peers.has(target.node)) this.#attempts.delete(key);
      else if (attempts.nextMs <= nowMs) {
        this.#attempts.set(key, attempts);
        void this.#attempt(target, attempts);
      }
    }
  }

  /** Opens a dedicated connection. Rejects with the errors of {@link dial}. */
  dial({ node: to, address }: Target, purpose: Purpose): ReturnType<typeof dial> {
    const { node: from, run, clusterId: cluster, clusterName, roster } = this.#events.welcome();
    const { secret = "" } = this.#credentials;
    const version = helloVersion(this.#events.build, levelOf(roster));
    const hello = { purpose, ...version, cluster, from, run, to, roster: roster.version, secret };
    const member = memberOf(roster, to);
    const callee = member && calleeText(clusterName, member);
    const own = addressText(this.#events.address());
    return dial(this.#environment, address, { ...hello, callee, address: own });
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
  }

  async #attempt(target: Target, attempts: Attempts): Promise<void> {
    const { clock, random, logger } = this.#environment;
    attempts.nextMs = Infinity;
    try {
      const { link, welcome } = await this.dial(target, "link");
      this.#install(welcome.node, { link, run: welcome.run, dialer: this.#events.welcome().node });
    } catch (error) {
      const why = errorText(error);
      if (why !== attempts.lastLogged && this.#isOpen)
        logger.warn(
          { address: addressText(target.address), why },
          `cannot reach ${this.#nameOf(target.node)}`,
        );
      attempts.lastLogged = why;
      if (error instanceof PeerRefusal) this.#events.refused(error, target.address);
    }
    const halfMs = Math.min(limits.peerRedialMaxMs, firstPauseMs * 2 ** attempts.count++) / 2;
    attempts.nextMs = clock.monotonicMs() + halfMs + randomBelow(random, halfMs);
  }

  /** Checks a hello and hands the link to its user. Rejects with {@link PeerRefusal}. */
  async #admit(link: Link, hello: PeerHello): Promise<void> {
    const { from, run, purpose } = hello;
    checkSecret(hello, this.#credentials);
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
    // The same node id with another run is either a restart or a copied data directory, and a copy
    // could vote twice in one term. After a power loss the previous run's link still looks open, so
    // probe it: a reply proves that both processes are alive.
    if (known !== undefined && known.run !== run && (await known.link.probe()))
      throw copiedDirectoryRefusal();
    if (!this.#isOpen) throw new PeerRefusal("BUSY", "the node is starting or stopping");
    link.sendLine(`OK ${JSON.stringify(this.#events.welcome())}`, wantsOnlyWelcome(hello));
    if (purpose === "link") this.#install(from, { link, run, dialer: from });
    else if (purpose === "checkpoint") this.#events.checkpoint(link);
    else if (purpose === "forward") this.#events.forward(link, run);
    else if (purpose === "backup") this.#events.backup(link);
  }

  #nameOf(node: number): string {
    if (node === 0) return "a node of --join";
    return memberOf(this.#events.welcome().roster, node)?.name ?? "a node that is not a member";
  }

  #install(node: number, peer: Peer): void {
    const { link } = peer;
    const known = this.#peers.get(node);
    // Keep an existing link from another run until it closes, so that two processes never speak for
    // one node. Within a run, the higher dialer id wins, so both sides keep the same link.
    const keepsExisting =
      known !== undefined && (known.run !== peer.run || known.dialer > peer.dialer);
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
    this.#events.up(node);
    link.open({
      section: (kind, partition, body) => this.#events.section(node, kind, partition, body),
      closed: (why, byPeer) => {
        if (this.#peers.get(node) !== peer) return;
        this.#peers.delete(node);
        if (!this.#isOpen) return;
        this.#environment.logger.info({ why }, `lost the link to ${this.#nameOf(node)}`);
        this.#events.down(node, byPeer);
      },
    });
  }
}
