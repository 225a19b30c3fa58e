/**
 * One connection between two nodes: a greeting line in each direction, then frames. The link closes
 * itself if the peer is silent or sends malformed data. That never affects other links or the node.
 */
import { asBuffer } from "../../base/bytes.ts";
import type { Clock, Timer } from "../../base/time/clock.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Address, Connection, ConnectionEvents, Network } from "../../base/network/network.ts";
import { type Message, messageTypes } from "../../raft/vocabulary.ts";
import { FrameReader, FrameWriter, type SectionListener, sectionKinds } from "./frames.ts";
import { RepeatReader, RepeatWriter } from "./heartbeat-repeats.ts";
import { withRemedy } from "./hello-check.ts";
import {
  type PeerHello,
  PeerRefusal,
  type Welcome,
  helloStart,
  readHello,
  readWelcome,
} from "./messages.ts";

export interface LinkEvents {
  /** If the listener throws a TrubaError, the link closes. */
  readonly section: SectionListener;
  /** `byPeer`: the other side closed the connection, as the kernel does when a process dies. */
  closed(why: string, byPeer: boolean): void;
}

const noBytes = Buffer.alloc(0);
const closedByPeerText = "the peer closed the connection";
const tickEveryMs = 500;
const noticeMaxMs = 2;
/** A relay stops reading from one side while this much waits for the other. */
const relayBufferMaxBytes = 2_097_152;
/** A welcome contains the roster. A hello comes from an unauthenticated peer, so it is limited. */
const lineMaxBytes = { hello: 8_192, welcome: 1_048_576 } as const;

