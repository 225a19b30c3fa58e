/** Byte streams between processes. `NodeNetwork` uses TCP; the simulator's network adds faults. */
export interface Network {
  /** Whether its connections use TLS. */
  readonly isEncrypted?: boolean;
  /** `port` 0 picks a free port. Throws the system's error (EADDRINUSE, EACCES, …). */
  listen(address: Address, accept: (connection: Connection) => void): Promise<Listener>;
  /** Aborting `signal` cancels an attempt that has not connected yet, and rejects the promise. */
  connect(address: Address, signal?: AbortSignal): Promise<Connection>;
}

/** What a client needs of a network. */
export interface Dialer extends Pick<Network, "connect"> {
  /** Names the process that has to answer. The text follows "no response within N ms". */
  explainSilence?(): string;
}

export interface Address {
  readonly host: string;
  readonly port: number;
  /** Set for the socket of a shared data directory, whose host and port mean nothing. */
  readonly path?: string;
}

export interface Listener {
  readonly address: Address;
  /** Stops accepting connections. Existing connections stay open. */
  close(): Promise<void>;
}

/** A connection's callbacks. Bind them as soon as the connection is accepted or established. */
export interface ConnectionEvents {
  /** Bytes arrived. The chunk belongs to the receiver, unless {@link borrowsData} is set. */
  data(chunk: Uint8Array): void;
  /** The receiver keeps no part of a chunk after `data` returns, so its memory may be reused. */
  readonly borrowsData?: boolean;
  /** The write buffers have emptied after exceeding their high-water mark. */
  drained(): void;
  /**
   * The peer has half-closed and may still read, as `printf … | nc -N` does. Called at most once,
   * after the last `data`. The owner must still call `end` or `destroy`.
   */
  ended(): void;
  /** The connection is closed in both directions. Called once, even after an error. */
  closed(): void;
}

/** Upgrades accepted connections, so one port serves plain and TLS. Implemented by `NodeTls`. */
export interface Encryption {
  /**
   * Takes over a connection whose peer has begun a handshake; `first` holds all bytes received so
   * far. `plain` emits no more events and must not be used. Bind the result in the same event loop
   * turn; it delivers data after the handshake. A failed or slow handshake is reported only as
   * `closed`.
   */
  accept(plain: Connection, first: Uint8Array): Connection;
  /** Calls the listener with OpenSSL's code whenever a client's certificate is missing or invalid. */
  onRefusedCertificate(listener: (reason: string) => void): void;
}

export interface Connection {
  readonly remote: Address;
  /** The local address of the connection. A machine may have several. */
  readonly localHost?: string | undefined;
  /** Bytes that were written but not yet handed to the operating system. */
  readonly bufferedBytes: number;
  /** Must be called exactly once, in the event loop turn that produced the connection. */
  bind(events: ConnectionEvents): void;
  /** Sends latin1 text, which is cheapest for short replies. Ignored after `end` and `destroy`. */
  writeText(text: string): void;
  /**
   * Sends bytes, which must not change until {@link bufferedBytes} is 0. Ignored after `end` and
   * `destroy`.
   */
  writeBytes(bytes: Uint8Array): void;
  /** Buffers writes until `uncork`, so that they are sent in one system call. */
  cork(): void;
  uncork(): void;
  /** Suspends `data` events until `resume`, to apply backpressure to a fast peer. */
  pause(): void;
  resume(): void;
  /** Flushes, then closes the sending side. `closed` follows when the peer has ended too. */
  end(): void;
  /** Closes immediately and discards unsent bytes. */
  destroy(): void;
}

/** Whether `host` is a loopback address. It must be an IP address, not a host name. */
export function isFromThisMachine(host: string): boolean {
  return host === "::1" || /^(::ffff:)?127\.\d+\.\d+\.\d+$/i.test(host);
}

/** The CA certificates that a client trusts, and its own certificate, in PEM. */
export interface TlsTrust {
  /** CA certificates that verify the server. Default: those bundled with Node.js. */
  readonly authorities?: string | undefined;
  /** The client certificate and its key, for a server that requires one. */
  readonly certificate?: string | undefined;
  readonly key?: string | undefined;
  /** The name to expect in the server's certificate, if it differs from the host in the address. */
  readonly serverName?: string | undefined;
}
