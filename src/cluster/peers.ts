/**
 * The links of a node: one to each other node. Both sides dial, with growing pauses, so a node that
 * returns is linked at once. Of two links that cross, both sides keep the one that the node with
 * the higher id has dialed. It knows nothing of Raft.
 */
import type { Environment } from "../base/environment.ts";
import { errorText } from "../base/errors.ts";
import type { Build } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import type { Address, Connection, ConnectionEvents } from "../base/network/network.ts";
import { randomBelow } from "../base/random.ts";
import { addressText } from "../client/addresses.ts";
import { type Credentials, checkHello, checkSecret, copied } from "./hello-check.ts";
import { Link, answerHello, dial } from "./link.ts";
import { type PeerHello, PeerRefusal, type Welcome, calleeText, helloVersion } from "./messages.ts";
import { isRemoved, levelOf, memberOf } from "./roster.ts";

export interface PeerEvents {
  readonly build: Build;
  /** This node's answer to a hello. */
  welcome(): Welcome;
  /** The address that this node advertises. */
  address(): Address;
  /** A caller has passed the secret check. */
  called(hello: PeerHello): void;
  /** Resolves with whether this node's roster has been confirmed to be the newest. */
  confirmRoster(): Promise<boolean>;
  up(node: number): void;
  down(node: number, byPeer: boolean): void;
  section(node: number, kind: number, partition: number, body: Buffer): void;
  /** A connection for a checkpoint has come. */
  checkpoint(link: Link): void;
  /** A gateway has connected; `run` is the run of its node. */
  forward(link: Link, run: number): void;
  /** Another node makes a backup, and needs partitions from here. */
  backup(link: Link): void;
  refused(refusal: PeerRefusal, address: Address): void;
}

/** `node` 0: any node that answers there. */
export interface Target {
  readonly node: number;
  readonly address: Address;
}

export type Purpose = "link" | "checkpoint" | "forward" | "backup";

interface Peer {
  readonly link: Link;
  readonly run: number;
  readonly dialer: number;
}

interface Attempts {
  count: number;
  /** Monotonic; Infinity while one is under way. */
  nextMs: number;
  /** The last reason that the log was told. */
  told: string;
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

  linkTo(node: number): Link | undefined {
    return this.#peers.get(node)?.link;
  }

  broadcast(kind: number, text: string): void {
    for (const { link } of this.#peers.values()) link.send(kind, text);
  }

  flush(): void {
    for (const { link } of this.#peers.values()) link.flush();
  }

  /** Dials the targets that have no link and whose pause is over. */
  reach(targets: readonly Target[]): void {
    const nowMs = this.#environment.clock.monotonicMs();
    for (const target of targets) {
      const key = `${target.node} ${addressText(target.address)}`;
      const attempts = this.#attempts.get(key) ?? { count: 0, nextMs: 0, told: "" };
      if (this.#peers.has(target.node)) this.#attempts.delete(key);
      else if (attempts.nextMs <= nowMs) {
        this.#attempts.set(key, attempts);
        void this.#attempt(target, attempts);
      }
    }
  }

  /** A connection of its own. Rejects as {@link dial} does. */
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

  /** The caller hands all events of the connection on, from its first byte. */
  accept(connection: Connection): ConnectionEvents {
    const link = new Link(connection, this.#environment.clock, "hello");
    answerHello(link, (hello) => this.#admit(link, hello));
    return link;
  }

  /** Until now every connection was told to come back. */
  start(): void {
    this.#isOpen = true;
  }

  stop(): void {
    this.#isOpen = false;
    for (const { link } of this.#peers.values()) link.close("this node stops");
  }

  async #attempt(target: Target, attempts: Attempts): Promise<void> {
    const { clock, random, logger } = this.#environment;
    attempts.nextMs = Infinity;
    try {
      const { link, welcome } = await this.dial(target, "link");
      this.#install(welcome.node, { link, run: welcome.run, dialer: this.#events.welcome().node });
    } catch (error) {
      const why = errorText(error);
      if (why !== attempts.told && this.#isOpen)
        logger.warn({ address: addressText(target.address), why }, "a node is not reached");
      attempts.told = why;
      if (error instanceof PeerRefusal) this.#events.refused(error, target.address);
    }
    const halfMs = Math.min(limits.peerRedialMaxMs, firstPauseMs * 2 ** attempts.count++) / 2;
    attempts.nextMs = clock.monotonicMs() + halfMs + randomBelow(random, halfMs);
  }

  /** Rejects with {@link PeerRefusal}. */
  async #admit(link: Link, hello: PeerHello): Promise<void> {
    const { from, run, purpose } = hello;
    checkSecret(hello, this.#credentials);
    this.#events.called(hello);
    checkHello(hello, this.#events.welcome(), this.#events.build);
    // A new node chooses its source by the roster, and could not be added without a majority.
    if (hello.cluster === "" && this.#isOpen && !(await this.#events.confirmRoster())) {
      const text = `it cannot reach a majority of its cluster; if most voters are lost for good, run "truba recover" on a surviving node`;
      throw new PeerRefusal("BUSY", text);
    }
    const known = this.#peers.get(from);
    // After a power loss the link of the last run is still there, and answers no more.
    if (known !== undefined && known.run !== run && (await known.link.probe())) throw copied();
    if (!this.#isOpen) throw new PeerRefusal("BUSY", "the node is starting or stopping");
    link.say(`OK ${JSON.stringify(this.#events.welcome())}`, purpose === "ask");
    if (purpose === "link") this.#install(from, { link, run, dialer: from });
    else if (purpose === "checkpoint") this.#events.checkpoint(link);
    else if (purpose === "forward") this.#events.forward(link, run);
    else if (purpose === "backup") this.#events.backup(link);
  }

  #install(node: number, peer: Peer): void {
    const { link } = peer;
    const known = this.#peers.get(node);
    const yields = known !== undefined && (known.run !== peer.run || known.dialer > peer.dialer);
    if (
      yields ||
      !this.#isOpen ||
      link.isClosed ||
      isRemoved(this.#events.welcome().roster, node)
    ) {
      link.close("another link stands");
      return;
    }
    this.#peers.set(node, peer);
    known?.link.close("another link stands");
    this.#events.up(node);
    link.open({
      section: (kind, partition, body) => this.#events.section(node, kind, partition, body),
      closed: (why, byPeer) => {
        if (this.#peers.get(node) !== peer) return;
        this.#peers.delete(node);
        if (!this.#isOpen) return;
        this.#environment.logger.info({ node, why }, "the link to a node has ended");
        this.#events.down(node, byPeer);
      },
    });
  }
}
