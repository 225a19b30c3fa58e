/** The command line's RESP connection to a running node. Replies arrive in request order. */
import { setMaxListeners } from "node:events";
import { must } from "../base/assert.ts";
import { errorText } from "../base/errors.ts";
import type { Address, Connection, Network } from "../base/network/network.ts";
import { staggeredAnswers } from "../base/network/staggered-answers.ts";
import { SystemClock } from "../base/time/system-clock.ts";
import { addressText } from "../client/addresses.ts";
import { RespPush, type RespReply } from "../protocol/resp-reply.ts";
import { RespReplyDecoder } from "../protocol/resp-reply-decoder.ts";
import { encodeRequest } from "../protocol/resp-request-writer.ts";
import { addressesOf, addressProblem, parseAddress } from "./address.ts";
import { badUsage, CommandFailure } from "./command-failure.ts";
import { networkOf, connectionErrorText, tokenOf } from "./connection-options.ts";
import type { NodeFlags } from "./connection-flags.ts";

export interface ReplyReceiver {
  /** Receives the next reply, which may be an error reply. */
  reply(value: RespReply): void;
  /** All replies of the latest chunk were delivered; follow-up requests can be sent now. */
  arrived(): void;
  /** Called once when the connection ends, unless {@link RespSocket.close} closed it. */
  closed(reason: string): void;
}

export class RespSocket {
  readonly #connection: Connection;
  readonly #decoder = new RespReplyDecoder();
  readonly #receiver: ReplyReceiver;
  #open = true;

  private constructor(connection: Connection, receiver: ReplyReceiver) {
    this.#connection = connection;
    this.#receiver = receiver;
    connection.bind({
      data: (chunk) => this.#take(chunk),
      drained() {},
      ended: () => this.#end("the server closed the connection"),
      closed: () => this.#end("the connection was closed"),
    });
  }

  /** Throws the operating system's error. */
  static async connect(
    network: Network,
    address: Address,
    receiver: ReplyReceiver,
    signal?: AbortSignal,
  ): Promise<RespSocket> {
    return new RespSocket(await network.connect(address, signal), receiver);
  }

  /** Sends encoded requests. The connection takes ownership of the bytes. */
  send(requests: Uint8Array): void {
    this.#connection.writeBytes(requests);
  }

  close(): void {
    this.#open = false;
    this.#connection.destroy();
  }

  #take(chunk: Uint8Array): void {
    this.#decoder.push(chunk);
    for (;;) {
      if (!this.#open) return;
      const event = this.#decoder.next();
      if (event === "error") {
        this.#end(`the server's reply is not valid RESP: ${this.#decoder.errorText}`);
        return;
      }
      if (event === "none") break;
      if (!(this.#decoder.value instanceof RespPush)) this.#receiver.reply(this.#decoder.value);
    }
    this.#receiver.arrived();
  }

  #end(reason: string): void {
    if (!this.#open) return;
    this.close();
    this.#receiver.closed(reason);
  }
}

/** Derives the network, address and login from the flags. Throws CommandFailure for bad flags. */
export function connectionTargetOf(flags: NodeFlags): {
  network: Network;
  address: Address;
  /** The commands to send first. */
  login: readonly (readonly string[])[];
} {
  const address = parseAddress(flags.address);
  if (address === undefined) throw badUsage(addressProblem(flags.address));
  const token = tokenOf(flags);
  return {
    address,
    login: token === undefined ? [] : [["AUTH", token]],
    network: networkOf(flags),
  };
}

/** Matches the REPL's connection timeout. */
const probeMaxMs = 2_000;

/**
 * Returns the first address at which a node responds. If none does, returns the last one, so that
 * the command reports a failure as it does for a single address.
 */
export async function firstReachableAddress(flags: NodeFlags): Promise<string> {
  const addresses = addressesOf(flags.address).map(addressText);
  if (addresses.length === 1) return must(addresses[0]);
  const found = new AbortController();
  setMaxListeners(addresses.length, found.signal);
  const ping = (address: string) =>
    askNode({ ...flags, address }, [["PING"]], probeMaxMs, found.signal).catch(() => []);
  const clock = new SystemClock({ keepsAlive: true });
  for await (const [address, replies] of staggeredAnswers(clock, addresses, ping)) {
    if (replies.length === 0) continue;
    found.abort();
    return address;
  }
  return must(addresses.at(-1));
}

/**
 * The default timeout of {@link askNode}. Even a busy node replies to most commands immediately.
 */
const usualAnswerMaxMs = 5_000;

/**
 * Sends AUTH, if there is a token, and the commands over a new connection. Resolves with a reply
 * for each of them. Throws CommandFailure for bad flags, and if no node responds.
 */
export async function askNode(
  flags: NodeFlags,
  asked: readonly (readonly string[])[],
  answerMaxMs = usualAnswerMaxMs,
  signal?: AbortSignal,
): Promise<readonly RespReply[]> {
  const { network, address, login } = connectionTargetOf(flags);
  const commands = [...login, ...asked];
  const replies: RespReply[] = [];
  let connection: RespSocket | undefined;
  const connecting = new AbortController();
  const failure = await new Promise<unknown>((end) => {
    signal?.addEventListener("abort", () => end(signal.reason));
    setTimeout(end, answerMaxMs, `no reply within ${answerMaxMs / 1_000} s`).unref();
    const receiver: ReplyReceiver = {
      reply: (value) => void replies.push(value),
      arrived: () => {
        if (replies.length >= commands.length) end(undefined);
      },
      closed: end,
    };
    RespSocket.connect(network, address, receiver, connecting.signal).then((made) => {
      connection = made;
      made.send(Buffer.concat(commands.map((command) => encodeRequest(command))));
    }, end);
  });
  // An attempt to reach a machine that is off would keep the process alive for minutes.
  if (connection === undefined) connecting.abort();
  else connection.close();
  if (failure === undefined) return replies;
  throw new CommandFailure(connectionErrorText(`${addressText(address)}: ${errorText(failure)}`));
}
