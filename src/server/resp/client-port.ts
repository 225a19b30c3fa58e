/**
 * The client port: accepts connections, detects their protocol from the first bytes, and flushes
 * replies at the end of each turn.
 */
import { type Clock, type Timer, delayInTicks, processStallMs } from "../../base/time/clock.ts";
import { PairedConnection } from "../../base/network/connection-pair.ts";
import type { DirectWrites } from "../../protocol/direct-writes.ts";
import { maybeWriteDirectly } from "./direct-write.ts";
import { limits } from "../../base/limits.ts";
import {
  type Address,
  type Connection,
  type ConnectionEvents,
  type Encryption,
  type Listener,
  type Network,
  isFromThisMachine,
} from "../../base/network/network.ts";
import { tlsRequiredText } from "../../protocol/matched-texts.ts";
import { type ClientProtocol, authLineBytes, protocolOf } from "../../protocol/resp/first-bytes.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { CommandIndex } from "./command-index.ts";
import { LargeRequests } from "./large-requests.ts";
import { LineConnection } from "./line-connection.ts";
import { RespConnection } from "./resp-connection.ts";
import { refusedCertificateLogger } from "../refused-certificates.ts";
import type { ServerContext } from "../server-context.ts";

/** The state of an accepted connection. */
interface AcceptedSocket {
  /** Replaced when the client starts TLS. */
  connection: Connection;
  /** Whether the connection uses TLS. */
  encrypted: boolean;
  /** When it was accepted (monotonic ms). */
  readonly acceptedMs: number;
  client: ClientConnection | undefined;
  /** Set if the remote end is another node instead of a client. */
  peer: ConnectionEvents | undefined;
  /** Bytes received before the protocol was detected. */
  first: Buffer;
  /** This connection's share of the context's `heldBytes`. */
  heldBytes: number;
  /** When the first byte of `first` arrived (monotonic ms). */
  firstMs: number;
  /** Only an inline AUTH has arrived so far; the next request determines the protocol. */
  isUndecided: boolean;
}

const sweepEveryMs = 5_000;

/** How long a shutdown waits for the last replies, and then for clients to read them and close. */
const lastAnswersMs = 1_000;

/**
 * The cap on open refused connections, as a share of the connection limit. Further ones are
 * destroyed immediately and may not receive the error.
 */
const refusedMaxRatio = 1 / 12;

