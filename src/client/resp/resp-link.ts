/**
 * One connection to a node, with replies in request order. It does the handshake, tracks the node's
 * time and detects silence. Its owner handles a lost connection.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import { afterSilence, type Clock, type Timer } from "../../base/time/clock.ts";
import { errorText, systemErrorCode, TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Address, Connection, Dialer } from "../../base/network/network.ts";
import type { DirectAnswer, DirectWrites } from "../../protocol/direct-writes.ts";
import type { AnyRequest } from "../../protocol/verbs/requests.ts";
import type { Heartbeat } from "../../protocol/heartbeat.ts";
import { RespError, RespPush, type RespReply } from "../../protocol/resp/resp-reply.ts";
import { RespReplyDecoder } from "../../protocol/resp/resp-reply-decoder.ts";
import { addressText } from "../../base/network/addresses.ts";
import type { LogTime } from "../../base/time/log-time.ts";
import { version } from "../../base/version.ts";
import { YoungSet } from "../../base/young-map.ts";
import { RequestBuffer } from "./request-buffer.ts";
import { badAnswer, responseIn, textIn } from "./resp-responses.ts";

/** Waits for the reply of one request. */
export interface ReplySink {
  /** Deadline, by the monotonic clock. Absent: none. */
  readonly endMs?: number;
  /** Called when the reply is overdue. If it arrives later, `reply` is still called. */
  refuse?(error: TrubaError): void;
  reply(value: RespReply): void;
  /** Called when the connection is lost before the reply arrives. */
  lost?(): void;
}

/** A write that a node in this thread can take as it is. */
export interface DirectSink extends ReplySink {
  respond(response: object): void;
}

export interface LinkOwner {
  /** Receives an unsolicited push from the node. */
  push?(items: readonly RespReply[]): void;
  /** A request was answered with an error of this code. */
  refused?(code: string): void;
  /** Called after a batch of replies has been passed to their sinks. */
  answered?(link: RespLink): void;
  /** Called when {@link RespLink.heartbeat} is updated. */
  beat?(): void;
  /** Called once, before the sinks of requests in flight; not after {@link RespLink.close}. */
  lost?(reason: string): void;
}

/** How long a link waits for its node. */
export interface LinkTimeouts {
  /** The timeout for connecting and the handshake. */
  readonly connectMs: number;
  /** The heartbeat interval; `Infinity`: only the initial heartbeat. */
  readonly beatMs: number;
  /** The link is lost after this many heartbeats without a byte from the node. */
  readonly silentBeats: number;
}

export interface LinkOptions {
  readonly patience: LinkTimeouts;
  readonly network: Dialer;
  readonly clock: Clock;
  /** Receives the node's time stamps. */
  readonly time: LogTime;
  readonly address: Address;
  readonly token?: string | undefined;
  readonly name?: string | undefined;
  readonly processLabel?: string | undefined;
  readonly owner: LinkOwner;
  /** Aborts connecting and the handshake. */
  readonly signal?: AbortSignal | undefined;
}

export const closedInHandshake = "the connection was closed during the handshake";

export class RespLink {
  readonly address: Address;
  /** HOST:PORT as dialed, and with the host resolved to an IP address. */
  readonly spellings: readonly string[];
  /** The version of Truba that the node has reported in its response to HELLO. */
  nodeVersion: string | undefined;
  /** The node's last heartbeat, or the error that it returned instead. */
  heartbeat: Heartbeat | undefined;
  heartbeatError: TrubaError | undefined;
  /** Write the next request here, then call {@link RespLink.expect}. */
  readonly out = new RequestBuffer();
  readonly owner: LinkOwner;
  /** Requests so far, answered or not. */
  askedCount = 0;
  readonly #network: Dialer;
  readonly #clock: Clock;
  readonly #connection: Connection & Partial<DirectWrites>;
  readonly #decoder = new RespReplyDecoder({ namesKeys: true });
  /** Sinks in the order of their requests; those before `#answered` have had their reply. */
  #sinks: ReplySink[] = [];
  #answered = 0;
  /** The unanswered requests of {@link maybePass}. Their replies do not pass through the connection. */
  readonly #passed = new YoungSet<ReplySink>();
  #sendingSoon = false;
  #open = true;
  /** True after {@link close}, while calls still get their replies. */
  #isDraining = false;
  #lossReason = "the connection was closed";
  /** The node has accepted SUBSCRIPTION.RECLAIMS. */
  #reclaims = false;
  /** The node has announced its shutdown and has executed none of the unanswered requests. */
  #isClosing = false;
  /** The number of heartbeats requested since the last byte arrived. */
  #silentBeats = 0;
  #watch: Timer | undefined;
  #onClosed: (() => void) | undefined;
  /** Set if the peer is not a Truba node: the protocol error. */
  #foreign: string | undefined;
  readonly #time: LogTime;
  /** Callers waiting for the node's time. */
  #timeWaiters: (() => void)[] = [];

