/**
 * One connection between two nodes: a line of greeting each way, then frames. It ends by itself
 * when the peer is silent or sends anything malformed, and nothing else ends with it.
 */
import { asBuffer } from "../base/bytes.ts";
import type { Clock, Timer } from "../base/time/clock.ts";
import { TrubaError, errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Address, Connection, ConnectionEvents, Network } from "../base/network/network.ts";
import { type Message, messageTypes } from "../raft/vocabulary.ts";
import { FrameReader, FrameWriter, type SectionListener, sectionKinds } from "./frames.ts";
import {
  type PeerHello,
  PeerRefusal,
  type Welcome,
  helloStart,
  readHello,
  readWelcome,
} from "./messages.ts";

export interface LinkEvents {
  /** A TrubaError that it throws ends the link. */
  readonly section: SectionListener;
  /** `byPeer`: the other side closed it, as a kernel does for a process that died. */
  closed(why: string, byPeer: boolean): void;
}

const noBytes = Buffer.alloc(0);
const lookEveryMs = 500;
const noticeMaxMs = 2;
/** A welcome has the roster. A hello is short, and comes from a stranger. */
const lineMaxBytes = { hello: 8_192, welcome: 1_048_576 } as const;

export class Link implements ConnectionEvents {
  /** The peer's greeting. Rejects when the link ends before. */
  readonly line: Promise<string>;
  readonly #connection: Connection;
  readonly #clock: Clock;
  readonly #writer = new FrameWriter();
  readonly #reader = new FrameReader((kind, partition, body) => this.#take(kind, partition, body));
  readonly #lineMaxBytes: number;
  #greeting: { resolve(line: string): void; reject(error: Error): void } | undefined;
  /** Bytes that came before {@link open}. */
  #early = noBytes;
  #events: LinkEvents | undefined;
  #timer: Timer;
  /** Looks are counted, not time: a process that stood still has looked once. */
  #silentLooks = 0;
  #closed: string | undefined;
  #pings = 0;
  /** Something has gathered that must leave with the next flush. */
  #isDue = false;
  /** Looks for which the peer still counts as one whose clients wait for commits. */
  #eagerLooks = 0;
  #holdsNotices = false;
  readonly #probes = new Map<string, (isAlive: boolean) => void>();

  /** The caller binds the connection to this. */
  constructor(connection: Connection, clock: Clock, expects: keyof typeof lineMaxBytes) {
    this.#connection = connection;
    this.#clock = clock;
    this.#lineMaxBytes = lineMaxBytes[expects];
    this.line = new Promise((resolve, reject) => {
      this.#greeting = { resolve, reject };
    });
    this.#timer = clock.after(lookEveryMs, () => this.#look());
  }

  get isClosed(): boolean {
    return this.#closed !== undefined;
  }

  /** How long nothing has come, in steps of half a second. */
  get silentMs(): number {
    return this.#silentLooks * lookEveryMs;
  }

  /** `isLast`: the connection ends behind it. */
  say(line: string, isLast = false): void {
    this.#connection.writeBytes(Buffer.from(`${line}\r\n`));
    if (isLast) this.#connection.end();
  }

