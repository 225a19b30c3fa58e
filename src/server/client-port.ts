/**
 * The client port: accepts connections, detects their protocol from the first bytes, and flushes
 * answers at the end of each turn.
 */
import { type Clock, type Timer, delay, standstillMs } from "../base/clock.ts";
import { limits } from "../base/limits.ts";
import { isFromThisMachine } from "../base/network.ts";
import type {
  Address,
  Connection,
  ConnectionEvents,
  Encryption,
  Listener,
  Network,
} from "../base/network.ts";
import { type ClientProtocol, authLineBytes, protocolOf } from "../protocol/first-bytes.ts";
import type { CommandIndex } from "./command-index.ts";
import { LineSession } from "./line-session.ts";
import { RespSession } from "./resp/resp-session.ts";
import type { ServerContext } from "./server-context.ts";

type ClientSession = RespSession | LineSession;

/** A connection from its first byte to its last. */
interface Client {
  /** Replaced when the client starts TLS. */
  connection: Connection;
  /** Whether its bytes come through TLS. */
  encrypted: boolean;
  /** When it was accepted (monotonic ms). */
  readonly acceptedMs: number;
  session: ClientSession | undefined;
  /** It is another node, and no client. */
  peer: ConnectionEvents | undefined;
  /** Bytes that came before the protocol was known. */
  first: Buffer;
  /** Its part of the context's held bytes. */
  heldBytes: number;
  /** When the first of them came (monotonic ms). */
  firstMs: number;
  /** It has sent only an inline AUTH: its next request tells the protocol. */
  isUndecided: boolean;
}

const sweepEveryMs = 5_000;

/** How long clients get at a stop to read their last answers and close. */
const lastAnswersMs = 1_000;

/**
 * The cap on open refused connections, as a share of the connection limit. Further ones are
 * destroyed at once and may miss the reason.
 */
const refusedMaxRatio = 1 / 12;

