/**
 * The links of a node: one to each other node. Both sides dial, with growing pauses, so a node that
 * returns is linked at once. Of two links that cross, both sides keep the one that the node with
 * the higher id has dialed. It knows nothing of Raft.
 */
import type { Environment } from "../base/environment.ts";
import { errorText } from "../base/errors.ts";
import { type Build, buildOf, firstLevel, firstLevelVersion } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import type { Address, Connection, ConnectionEvents } from "../base/network.ts";
import { randomBelow } from "../base/random.ts";
import { addressText } from "../client/addresses.ts";
import { Link, dial } from "./link.ts";
import {
  type PeerHello,
  PeerRefusal,
  type Welcome,
  helloStart,
  helloVersion,
  readHello,
} from "./messages.ts";
import { levelOf } from "./roster.ts";

/** The means by which nodes authenticate each other. */
export interface Credentials {
  /** Shown to the others. */
  readonly secret: string | undefined;
  /** Whether a node that shows this secret may connect; empty = it has shown none. */
  admits(secret: string): boolean;
}

export interface PeerEvents {
  readonly build: Build;
  /** This node's answer to a hello. */
  welcome(): Welcome;
  up(node: number, link: Link): void;
  down(node: number, byPeer: boolean): void;
  section(node: number, kind: number, partition: number, body: Buffer): void;
  /** A connection for a checkpoint has come. */
  checkpoint(link: Link): void;
  refused(refusal: PeerRefusal, address: Address): void;
}

/** `node` 0: any node that answers there. */
export interface Target {
  readonly node: number;
  readonly address: Address;
}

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
  dial({ node: to, address }: Target, purpose: "link" | "checkpoint"): ReturnType<typeof dial> {
    const { node: from, run, clusterId: cluster, roster } = this.#events.welcome();
    const { secret = "" } = this.#credentials;
    const version = helloVersion(this.#events.build, levelOf(roster));
    const hello = { purpose, ...version, cluster, from, run, to, roster: roster.version, secret };
    return dial(this.#environment, address, hello);
  }

  /** The caller hands all events of the connection on, from its first byte. */
  accept(connection: Connection): ConnectionEvents {
    const link = new Link(connection, this.#environment.clock, "hello");
    link.line
      .then((line) => this.#admit(link, readHello(line.slice(helloStart.length))))
      .catch((error: unknown) => {
        const code = error instanceof PeerRefusal ? error.code : "HELLO";
        link.say(`NO ${code} ${errorText(error)}`, true);
      });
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
    checkHello(hello, this.#events.welcome(), this.#credentials);
    checkLevel(hello, this.#events.build, levelOf(this.#events.welcome().roster));
    const known = this.#peers.get(from);
    // After a power loss the link of the last run is still there, and answers no more.
    if (known !== undefined && known.run !== run && (await known.link.probe())) throw copied();
    if (!this.#isOpen) throw new PeerRefusal("BUSY", "the node is starting or stopping");
    link.say(`OK ${JSON.stringify(this.#events.welcome())}`, purpose === "ask");
    if (purpose === "link") this.#install(from, { link, run, dialer: from });
    else if (purpose === "checkpoint") this.#events.checkpoint(link);
  }

  #install(node: number, peer: Peer): void {
    const { link } = peer;
    const known = this.#peers.get(node);
    const yields = known !== undefined && (known.run !== peer.run || known.dialer > peer.dialer);
    if (yields || !this.#isOpen || link.isClosed) {
      link.close("another link stands");
      return;
    }
    this.#peers.set(node, peer);
    known?.link.close("another link stands");
    this.#events.up(node, link);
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

/** Throws {@link PeerRefusal}. The texts are read at the dialing node. */
function checkHello(hello: PeerHello, self: Welcome, credentials: Credentials): void {
  if (!credentials.admits(hello.secret)) {
    const fault = hello.secret === "" ? "none was shown" : "another one was shown";
    throw new PeerRefusal(
      "SECRET",
      `it wants the secret of its peers, and ${fault}: --peer-token-file`,
    );
  }
  if (hello.cluster !== "" ? hello.cluster !== self.clusterId : hello.purpose !== "ask") {
    const text = `it belongs to the cluster "${self.clusterName}" (${self.clusterId}), and this data directory to another cluster; a node joins with an empty one`;
    throw new PeerRefusal("CLUSTER", text);
  }
  if (hello.to !== 0 && hello.to !== self.node)
    throw new PeerRefusal("NODE", "the address belongs to another node now");
  if (hello.from === self.node)
    throw hello.purpose === "ask" ? copied() : new PeerRefusal("NODE", "it is this node");
  if (hello.roster > 0 && self.roster.version === 0 && self.roster.members[0]?.node === self.node)
    throw new PeerRefusal("NODE", "its data directory is a copy from before the cluster began");
}

/** Each side must support the other's level: it could not apply the log otherwise. */
function checkLevel(hello: PeerHello, own: Build, level: number): void {
  const { maxLevel } = buildOf(hello);
  const isUnknown = hello.maxLevel === undefined && hello.version !== firstLevelVersion;
  if (isUnknown || maxLevel < level) {
    const text = `the cluster is at feature level ${level}, which this node's version does not support; install version ${own.version}`;
    throw new PeerRefusal("VERSION", text);
  }
  // Not VERSION, which would end the start of the dialer: the outdated node is this one.
  if ((hello.level ?? firstLevel) > own.maxLevel) {
    const text = `its version ${own.version} does not support feature level ${hello.level}; upgrade it`;
    throw new PeerRefusal("NODE", text);
  }
}

function copied(): PeerRefusal {
  const text = "a running node has the id of this one: the data directory was copied";
  return new PeerRefusal("COPIED", `${text}; a node joins with an empty one`);
}
