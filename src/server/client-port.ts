/**
 * The client port: accepts connections, detects their protocol from the first bytes, and flushes
 * answers at the end of each turn.
 */
import { type Clock, type Timer, delay, standstillMs } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import {
  type Address,
  type Connection,
  type ConnectionEvents,
  type Encryption,
  type Listener,
  type Network,
  isFromThisMachine,
} from "../base/network/network.ts";
import { type ClientProtocol, authLineBytes, protocolOf } from "../protocol/first-bytes.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { CommandIndex } from "./command-index.ts";
import { LargeRequests } from "./large-requests.ts";
import { LineConnection } from "./line-connection.ts";
import { RespConnection } from "./resp/resp-connection.ts";
import type { ServerContext } from "./server-context.ts";

/** A connection from its first byte to its last. */
interface AcceptedSocket {
  /** Replaced when the client starts TLS. */
  connection: Connection;
  /** Whether its bytes come through TLS. */
  encrypted: boolean;
  /** When it was accepted (monotonic ms). */
  readonly acceptedMs: number;
  client: ClientConnection | undefined;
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
  readonly #sockets = new Set<AcceptedSocket>();
  /** Refused and half-closed. Their input is dropped, and the next sweep closes any still open. */
  readonly #refused = new Set<Connection>();
  /** Over the limit, and perhaps nodes. The next sweep refuses those that have said nothing. */
  readonly #surplus = new Set<AcceptedSocket>();
  #answered: ClientConnection[] = [];
  #listener: Listener | undefined;
  #sweep: Timer | undefined;
  /** When this process went on after it had stood still (monotonic ms). */
  #awakeMs = -Infinity;
  #nextId = 1;
  readonly #large: LargeRequests;
  readonly #leaveTurns: () => void;
  readonly #markAnswered = (client: ClientConnection): void => {
    this.#answered.push(client);
  };

  /** With `encryption`, TLS is accepted, and required of other machines. */
  constructor(context: ServerContext, commands: CommandIndex, encryption?: Encryption) {
    this.#context = context;
    this.#commands = commands;
    this.#encryption = encryption;
    this.#large = new LargeRequests(
      context.node.memory.bufferBytes(Infinity, 1 / 64) / limits.valueMaxBytes,
    );
    this.#leaveTurns = context.node.onTurnEnd(() => this.#flush());
    context.reloadListeners.push((caller) => this.#closeRevoked(caller));
  }

  get connections(): number {
    return this.#sockets.size;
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
    this.#context.isStopping = true;
    this.#flush();
    for (const { client, connection } of this.#sockets) {
      if (this.#context.node.condition === "draining") client?.announceClose();
      connection.end();
    }
    const { clock } = this.#context;
    const deadline = clock.monotonicMs() + lastAnswersMs;
    while (this.#sockets.size > 0 && clock.monotonicMs() < deadline) await delay(clock, 5);
    for (const { connection } of [...this.#sockets, ...this.#surplus]) connection.destroy();
    for (const connection of this.#refused) connection.destroy();
    this.#leaveTurns();
  }

  #accept(connection: Connection): void {
    const { counters } = this.#context;
    counters.connectionsReceived++;
    const socket: AcceptedSocket = {
      connection,
      encrypted: false,
      acceptedMs: this.#context.clock.monotonicMs(),
      client: undefined,
      peer: undefined,
      first: Buffer.alloc(0),
      heldBytes: 0,
      firstMs: 0,
      isUndecided: false,
    };
    this.#bind(socket);
    const { connectionsMaxCount } = this.#context;
    if (this.#sockets.size < connectionsMaxCount) {
      this.#sockets.add(socket);
      return;
    }
    // A flood of clients must not cut the cluster: its first bytes tell whether this is a node.
    const hasPeers = this.#context.node.identity.membership !== undefined;
    if (hasPeers && this.#surplus.size < limits.membersMaxCount) this.#surplus.add(socket);
    else this.#refuseSurplus(socket);
  }

  #refuseSurplus(socket: AcceptedSocket): void {
    const { counters, connectionsMaxCount } = this.#context;
    this.#surplus.delete(socket);
    counters.connectionsRefused++;
    this.#refuse(
      socket.connection,
      `MAXCONNECTIONS the node has ${this.#sockets.size} connections; the limit is ${connectionsMaxCount}`,
    );
  }

  #bind(socket: AcceptedSocket): void {
    socket.connection.bind({
      borrowsData: true,
      data: (chunk) => {
        if (socket.peer !== undefined) return socket.peer.data(Buffer.from(chunk));
        this.#context.counters.bytesReceived += chunk.length;
        if (!this.#refused.has(socket.connection)) this.#take(socket, chunk);
      },
      ended: () => {
        if (socket.peer !== undefined) socket.peer.ended();
        else if (socket.client === undefined) socket.connection.end();
        else socket.client.inputEnded();
      },
      drained: () => socket.client?.flush(),
      closed: () => this.#forget(socket),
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

  #forget(socket: AcceptedSocket): void {
    this.#sockets.delete(socket);
    this.#refused.delete(socket.connection);
    this.#surplus.delete(socket);
    socket.peer?.closed();
    if (socket.client === undefined) return;
    this.#context.sessions.delete(socket.client.id);
    this.#context.heldBytes -= socket.heldBytes;
    socket.heldBytes = 0;
    socket.client.connectionClosed();
  }

  #take(socket: AcceptedSocket, chunk: Uint8Array): void {
    if (socket.client !== undefined && !socket.isUndecided) {
      this.#feed(socket, socket.client, chunk);
      return;
    }
    const first =
      socket.first.length === 0 ? Buffer.from(chunk) : Buffer.concat([socket.first, chunk]);
    const protocol = protocolOf(first);
    if (protocol === "more") {
      if (socket.first.length === 0) socket.firstMs = this.#context.clock.monotonicMs();
      socket.first = first;
      return;
    }
    socket.first = Buffer.alloc(0);
    if (socket.isUndecided) this.#serve(socket, protocol, first);
    else this.#begin(socket, protocol, first);
  }

  #begin(socket: AcceptedSocket, protocol: Exclude<ClientProtocol, "more">, first: Buffer): void {
    const { connection } = socket;
    const open =
      socket.encrypted || protocol === "tls" || isFromThisMachine(connection.remote.host);
    if (this.#encryption !== undefined && !open) {
      this.#refuse(connection, "NOTSUPPORTED from other machines this node takes TLS only");
      return;
    }
    if (this.#surplus.has(socket) && protocol !== "peer" && protocol !== "tls") {
      this.#refuseSurplus(socket);
      return;
    }
    switch (protocol) {
      case "resp":
      case "inline":
      case "line":
        this.#serve(socket, protocol, first);
        return;
      case "http":
        // A page can make a browser send HTTP to any port, so none of it may run as a command.
        connection.destroy();
        return;
      case "peer":
        this.#handOn(socket, first);
        return;
      case "tls":
        this.#encrypt(socket, first);
        return;
      default:
        protocol satisfies never;
    }
  }

  #serve(socket: AcceptedSocket, protocol: ClientProtocol, first: Buffer): void {
    const { connection, client: before } = socket;
    const id = before?.id ?? this.#nextId++;
    const parts = { id, context: this.#context, connection, answered: this.#markAnswered };
    const client =
      protocol === "line"
        ? new LineConnection(parts)
        : (before ?? new RespConnection(parts, this.#commands));
    if (before !== undefined && before !== client) {
      client.admission.grant = before.admission.grant;
      before.connectionClosed();
    }
    socket.client = client;
    this.#context.sessions.set(id, client);
    const authBytes = protocol === "inline" && before === undefined ? authLineBytes(first) : 0;
    if (authBytes > 0) this.#feed(socket, client, first.subarray(0, authBytes));
    socket.isUndecided = authBytes > 0 && client.admission.grant !== undefined;
    if (authBytes < first.length) this.#take(socket, first.subarray(authBytes));
  }

  /** A link to another node is not counted among the clients, and outlives their stop. */
  #handOn(socket: AcceptedSocket, first: Buffer): void {
    const { peers } = this.#context.node;
    this.#surplus.delete(socket);
    if (!peers.isJoinable) {
      this.#refuse(socket.connection, "NOTSUPPORTED this node takes no peers");
      return;
    }
    this.#sockets.delete(socket);
    socket.peer = peers.accept(socket.connection);
    socket.peer.data(first);
  }

  /** Starts TLS, at most once. The protocol is then detected from the decrypted bytes. */
  #encrypt(socket: AcceptedSocket, first: Buffer): void {
    if (this.#encryption === undefined || socket.encrypted) {
      socket.connection.destroy();
      return;
    }
    socket.encrypted = true;
    socket.connection = this.#encryption.accept(socket.connection, first);
    this.#bind(socket);
  }

  /** Feeds a client, and closes it if incomplete requests hold too much memory. */
  #feed(socket: AcceptedSocket, client: ClientConnection, chunk: Uint8Array): void {
    client.data(chunk);
    this.#account(socket, client);
    if (socket.heldBytes > 0 && socket.heldBytes > client.admission.heldMaxBytes) {
      this.#context.logger.warn(
        { session: client.id, heldBytes: client.heldBytes },
        "closed: a request that is too large for a connection that has not authenticated",
      );
      client.destroy();
      return;
    }
    this.#large.fed(client);
    if (this.#context.heldBytes <= this.#context.heldMaxBytes || !client.holds) return;
    this.#context.logger.warn(
      { session: client.id, heldBytes: this.#context.heldBytes },
      "closed: unfinished requests hold too much memory",
    );
    client.destroy();
  }

  #flush(): void {
    this.#large.serve();
    const answered = this.#answered;
    if (answered.length === 0) return;
    this.#answered = [];
    for (const client of answered) client.flush();
  }

  #account(socket: AcceptedSocket, client: ClientConnection): void {
    const { heldBytes } = client;
    this.#context.heldBytes += heldBytes - socket.heldBytes;
    socket.heldBytes = heldBytes;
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
      this.#large.rotate();
      for (const connection of this.#refused) connection.destroy();
      for (const socket of this.#surplus) this.#refuseSurplus(socket);
      this.#scheduleSweep(clock);
    });
  }

  /** Closing also ends the subscriptions, waits and transactions begun under the old token. */
  #closeRevoked(caller: object): void {
    for (const { client } of this.#sockets)
      if (client !== undefined && client !== caller && !client.admission.renew()) client.destroy();
  }

  /** Closes connections that were accepted at `oldestMs` or before and have shown no token. */
  #closeUnauthenticated(oldestMs: number): void {
    for (const { client, connection, acceptedMs } of this.#sockets) {
      if (acceptedMs > oldestMs || client?.admission.grant !== undefined) continue;
      this.#context.logger.info(
        { remote: connection.remote.host },
        "closed: the client did not authenticate in time",
      );
      connection.destroy();
    }
  }

  /** Closes connections whose request (first bytes too) or close is pending since `oldestMs`. */
  #closeSlow(oldestMs: number): void {
    for (const socket of this.#sockets) {
      const { client, connection } = socket;
      // A client that was paused has let go of bytes since they were counted.
      if (client !== undefined) this.#account(socket, client);
      const firstMs = socket.first.length > 0 ? socket.firstMs : undefined;
      const since = firstMs ?? client?.arrivingSinceMs;
      if (since === undefined || since > oldestMs) continue;
      this.#context.logger.info(
        { remote: connection.remote.host },
        "closed: a request did not arrive whole in time, or the client did not close",
      );
      connection.destroy();
    }
  }
}