export class ClientPort {
  readonly #context: ServerContext;
  readonly #commands: CommandIndex;
  readonly #encryption: Encryption | undefined;
  readonly #clients = new Set<Client>();
  /** Refused and half-closed. Their input is dropped, and the next sweep closes any still open. */
  readonly #refused = new Set<Connection>();
  /** Over the limit, and perhaps nodes. The next sweep refuses those that have said nothing. */
  readonly #surplus = new Set<Client>();
  #answered: ClientSession[] = [];
  #listener: Listener | undefined;
  #sweep: Timer | undefined;
  /** When this process went on after it had stood still (monotonic ms). */
  #awakeMs = -Infinity;
  #nextId = 1;
  readonly #leaveTurns: () => void;
  readonly #markAnswered = (session: ClientSession): void => {
    this.#answered.push(session);
  };

  /** With `encryption`, TLS is accepted, and required of other machines. */
  constructor(context: ServerContext, commands: CommandIndex, encryption?: Encryption) {
    this.#context = context;
    this.#commands = commands;
    this.#encryption = encryption;
    this.#leaveTurns = context.node.onTurnEnd(() => this.#flush());
  }

  get connections(): number {
    return this.#clients.size;
  }

  /** Listens; resolves with the address it got. Throws the system's error. */
  async listen(network: Network, address: Address): Promise<Address> {
    this.#listener = await network.listen(address, (connection) => this.#accept(connection));
    this.#scheduleSweep(this.#context.clock);
    this.#context.eventLoopDelay.start();
    return this.#listener.address;
  }

  /** Accepts no more connections. */
  async close(): Promise<void> {
    this.#sweep?.cancel();
    this.#context.eventLoopDelay.stop();
    await this.#listener?.close();
  }

  /** Flushes answers and closes every connection. The node must be drained. */
  async stop(): Promise<void> {
    this.#flush();
    for (const client of this.#clients) client.connection.end();
    const { clock } = this.#context;
    const deadline = clock.monotonicMs() + lastAnswersMs;
    while (this.#clients.size > 0 && clock.monotonicMs() < deadline) await delay(clock, 5);
    for (const { connection } of [...this.#clients, ...this.#surplus]) connection.destroy();
    for (const connection of this.#refused) connection.destroy();
    this.#leaveTurns();
  }

  #accept(connection: Connection): void {
    const { counters } = this.#context;
    counters.connectionsReceived++;
    const client: Client = {
      connection,
      encrypted: false,
      acceptedMs: this.#context.clock.monotonicMs(),
      session: undefined,
      peer: undefined,
      first: Buffer.alloc(0),
      heldBytes: 0,
      firstMs: 0,
      isUndecided: false,
    };
    this.#bind(client);
    const { connectionsMaxCount } = this.#context;
    if (this.#clients.size < connectionsMaxCount) {
      this.#clients.add(client);
      return;
    }
    // A flood of clients must not cut the cluster: its first bytes tell whether this is a node.
    const hasPeers = this.#context.node.identity.membership !== undefined;
    if (hasPeers && this.#surplus.size < limits.membersMaxCount) this.#surplus.add(client);
    else this.#refuseSurplus(client);
  }

  #refuseSurplus(client: Client): void {
    const { counters, connectionsMaxCount } = this.#context;
    this.#surplus.delete(client);
    counters.connectionsRefused++;
    this.#refuse(
      client.connection,
      `MAXCONNECTIONS the node has ${this.#clients.size} connections; the limit is ${connectionsMaxCount}`,
    );
  }

  #bind(client: Client): void {
    client.connection.bind({
      data: (chunk) => this.#data(client, chunk),
      ended: () => {
        if (client.peer !== undefined) client.peer.ended();
        else if (client.session === undefined) client.connection.end();
        else client.session.ended();
      },
      drained: () => client.session?.drained(),
      closed: () => this.#forget(client),
    });
  }

  /** Says why, in the form of RESP, and ends. */
  #refuse(connection: Connection, why: string): void {
    connection.writeText(`-${why}\r\n`);
    connection.end();
    const refusedMaxCount = this.#context.connectionsMaxCount * refusedMaxRatio;
    if (this.#refused.size < refusedMaxCount) this.#refused.add(connection);
    else connection.destroy();
  }

  #forget(client: Client): void {
    this.#clients.delete(client);
    this.#refused.delete(client.connection);
    this.#surplus.delete(client);
    client.peer?.closed();
    if (client.session === undefined) return;
    this.#context.sessions.delete(client.session.id);
    this.#context.heldBytes -= client.heldBytes;
    client.heldBytes = 0;
    client.session.closed();
  }

  #data(client: Client, chunk: Uint8Array): void {
    if (client.peer !== undefined) {
      client.peer.data(chunk);
      return;
    }
    this.#context.counters.bytesReceived += chunk.length;
    if (!this.#refused.has(client.connection)) this.#take(client, chunk);
  }

  #take(client: Client, chunk: Uint8Array): void {
    if (client.session !== undefined && !client.isUndecided) {
      this.#feed(client, client.session, chunk);
      return;
    }
    const first =
      client.first.length === 0 ? Buffer.from(chunk) : Buffer.concat([client.first, chunk]);
    const protocol = protocolOf(first);
    if (protocol === "more") {
      if (client.first.length === 0) client.firstMs = this.#context.clock.monotonicMs();
      client.first = first;
      return;
    }
    client.first = Buffer.alloc(0);
    if (client.isUndecided) this.#serve(client, protocol, first);
    else this.#begin(client, protocol, first);
  }

  #begin(client: Client, protocol: Exclude<ClientProtocol, "more">, first: Buffer): void {
    const { connection } = client;
    const open =
      client.encrypted || protocol === "tls" || isFromThisMachine(connection.remote.host);
    if (this.#encryption !== undefined && !open) {
      this.#refuse(connection, "NOTSUPPORTED from other machines this node takes TLS only");
      return;
    }
    if (this.#surplus.has(client) && protocol !== "peer" && protocol !== "tls") {
      this.#refuseSurplus(client);
      return;
    }
    switch (protocol) {
      case "resp":
      case "inline":
      case "line":
        this.#serve(client, protocol, first);
        return;
      case "http":
        // A page can make a browser send HTTP to any port, so none of it may run as a command.
        connection.destroy();
        return;
      case "peer":
        this.#handOn(client, first);
        return;
      case "tls":
        this.#encrypt(client, first);
        return;
      default:
        protocol satisfies never;
    }
  }

  #serve(client: Client, protocol: ClientProtocol, first: Buffer): void {
    const { connection, session: before } = client;
    const id = before?.id ?? this.#nextId++;
    const parts = { id, context: this.#context, connection, answered: this.#markAnswered };
    const session =
      protocol === "line"
        ? new LineSession(parts)
        : (before ?? new RespSession({ ...parts, commands: this.#commands }));
    if (before !== undefined && before !== session) {
      session.admission.grant = before.admission.grant;
      before.closed();
    }
    client.session = session;
    this.#context.sessions.set(id, session);
    const authBytes = protocol === "inline" && before === undefined ? authLineBytes(first) : 0;
    if (authBytes > 0) this.#feed(client, session, first.subarray(0, authBytes));
    client.isUndecided = authBytes > 0 && session.admission.grant !== undefined;
    if (authBytes < first.length) this.#take(client, first.subarray(authBytes));
  }

  /** A link to another node is not counted among the clients, and outlives their stop. */
  #handOn(client: Client, first: Buffer): void {
    const { peers } = this.#context.node;
    this.#surplus.delete(client);
    if (!peers.isJoinable) {
      this.#refuse(client.connection, "NOTSUPPORTED this node takes no peers");
      return;
    }
    this.#clients.delete(client);
    client.peer = peers.accept(client.connection);
    client.peer.data(first);
  }

  /** Starts TLS, at most once. The protocol is then detected from the decrypted bytes. */
  #encrypt(client: Client, first: Buffer): void {
    if (this.#encryption === undefined || client.encrypted) {
      client.connection.destroy();
      return;
    }
    client.encrypted = true;
    client.connection = this.#encryption.accept(client.connection, first);
    this.#bind(client);
  }

  /** Feeds a session, and closes it if incomplete requests hold too much memory. */
  #feed(client: Client, session: ClientSession, chunk: Uint8Array): void {
    session.data(chunk);
    this.#account(client, session);
    if (session.heldBytes > session.admission.heldMaxBytes) {
      this.#context.logger.warn(
        { session: session.id, heldBytes: session.heldBytes },
        "closed: a request that is too large for a connection that has not authenticated",
      );
      session.kill();
      return;
    }
    if (this.#context.heldBytes <= limits.requestsHeldMaxBytes || !session.holds) return;
    this.#context.logger.warn(
      { session: session.id, heldBytes: this.#context.heldBytes },
      "closed: unfinished requests hold too much memory",
    );
    session.kill();
  }

  #flush(): void {
    const answered = this.#answered;
    if (answered.length === 0) return;
    this.#answered = [];
    for (const session of answered) session.flush();
  }

  #account(client: Client, session: ClientSession): void {
    this.#context.heldBytes += session.heldBytes - client.heldBytes;
    client.heldBytes = session.heldBytes;
  }

  #scheduleSweep(clock: Clock): void {
    const dueMs = clock.monotonicMs() + sweepEveryMs;
    this.#sweep = clock.after(sweepEveryMs, () => {
      const nowMs = clock.monotonicMs();
      // After a standstill of this process everybody seems slow: all get their time again.
      if (nowMs - dueMs > standstillMs) this.#awakeMs = nowMs;
      const before = (maxMs: number): number =>
        nowMs - this.#awakeMs < maxMs ? -Infinity : nowMs - maxMs;
      this.#closeSlow(before(limits.requestArrivalMaxMs));
      if (this.#context.access.required)
        this.#closeUnauthenticated(before(limits.authenticationMaxMs));
      for (const connection of this.#refused) connection.destroy();
      for (const client of this.#surplus) this.#refuseSurplus(client);
      this.#scheduleSweep(clock);
    });
  }

  /** Closes connections that were accepted at `oldestMs` or before and have shown no token. */
  #closeUnauthenticated(oldestMs: number): void {
    for (const { session, connection, acceptedMs } of this.#clients) {
      if (acceptedMs > oldestMs || session?.admission.grant !== undefined) continue;
      this.#context.logger.info(
        { remote: connection.remote.host },
        "closed: the client did not authenticate in time",
      );
      connection.destroy();
    }
  }

  /** Closes connections whose request (first bytes too) or close is pending since `oldestMs`. */
  #closeSlow(oldestMs: number): void {
    for (const client of this.#clients) {
      const { session, connection } = client;
      // A session that was paused has let go of bytes since they were counted.
      if (session !== undefined) this.#account(client, session);
      const firstMs = client.first.length > 0 ? client.firstMs : undefined;
      const since = firstMs ?? session?.arrivingSinceMs;
      if (since === undefined || since > oldestMs) continue;
      this.#context.logger.info(
        { remote: connection.remote.host },
        "closed: a request did not arrive whole in time, or the client did not close",
      );
      connection.destroy();
    }
  }
}
