/**
 * Connections as links see them: texts arrive whole and in order, or not at all. Servers use
 * WebSockets (RFC 6455, `server/websocket`); tests and the simulator bring their own.
 */

/** A peer as the configuration names it. */
export interface PeerAddress {
  readonly host: string;
  readonly port: number;
  readonly tls: boolean;
  /** The document to request from a plain peer. A Truba peer always brings all documents. */
  readonly document: string;
  /** As it was written. */
  readonly text: string;
}

/** A connection's events for its owner. */
export interface MessageLinkEvents {
  message(text: string): void;
  /** A message came that is not text. */
  binary(byteCount: number): void;
  /** Something that was sent has left this process: `bufferedBytes` has fallen. */
  drained(): void;
  /** It is over, both ways; told once, and last. `reason` is for people. */
  closed(reason: string): void;
}

export interface MessageLink {
  /** HOST:PORT of the other side, for people. */
  readonly remote: string;
  /** Bytes that were sent but have not left this process. */
  readonly bufferedBytes: number;
  /** On the wire, framing and compression included. */
  readonly bytesSent: number;
  readonly bytesReceived: number;
  /** Must be called once, in the turn in which the link came. */
  bind(events: MessageLinkEvents): void;
  /** Ignored after `close`, and when the other side is gone. `compress` is a wish. */
  send(text: string, compress: boolean): void;
  /** Stops and restarts `message`, to push back on a peer that sends too fast. */
  pause(): void;
  resume(): void;
  /** Stops messages. `closed` follows the peer's answer, or a timeout. Codes: RFC 6455 §7.4. */
  close(code: number, reason: string): void;
}

/** The result of dialing. */
export interface Dialed {
  readonly link: MessageLink;
  /** The peer's version of the link protocol; `null`: a plain peer. */
  readonly version: number | null;
}

export interface LinkDialer {
  /** A plain peer ignores `query`. Rejects with a readable error, at once on abort. */
  dial(peer: PeerAddress, query: ReadonlyMap<string, string>, signal: AbortSignal): Promise<Dialed>;
}

/** Codes of RFC 6455 §7.4.1 that links close with. */
export const closeCodes = {
  done: 1000,
  goingAway: 1001,
  protocolError: 1002,
  notText: 1003,
  refused: 1008,
} as const;