  private constructor(options: LinkOptions, connection: Connection) {
    this.address = options.address;
    this.spellings = [options.address, connection.remote].map(addressText);
    this.#network = options.network;
    this.#clock = options.clock;
    this.#time = options.time;
    this.owner = options.owner;
    this.#connection = connection;
    connection.bind({
      data: (chunk) => this.#onData(chunk),
      drained() {},
      ended: () => this.lose("the node closed the connection"),
      closed: () => {
        this.#onClosed?.();
        this.lose("the connection was closed");
      },
    });
  }

  /**
   * Connects with HELLO. Rejects with TrubaError: NOCONNECTION, or the node's code (NOAUTH,
   * WRONGPASS, MAXCONNECTIONS, …).
   */
  static async open(options: LinkOptions): Promise<RespLink> {
    const { clock, address, patience, signal } = options;
    // A socket that is still connecting would keep the process alive for minutes.
    const attempt = new AbortController();
    let timer: Timer | undefined;
    let link: RespLink | undefined;
    let giveUp: (() => void) | undefined;
    const tooLate = new Promise<never>((_, reject) => {
      giveUp = () => {
        link?.destroy();
        reject(noConnection(address, "the client is closed"));
      };
      onAbort(signal, giveUp);
      timer = afterSilence(clock, patience.connectMs, () => {
        void link?.close();
        reject(noConnection(address, noResponse(options.network, patience.connectMs)));
      });
    });
    const connected = options.network.connect(address, attempt.signal).then(
      (connection) => {
        link = new RespLink(options, connection);
        return link.#handshake(options).then(() => link as RespLink);
      },
      (error: unknown) => {
        // A retry does not fix a TLS or certificate error.
        const isTrust = /CERT|^ERR_(?:SSL|TLS)_/.test(systemErrorCode(error) ?? "");
        throw noConnection(address, errorText(error), !isTrust, error);
      },
    );
    try {
      return await Promise.race([connected, tooLate]);
    } catch (error) {
      attempt.abort();
      void link?.close();
      // Close a connection that is established late, and ignore its handshake error.
      connected.then(
        (late) => late.close(),
        () => {},
      );
      throw error;
    } finally {
      timer?.cancel();
      if (giveUp !== undefined) offAbort(signal, giveUp);
    }
  }

  get isOpen(): boolean {
    return this.#open;
  }

  get inFlight(): number {
    return this.#sinks.length - this.#answered + this.#passed.size;
  }

  /** Bytes of requests that have not left this process. */
  get unsentBytes(): number {
    return this.out.bytes + this.#connection.bufferedBytes;
  }

