/** Byte streams between processes. `NodeNetwork` is TCP; the simulator delays, cuts and loses. */
export interface Network {
  /** `port` 0 picks a free port. Throws the system's error (EADDRINUSE, EACCES, …). */
  listen(address: Address, accept: (connection: Connection) => void): Promise<Listener>;
  /** `signal` may give up an attempt that has not connected yet, which then rejects. */
  connect(address: Address, signal?: AbortSignal): Promise<Connection>;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Listener {
  readonly address: Address;
  /** Accepts no more; open connections live on. */
  close(): Promise<void>;
}

/** A connection's callbacks. Bind them as soon as it is accepted or made. */
export interface ConnectionEvents {
  /** Bytes arrived. The chunk belongs to the receiver, unless it {@link borrowsData}. */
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
  /** The connection is over, both ways; told once, also after an error. */
  closed(): void;
}

/** Upgrades accepted connections, so one port serves plain and TLS. Implemented by `NodeTls`. */
export interface Encryption {
  /**
   * Takes over a connection whose peer has begun a handshake; `first` is all its bytes so far.
   * `plain` emits no more events and must not be used. Bind the result in the same turn; it
   * delivers data after the handshake. A failed or slow handshake shows only as `closed`.
   */
  accept(plain: Connection, first: Uint8Array): Connection;
}

export interface Connection {
  readonly remote: Address;
  /** The address of this end, where the network has several for one machine. */
  readonly localHost?: string | undefined;
  /** Bytes written by the owner and not yet taken by the operating system. */
  readonly bufferedBytes: number;
  /** Must be called once, in the turn in which the connection came. */
  bind(events: ConnectionEvents): void;
  /** Sends latin1 text, the cheapest way for short answers. Ignored after `end` and `destroy`. */
  writeText(text: string): void;
  /** Sends bytes. They belong to the connection from now on. Ignored after `end` and `destroy`. */
  writeBytes(bytes: Uint8Array): void;
  /** Buffers writes until `uncork`, so that they leave in one system call. */
  cork(): void;
  uncork(): void;
  /** Stops and restarts `data`, to push back on a peer that sends too fast. */
  pause(): void;
  resume(): void;
  /** Flushes, then closes the sending side. `closed` follows when the peer has ended too. */
  end(): void;
  /** Closes now; unsent bytes are lost. */
  destroy(): void;
}

/** Whether the peer is a program on this machine. `host` is that of a connection, not a name. */
export function isFromThisMachine(host: string): boolean {
  return host === "::1" || /^(::ffff:)?127\.\d+\.\d+\.\d+$/i.test(host);
}