export class ClientPort {
  readonly #context: ServerContext;
  readonly #commands: CommandIndex;
  readonly #encryption: Encryption | undefined;
  readonly #sockets = new Set<AcceptedSocket>();
  /** Refused, half-closed connections. Their input is dropped, and the next sweep closes them. */
  readonly #refused = new Set<Connection>();
  /** Connections over the limit that may be peers. The next sweep refuses those still silent. */
  readonly #surplus = new Set<AcceptedSocket>();
  #answered: ClientConnection[] = [];
  #listener: Listener | undefined;
  #sweep: Timer | undefined;
  /** When this process last resumed after a stall (monotonic ms). */
  #resumedMs = -Infinity;
  #nextId = 1;
  readonly #large: LargeRequests;
  readonly #unsubscribeFromTurns: () => void;
  readonly #markAnswered = (client: ClientConnection): void => {
    this.#answered.push(client);
  };

  /** With `encryption`, TLS is accepted from all clients and required for remote ones. */
  constructor(context: ServerContext, commands: CommandIndex, encryption?: Encryption) {
    this.#context = context;
    this.#commands = commands;
    this.#encryption = encryption;
    encryption?.onRefusedCertificate(refusedCertificateLogger(context));
    this.#large = new LargeRequests(
      context.node.memory.bufferBytes(Infinity, 1 / 64) / limits.valueMaxBytes,
    );
    this.#unsubscribeFromTurns = context.node.onTurnEnd(() => this.#flush());
    context.reloadListeners.push((caller) => this.#closeRevoked(caller));
  }

  get connections(): number {
    return this.#sockets.size;
  }

  /** Starts listening and resolves with the bound address. Throws the system's error. */
  async listen(network: Pick<Network, "listen">, address: Address): Promise<Address> {
    this.#listener = await network.listen(address, (connection) => this.accept(connection));
    this.#scheduleSweep(this.#context.clock);
    // The measurement would wake an idle application a hundred times a second.
    if (address.path === undefined) this.#context.eventLoopDelay.start();
    return this.#listener.address;
  }

  /** Stops accepting connections. */
  async close(): Promise<void> {
    this.#sweep?.cancel();
    this.#context.eventLoopDelay.stop();
    this.#context.mounts?.stop();
    await this.#listener?.close();
  }

  /** Flushes replies and closes every connection. The node must be drained. */
  async stop(): Promise<void> {
    this.#context.isStopping = true;
    this.#flush();
    if (this.#context.node.condition === "draining") await this.#closeClients();
    for (const { connection } of this.#sockets) connection.end();
    await delayInTicks(this.#context.clock, lastAnswersMs, () => this.#sockets.size > 0);
    for (const { connection } of [...this.#sockets, ...this.#surplus]) connection.destroy();
    for (const connection of this.#refused) connection.destroy();
    this.#unsubscribeFromTurns();
  }

  /**
   * A drained node still accepts reads. A pending one would withhold the replies after it, and
   * needs the leader. So the clients' connections end before those of the peers.
   */
  async #closeClients(): Promise<void> {
    const clients = [...this.#sockets].flatMap(({ client }) => client ?? []);
    for (const client of clients) client.closeAfterAnswers();
    this.#flush();
    const isPending = (): boolean =>
      clients.some(({ closed, queue }) => !closed && queue.length > 0);
    await delayInTicks(this.#context.clock, lastAnswersMs, isPending);
    this.#flush();
  }

  /** Returns the client's end of a connection within this thread. */
  connect(): Connection & DirectWrites {
    const [client, server] = PairedConnection.pair(this.#context.clock);
    const socket = this.accept(server);
    const maybeWrite: DirectWrites["maybeWrite"] = (asked, requestId, answer) =>
      client.isReceived &&
      socket.client instanceof RespConnection &&
      maybeWriteDirectly(socket.client, asked, requestId, answer);
    return Object.assign(client, { maybeWrite });
  }

  /** Serves a connection, which need not come from the listener. */
  accept(connection: Connection): AcceptedSocket {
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
      return socket;
    }
    // A flood of clients must not lock out peers, so wait for the first bytes to identify it.
    const hasPeers = this.#context.node.identity.membership !== undefined;
    if (hasPeers && this.#surplus.size < limits.membersMaxCount) this.#surplus.add(socket);
    else this.#refuseSurplus(socket);
    return socket;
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
      drained: () => (socket.peer === undefined ? socket.client?.flush() : socket.peer.drained()),
      closed: () => this.#forget(socket),
    });
  }

  /** Sends a RESP error and half-closes the connection. */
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
      this.#refuse(connection, `NOTSUPPORTED ${tlsRequiredText}`);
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
        // A web page can make a browser send HTTP to any port, so never run it as commands.
        connection.destroy();
        return;
      case "peer":
        this.#handToPeers(socket, first);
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

  /** Hands a connection to the peer layer. It does not count as a client and survives `stop`. */
  #handToPeers(socket: AcceptedSocket, first: Buffer): void {
    const { peers } = this.#context.node;
    this.#surplus.delete(socket);
    if (!peers.isJoinable) {
      this.#refuse(socket.connection, "NOTSUPPORTED this node does not accept peers");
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

  /** Passes input to a client, and closes it if incomplete requests use too much memory. */
  #feed(socket: AcceptedSocket, client: ClientConnection, chunk: Uint8Array): void {
    client.data(chunk);
    this.#account(socket, client);
    if (socket.heldBytes > 0 && socket.heldBytes > client.admission.heldMaxBytes) {
      this.#context.logger.warn(
        { session: client.id, heldBytes: client.heldBytes },
        "closed connection: request is too large for an unauthenticated client",
      );
      client.destroy();
      return;
    }
    this.#large.fed(client);
    if (this.#context.heldBytes <= this.#context.heldMaxBytes || !client.hasPartialRequest) return;
    this.#context.logger.warn(
      { session: client.id, heldBytes: this.#context.heldBytes },
      "closed connection: incomplete requests use too much memory",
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
      // After a stall of this process every client looks slow, so restart their timeouts.
      if (nowMs - dueMs > processStallMs) this.#resumedMs = nowMs;
      const before = (maxMs: number): number =>
        nowMs - this.#resumedMs < maxMs ? -Infinity : nowMs - maxMs;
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

  /** Closes connections accepted at or before `oldestMs` that have not authenticated. */
  #closeUnauthenticated(oldestMs: number): void {
    for (const { client, connection, acceptedMs } of this.#sockets) {
      if (acceptedMs > oldestMs || client?.admission.grant !== undefined) continue;
      this.#context.logger.info(
        { remote: connection.remote.host },
        "closed connection: client did not authenticate in time",
      );
      connection.destroy();
    }
  }

  /** Closes connections that have been mid-request or half-closed since `oldestMs` or earlier. */
  #closeSlow(oldestMs: number): void {
    for (const socket of this.#sockets) {
      const { client, connection } = socket;
      // A paused client may have released bytes since they were last counted.
      if (client !== undefined) this.#account(socket, client);
      const firstMs = socket.first.length > 0 ? socket.firstMs : undefined;
      const since = firstMs ?? client?.arrivingSinceMs;
      if (since === undefined || since > oldestMs) continue;
      this.#context.logger.info(
        { remote: connection.remote.host },
        "closed connection: timed out waiting for a complete request or for the client to close",
      );
      connection.destroy();
    }
  }
}