  /** Resolves when the node has reported its time, or the connection is lost. */
  askTime(): Promise<void> {
    return new Promise((resolve) => {
      this.#timeWaiters.push(resolve);
      if (this.#timeWaiters.length === 1) this.#askTime();
    });
  }

  /** Awaits the reply to the request just written. Small requests of one turn are sent together. */
  expect(sink: ReplySink): void {
    this.#sinks.push(sink);
    this.askedCount++;
    // The node can work on the start of a burst while this process encodes the rest.
    if (this.out.bytes >= limits.clientFlushBytes) return this.flush();
    if (this.#sendingSoon) return;
    this.#sendingSoon = true;
    this.#clock.soon(() => this.flush());
  }

  /** Passes a write to a node in this thread. False if it must be sent, to keep its order or to wait. */
  maybePass(asked: AnyRequest, requestId: string | undefined, sink: DirectSink): boolean {
    const connection = this.#connection;
    if (connection.maybeWrite === undefined || !this.#open || this.out.bytes > 0) return false;
    const answered: DirectAnswer = (answer) => {
      if (!this.#passed.delete(sink)) return;
      if (answer instanceof RespError) this.#reply(sink, answer);
      else sink.respond(answer);
    };
    if (!connection.maybeWrite(asked, requestId, answered)) return false;
    this.#passed.add(sink);
    this.askedCount++;
    return true;
  }

  /** Sends a command. Resolves with its reply, or `undefined` if the link is lost first. */
  ask(words: readonly (string | Uint8Array)[]): Promise<RespReply | undefined> {
    if (!this.#open) return Promise.resolve(undefined);
    this.write(words);
    return new Promise((resolve) =>
      this.expect({ reply: resolve, lost: () => resolve(undefined) }),
    );
  }

  /**
   * Like {@link ask}, but rejects with NOCONNECTION if the link is lost. The link is given up if
   * the reply takes longer than `maxMs`.
   */
  async command(words: readonly string[], maxMs: number): Promise<RespReply> {
    const giveUp = (): void => this.lose(noResponse(this.#network, maxMs));
    const timer = afterSilence(this.#clock, maxMs, giveUp);
    const reply = await this.ask(words);
    timer.cancel();
    if (reply === undefined) throw noConnection(this.address, this.#lossReason);
    return reply;
  }

  /** Buffers a command. Call {@link RespLink.expect} next. */
  write(words: readonly (string | Uint8Array)[]): void {
    this.out.begin(words.length);
    for (const word of words) {
      if (typeof word === "string") this.out.text(word);
      else this.out.raw(word);
    }
  }

  /** Asks for notices about held work, and for its reservation. Call it before taking work. */
  announceWorker(reclaims = true): void {
    void this.ask(["SUBSCRIPTION.NOTICES"]);
    if (!reclaims) return;
    this.write(["SUBSCRIPTION.RECLAIMS"]);
    this.expect({ reply: (value) => (this.#reclaims = !(value instanceof RespError)) });
  }

  /** Like {@link lose}, for a node that may be running, and would take the client for dead. */
  leave(reason: string): void {
    if (!this.#open || !this.#reclaims) return this.lose(reason);
    this.write(["SUBSCRIPTION.LEAVE"]);
    this.flush();
    this.#open = false;
    this.owner.lost?.(reason);
    this.#end();
    void this.#endGracefully();
  }

  /** Destroys the connection, and notifies the owner and then the sinks. */
  lose(reason: string): void {
    if (!this.#open) return;
    this.#open = false;
    this.#lossReason = reason;
    this.owner.lost?.(reason);
    this.destroy();
  }

  /** Destroys the connection, and notifies only the sinks. */
  destroy(): void {
    this.#end();
    this.#connection.destroy();
  }

  /** Fails the requests whose deadline has passed. */
  refuseOverdue(nowMs: number, error: () => TrubaError): void {
    for (const sink of this.#unanswered())
      if (sink.endMs !== undefined && sink.endMs <= nowMs) sink.refuse?.(error());
  }

  /** Flushes and ends the connection. Waits up to a second, in which calls get their replies. */
  close(): Promise<void> {
    if (!this.#open) return Promise.resolve();
    this.flush();
    this.#open = false;
    this.#isDraining = true;
    this.#watch?.cancel();
    // The link's own requests end now, because their replies would start further work.
    for (const [at, sink] of this.#sinks.entries()) {
      if (at < this.#answered || sink.refuse !== undefined || sink.lost === undefined) continue;
      this.#sinks[at] = { reply() {} };
      sink.lost();
    }
    return this.#endGracefully();
  }

  #endGracefully(): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#clock.after(limits.clientCloseWaitMs, () => {
        this.destroy();
        resolve();
      });
      this.#onClosed = () => {
        timer.cancel();
        this.#end();
        resolve();
      };
      this.#connection.end();
    });
  }

  #handshake({ token, name, processLabel, patience }: LinkOptions): Promise<void> {
    const asked = this.#time.moment();
    const words = ["HELLO", "3"];
    if (token !== undefined) words.push("AUTH", "default", token);
    if (name !== undefined) words.push("SETNAME", name);
    return new Promise((resolve, reject) => {
      this.write(words);
      this.expect({
        reply: (value) => {
          try {
            const greeting = responseIn(value);
            const time: unknown = Reflect.get(greeting, "time_ms");
            if (typeof time !== "number") throw badAnswer("time_ms", time);
            this.#time.stamped(time, asked);
            const nodeVersion: unknown = Reflect.get(greeting, "truba_version");
            if (typeof nodeVersion === "string") this.nodeVersion = nodeVersion;
            if (patience.beatMs !== Infinity) this.#scheduleHeartbeat(patience);
            resolve(this.askTime());
          } catch (error) {
            reject(error);
          }
        },
        lost: () => {
          const why = this.#foreign ?? closedInHandshake;
          reject(noConnection(this.address, why, this.#foreign === undefined));
        },
      });
      // When the node gets the process, it must already know which library that process runs.
      this.#setInfo("LIB-NAME", "truba");
      this.#setInfo("LIB-VER", version);
      if (processLabel !== undefined) this.#setInfo("PROCESS", processLabel);
    });
  }

  #setInfo(name: string, value: string): void {
    this.write(["CLIENT", "SETINFO", name, value]);
    this.expect({ reply() {} });
  }

  /** Sends the buffered requests now, instead of at the end of the turn. */
  flush(): void {
    this.#sendingSoon = false;
    if (!this.#open || this.out.bytes === 0) return;
    this.#connection.writeBytes(this.out.take());
    if (this.#connection.bufferedBytes === 0) this.out.reuse();
  }

  #onData(chunk: Uint8Array): void {
    this.#silentBeats = 0;
    const decoder = this.#decoder;
    decoder.push(chunk);
    while (this.#open || this.#isDraining) {
      const event = decoder.next();
      if (event === "none") break;
      if (event === "error") {
        this.#foreign = `the server's reply is not valid RESP: ${decoder.errorText}`;
        this.lose(this.#foreign);
        return;
      }
      const { value } = decoder;
      if (!(value instanceof RespPush)) this.#answer(value);
      else if (textIn(value.items[0]) === "truba.closing") this.#isClosing = true;
      else if (this.#open) this.owner.push?.(value.items);
    }
    // Drop the sinks that this chunk has answered.
    if (this.#answered === this.#sinks.length) this.#sinks = [];
    else this.#sinks.splice(0, this.#answered);
    this.#answered = 0;
    if (!this.#isDraining) this.owner.answered?.(this);
  }

  #answer(value: RespReply): void {
    const sink = this.#sinks[this.#answered];
    if (sink === undefined) {
      // No request is pending, so the node is explaining why it closes the connection.
      const why =
        value instanceof RespError ? `${value.code} ${value.text}` : "an unexpected reply";
      this.lose(`the node sent ${why}`);
      return;
    }
    this.#answered++;
    this.#reply(sink, value);
  }

  #unanswered(): ReplySink[] {
    return [...this.#passed, ...this.#sinks.slice(this.#answered)];
  }

  #reply(sink: ReplySink, value: RespReply): void {
    sink.reply(value);
    if (value instanceof RespError && !this.#isDraining) this.owner.refused?.(value.code);
  }

  /** Requests heartbeats periodically, and detects a silent node. */
  #scheduleHeartbeat(patience: LinkTimeouts): void {
    this.#watch = afterSilence(this.#clock, patience.beatMs, () => {
      if (!this.#open) return;
      if (this.#silentBeats++ >= patience.silentBeats) {
        this.leave(`the node was silent for ${patience.silentBeats * patience.beatMs} ms`);
        return;
      }
      this.#askTime();
      this.#scheduleHeartbeat(patience);
    });
  }

  #askTime(again = false): void {
    const asked = this.#time.moment();
    this.write(["HEARTBEAT"]);
    this.expect({
      reply: (value) => {
        const heartbeat = this.#takeHeartbeat(value);
        // A response that sat in a buffer while this process was stalled has a stale time.
        if (heartbeat !== undefined && !this.#time.stamped(heartbeat.timeMs, asked, again))
          this.#askTime(true);
        else this.#wakeTimeWaiters();
      },
      lost: () => this.#wakeTimeWaiters(),
    });
  }

  #takeHeartbeat(reply: RespReply): Heartbeat | undefined {
    try {
      const response: Partial<Heartbeat> = responseIn(reply);
      if (typeof response.timeMs !== "number" || !Array.isArray(response.nodes))
        throw badAnswer("a heartbeat", reply);
      this.heartbeat = response as Heartbeat;
    } catch (error) {
      this.heartbeatError = error as TrubaError;
      return undefined;
    }
    this.owner.beat?.();
    return this.heartbeat;
  }

  #wakeTimeWaiters(): void {
    for (const resolve of this.#timeWaiters.splice(0)) resolve();
  }

  #end(): void {
    this.#open = false;
    this.#isDraining = false;
    this.#watch?.cancel();
    const sinks = this.#unanswered();
    this.#passed.clear();
    this.#sinks = [];
    this.#answered = 0;
    for (const sink of sinks) {
      if (this.#isClosing) sink.refuse?.(new TrubaError("SHUTTINGDOWN", "the node has stopped"));
      sink.lost?.();
    }
  }
}

function noConnection(
  address: Address,
  why: string,
  retryable = true,
  cause?: unknown,
): TrubaError {
  return new TrubaError("NOCONNECTION", `${addressText(address)}: ${why}`, { retryable, cause });
}

export function noResponse(network: Dialer, withinMs: number): string {
  return `no response within ${withinMs} ms${network.explainSilence?.() ?? ""}`;
}