export class Link implements ConnectionEvents {
  /** The peer's greeting. Rejects if the link closes first. */
  readonly line: Promise<string>;
  /** Whether the link leads through a relay (relay.ts), and a direct one has become possible. */
  isDetour: () => boolean = () => false;
  readonly #connection: Connection;
  readonly #clock: Clock;
  readonly #writer = new FrameWriter();
  readonly #reader = new FrameReader((kind, partition, body) =>
    this.#receive(kind, partition, body),
  );
  readonly #ownRepeats = new RepeatWriter();
  readonly #peerRepeats = new RepeatReader();
  readonly #lineMaxBytes: number;
  #greeting: { resolve(line: string): void; reject(error: Error): void } | undefined;
  /** Bytes that arrived before {@link open}. */
  #early = noBytes;
  #events: LinkEvents | undefined;
  /** Receives this link's bytes unparsed, if this node is a relay. */
  #onward: Link | undefined;
  #timer: Timer;
  /** Counts ticks, not elapsed time, so a pause of this process is not taken for a silent peer. */
  #silentTicks = 0;
  /** Whether a frame was sent since the last tick. */
  #hasWritten = false;
  #closeReason: string | undefined;
  #pings = 0;
  /** Whether queued messages must be sent by the next flush. */
  #needsFlush = false;
  /** For how many more ticks commit notices are sent without delay; see {@link noteWaiting}. */
  #eagerTicks = 0;
  #holdsNotices = false;
  readonly #probes = new Map<string, (isAlive: boolean) => void>();

  /** The caller must bind the connection to this link. */
  constructor(connection: Connection, clock: Clock, expects: keyof typeof lineMaxBytes) {
    this.#connection = connection;
    this.#clock = clock;
    this.#lineMaxBytes = lineMaxBytes[expects];
    this.line = new Promise((resolve, reject) => {
      this.#greeting = { resolve, reject };
    });
    this.#timer = clock.after(tickEveryMs, () => this.#tick());
  }

  get isClosed(): boolean {
    return this.#closeReason !== undefined;
  }

  /** How long the peer has been silent, in steps of half a second. */
  get silentMs(): number {
    return this.#silentTicks * tickEveryMs;
  }

  /** Sends a greeting line. With `isLast`, the connection is closed after it. */
  sendLine(line: string, isLast = false): void {
    this.#connection.writeBytes(Buffer.from(`${line}\r\n`));
    if (isLast) this.#connection.end();
  }

  /** Ends the greeting phase and starts reading frames. */
  open(events: LinkEvents): void {
    this.#events = events;
    if (this.#closeReason !== undefined) events.closed(this.#closeReason, false);
    else this.data(this.#early);
    this.#early = noBytes;
  }

  /** Like {@link open}, but copies all bytes to another link, and closes it with this one. */
  pipeTo(onward: Link): void {
    this.#onward = onward;
    this.open({ section: () => {}, closed: (why) => onward.close(why) });
  }

  /** Sends a section immediately, together with all queued messages. */
  send(kind: number, body: Uint8Array | string = noBytes): void {
    this.#writer.add(kind, 0, typeof body === "string" ? Buffer.from(body) : body);
    this.#write();
  }

  /** Queues a Raft message for {@link flush}. Drops it if the peer is too slow; Raft resends it. */
  enqueue(partition: number, message: Message): void {
    if (this.#connection.bufferedBytes > limits.peerOutputMaxBytes) return;
    if (!this.#ownRepeats.maybeAdd(partition, message)) this.#writer.addMessage(partition, message);
    if (this.#writer.bytes >= limits.raftMessageMaxBytes) this.#write();
    else if (message.type !== messageTypes.commitNotice || this.#eagerTicks > 0)
      this.#needsFlush = true;
    else if (!this.#holdsNotices) this.#holdNotices();
  }

  flush(): void {
    if (this.#needsFlush) this.#write();
  }

  /** The peer's clients are waiting for a write or read, so notify it of commits without delay. */
  noteWaiting(): void {
    this.#eagerTicks = 2;
  }

  /** Pings the peer. Resolves with true on its reply, or with false if the link closes first. */
  probe(): Promise<boolean> {
    if (this.isClosed) return Promise.resolve(false);
    const number = String(++this.#pings);
    this.send(sectionKinds.ping, number);
    return new Promise((resolve) => {
      this.#probes.set(number, resolve);
    });
  }

  close(why: string, byPeer = false): void {
    if (this.isClosed) return;
    this.#closeReason = why;
    this.#timer.cancel();
    this.#connection.destroy();
    this.#greeting?.reject(new Error(why));
    for (const answer of this.#probes.values()) answer(false);
    this.#events?.closed(why, byPeer);
  }

  // ConnectionEvents

  data(chunk: Uint8Array): void {
    if (this.isClosed) return;
    if (this.#events === undefined) {
      this.#readGreeting(chunk);
      return;
    }
    this.#silentTicks = 0;
    if (this.#onward !== undefined) {
      this.#copyTo(this.#onward.#connection, chunk);
      return;
    }
    try {
      this.#reader.push(asBuffer(chunk));
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      this.close(error.message);
    }
  }

  drained(): void {
    if (this.#onward !== undefined) this.#onward.#connection.resume();
  }

  ended(): void {
    this.closed();
  }

  closed(): void {
    this.close(closedByPeerText, true);
  }

  #copyTo(onward: Connection, chunk: Uint8Array): void {
    if (chunk.length > 0) onward.writeBytes(chunk);
    if (onward.bufferedBytes > relayBufferMaxBytes) this.#connection.pause();
  }

  #write(): void {
    this.#needsFlush = false;
    if (!this.#ownRepeats.isEmpty)
      this.#writer.add(sectionKinds.repeats, 0, this.#ownRepeats.take());
    if (this.#writer.bytes === 0) return;
    this.#hasWritten = true;
    this.#connection.writeBytes(this.#writer.take());
  }

  /** Delays commit notices briefly. Under load the next append carries them, saving a wake-up. */
  #holdNotices(): void {
    this.#holdsNotices = true;
    this.#clock.after(noticeMaxMs, () => {
      this.#holdsNotices = false;
      this.#write();
    });
  }

  #readGreeting(chunk: Uint8Array): void {
    this.#early = Buffer.concat([this.#early, chunk]);
    const end = this.#early.indexOf("\n");
    if (this.#greeting !== undefined && end >= 0) {
      this.#greeting.resolve(this.#early.toString("utf8", 0, end).trimEnd());
      this.#greeting = undefined;
      this.#early = this.#early.subarray(end + 1);
    } else if (this.#early.length > this.#lineMaxBytes)
      this.close(`the peer's greeting exceeds ${this.#lineMaxBytes} bytes`);
  }

  #receive(kind: number, partition: number, body: Buffer): void {
    if (this.isClosed) return;
    if (kind === sectionKinds.raft) this.#peerRepeats.note(partition, body);
    if (kind === sectionKinds.repeats)
      this.#peerRepeats.expand(body, (id, message) =>
        this.#receive(sectionKinds.raft, id, message),
      );
    else if (kind === sectionKinds.ping) this.send(sectionKinds.pong, body);
    else if (kind === sectionKinds.pong) {
      this.#probes.get(body.toString())?.(true);
      this.#probes.delete(body.toString());
    } else this.#events?.section(kind, partition, body);
  }

  #tick(): void {
    this.#timer = this.#clock.after(tickEveryMs, () => this.#tick());
    this.#silentTicks++;
    this.#eagerTicks--;
    if (this.silentMs > limits.peerSilenceMaxMs)
      this.close(`the peer sent nothing for ${limits.peerSilenceMaxMs} ms`);
    // On a link without other traffic, an unsolicited pong serves as the heartbeat.
    else if (this.#events !== undefined && this.#onward === undefined && !this.#hasWritten)
      this.send(sectionKinds.pong);
    this.#hasWritten = false;
  }
}

/** Reads the hello on an accepted link. If `admit` rejects, the reason is sent to the dialer. */
export function answerHello(link: Link, admit: (hello: PeerHello) => Promise<void>): void {
  link.line
    .then((line) => admit(readHello(line.slice(helloStart.length))))
    .catch((error: unknown) => {
      const code = error instanceof PeerRefusal ? error.code : "HELLO";
      link.sendLine(`NO ${code} ${errorText(error)}`, true);
    });
}

/** Connects and sends the hello. Rejects with {@link PeerRefusal} or a connection error. */
export async function dial(
  { network, clock }: { readonly network: Network; readonly clock: Clock },
  address: Address,
  hello: PeerHello,
): Promise<{ readonly link: Link; readonly welcome: Welcome }> {
  const link = await connect(network, clock, address);
  link.sendLine(`${helloStart}${JSON.stringify(hello)}`);
  try {
    const line = await link.line;
    if (line.startsWith("OK ")) return { link, welcome: readWelcome(line.slice(3)) };
    // `-CODE` is a RESP error from the client port itself, or from a version without clustering.
    const [, code, text = ""] = /^(?:NO |-)([A-Z]+) (.*)$/.exec(line) ?? [];
    if (code !== undefined) throw new PeerRefusal(code, withRemedy(text));
    throw new PeerRefusal("HELLO", "the address is not the client port of a Truba node");
  } catch (error) {
    link.close("refused");
    if (network.isEncrypted !== true || errorText(error) !== closedByPeerText) throw error;
    // In TLS 1.3, a server refuses a client's certificate only after the client's handshake.
    const text = `${closedByPeerText}; check that this node's tls-cert is valid for clients too, and comes from an authority in that node's tls-client-ca`;
    throw new Error(text, { cause: error });
  }
}

/** Connects with a timeout, because the OS would wait minutes for a machine that is off. */
function connect(network: Network, clock: Clock, address: Address): Promise<Link> {
  return new Promise((resolve, reject) => {
    let isLate = false;
    const timer = clock.after(limits.peerSilenceMaxMs, () => {
      isLate = true;
      reject(new Error(`the connection attempt timed out after ${limits.peerSilenceMaxMs} ms`));
    });
    const connected = (connection: Connection): void => {
      const link = new Link(connection, clock, "welcome");
      connection.bind(link);
      link.line.catch(() => {});
      if (isLate) link.close("connected after the timeout");
      else resolve(link);
    };
    void network
      .connect(address)
      .then(connected, reject)
      .finally(() => timer.cancel());
  });
}
