/**
 * The transport that links use. Text messages arrive complete and in order, or not at all. Servers
 * use WebSockets (RFC 6455, `server/websocket`); tests and the simulator provide their own
 * transports.
 */

/** The address of a configured peer. */
export interface PeerAddress {
  readonly host: string;
  readonly port: number;
  readonly tls: boolean;
  /** The document to request from a plain peer. A Truba peer always exchanges all documents. */
  readonly document: string;
  /** The address as written in the configuration. */
  readonly text: string;
}

/** The events that a connection reports to its owner. */
export interface MessageLinkEvents {
  message(text: string): void;
  /** Called when a binary message arrives. */
  binary(byteCount: number): void;
  /** Called when `bufferedBytes` has decreased. */
  drained(): void;
  /** The last event, called once when both directions are closed. `reason` is human-readable. */
  closed(reason: string): void;
}

export interface MessageLink {
  /** The peer's HOST:PORT, for display. */
  readonly remote: string;
  /** The number of bytes passed to `send` that are still buffered in this process. */
  readonly bufferedBytes: number;
  /** Bytes on the wire, including framing and after compression. */
  readonly bytesSent: number;
  readonly bytesReceived: number;
  /** Must be called once, in the same event loop turn in which the link was created. */
  bind(events: MessageLinkEvents): void;
  /** Ignored after `close` or after the peer has disconnected. `compress` is only a hint. */
  send(text: string, compress: boolean): void;
  /**
   * Pauses `message` events until `resume`, to apply backpressure to a peer that sends too fast.
   */
  pause(): void;
  resume(): void;
  /** Stops messages. `closed` follows the peer's response or a timeout. Codes: RFC 6455 §7.4. */
  close(code: number, reason: string): void;
}

/** The result of dialing. */
export interface Dialed {
  readonly link: MessageLink;
  /** The peer's link protocol version, or `null` for a plain peer. */
  readonly version: number | null;
}

export interface LinkDialer {
  /**
   * A plain peer ignores `query`. Rejects with a readable error, immediately if `signal` aborts.
   */
  dial(peer: PeerAddress, query: ReadonlyMap<string, string>, signal: AbortSignal): Promise<Dialed>;
}

/** The close codes that links use, from RFC 6455 §7.4.1. */
export const closeCodes = {
  done: 1000,
  goingAway: 1001,
  protocolError: 1002,
  notText: 1003,
  refused: 1008,
} as const;