  /** The greetings are over: frames are read from here on. */
  open(events: LinkEvents): void {
    this.#events = events;
    if (this.#closed !== undefined) events.closed(this.#closed, false);
    else this.data(this.#early);
    this.#early = noBytes;
  }

  /** Leaves at once, with all that has gathered. */
  send(kind: number, body: Uint8Array | string = noBytes): void {
    this.#writer.add(kind, 0, typeof body === "string" ? Buffer.from(body) : body);
    this.#write();
  }

  /** Leaves with the next {@link flush}. Lost while the peer reads too slowly: Raft bears that. */
  gather(partition: number, message: Message): void {
    if (this.#connection.bufferedBytes > limits.peerOutputMaxBytes) return;
    this.#writer.addMessage(partition, message);
    if (this.#writer.bytes >= limits.raftMessageMaxBytes) this.#write();
    else if (message.type !== messageTypes.commitNotice || this.#eagerLooks > 0) this.#isDue = true;
    else if (!this.#holdsNotices) this.#holdNotices();
  }

  flush(): void {
    if (this.#isDue) this.#write();
  }

  /** The peer has passed on a write or a read of its clients: commits are told to it at once. */
  noteWaiting(): void {
    this.#eagerLooks = 2;
  }

  /** Resolves with whether the peer's process was alive after this call. */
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
    this.#closed = why;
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
      this.#greet(chunk);
      return;
    }
    this.#silentLooks = 0;
    try {
      this.#reader.push(asBuffer(chunk));
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      this.close(error.message);
    }
  }

  drained(): void {}

  ended(): void {
    this.closed();
  }

  closed(): void {
    this.close("the other side has closed the connection", true);
  }

  #write(): void {
    this.#isDue = false;
    if (this.#writer.bytes > 0) this.#connection.writeBytes(this.#writer.take());
  }

  /** Under load the next append takes the notices along, which saves the peer a turn. */
  #holdNotices(): void {
    this.#holdsNotices = true;
    this.#clock.after(noticeMaxMs, () => {
      this.#holdsNotices = false;
      this.#write();
    });
  }

  #greet(chunk: Uint8Array): void {
    this.#early = Buffer.concat([this.#early, chunk]);
    const end = this.#early.indexOf("\n");
    if (this.#greeting !== undefined && end >= 0) {
      this.#greeting.resolve(this.#early.toString("utf8", 0, end).trimEnd());
      this.#greeting = undefined;
      this.#early = this.#early.subarray(end + 1);
    } else if (this.#early.length > this.#lineMaxBytes)
      this.close(`the greeting has more than ${this.#lineMaxBytes} bytes`);
  }

  #take(kind: number, partition: number, body: Buffer): void {
    if (this.isClosed) return;
    if (kind === sectionKinds.ping) this.send(sectionKinds.pong, body);
    else if (kind === sectionKinds.pong) {
      this.#probes.get(body.toString())?.(true);
      this.#probes.delete(body.toString());
    } else this.#events?.section(kind, partition, body);
  }

  #look(): void {
    this.#timer = this.#clock.after(lookEveryMs, () => this.#look());
    this.#silentLooks++;
    this.#eagerLooks--;
    if (this.silentMs > limits.peerSilenceMaxMs)
      this.close(`nothing came for ${limits.peerSilenceMaxMs} ms`);
    // A pong that nobody has asked for is the sign of life.
    else if (this.#events !== undefined) this.send(sectionKinds.pong);
  }
}

/** Reads the hello of an accepted link. If `admit` rejects, the dialer is told why. */
export function answerHello(link: Link, admit: (hello: PeerHello) => Promise<void>): void {
  link.line
    .then((line) => admit(readHello(line.slice(helloStart.length))))
    .catch((error: unknown) => {
      const code = error instanceof PeerRefusal ? error.code : "HELLO";
      link.say(`NO ${code} ${errorText(error)}`, true);
    });
}

/** Connects and greets. Rejects with {@link PeerRefusal}, or the reason why nobody answered. */
export async function dial(
  { network, clock }: { readonly network: Network; readonly clock: Clock },
  address: Address,
  hello: PeerHello,
): Promise<{ readonly link: Link; readonly welcome: Welcome }> {
  const link = await connect(network, clock, address);
  link.say(`${helloStart}${JSON.stringify(hello)}`);
  try {
    const line = await link.line;
    if (line.startsWith("OK ")) return { link, welcome: readWelcome(line.slice(3)) };
    // The second form is the port's own, also of versions without clusters.
    const [, code, text = ""] = /^(?:NO |-)([A-Z]+) (.*)$/.exec(line) ?? [];
    if (code !== undefined) throw new PeerRefusal(code, text);
    throw new PeerRefusal("HELLO", "it is not the client port of a Truba node");
  } catch (error) {
    link.close("refused");
    throw error;
  }
}

/** The system waits minutes for a machine that is off. */
function connect(network: Network, clock: Clock, address: Address): Promise<Link> {
  return new Promise((resolve, reject) => {
    let isLate = false;
    const timer = clock.after(limits.peerSilenceMaxMs, () => {
      isLate = true;
      reject(new Error(`no connection within ${limits.peerSilenceMaxMs} ms`));
    });
    const connected = (connection: Connection): void => {
      const link = new Link(connection, clock, "welcome");
      connection.bind(link);
      link.line.catch(() => {});
      if (isLate) link.close("too late");
      else resolve(link);
    };
    void network
      .connect(address)
      .then(connected, reject)
      .finally(() => timer.cancel());
  });
}
