/** One request of a RESP channel, from its wait for a connection to its reply. */
import { offAbort, onAbort } from "../../base/abort.ts";
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import type { AnyRequest } from "../../protocol/verbs/requests.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import type { DirectSink, ReplySink, RespLink } from "./resp-link.ts";
import { writeRequest } from "./resp-requests.ts";
import { badAnswer, errorIn, responseIn } from "./resp-responses.ts";

/** A request that waits for a connection. */
export interface Unsent {
  /** Deadline, by the monotonic clock. Absent: none. */
  readonly endMs?: number;
  /** It keeps its place, until its deadline, when no node can be reached. */
  readonly keepsWaiting?: boolean;
  send(link: RespLink): void;
  refuse(error: TrubaError): void;
}

/** The wire form of a request and of its response. */
export interface RespExchange {
  /** See {@link Unsent.keepsWaiting}. */
  readonly keepsWaiting?: boolean;
  /** Tries {@link RespLink.maybePass} instead of `write`. */
  maybePass?(link: RespLink, sink: DirectSink): boolean;
  write(link: RespLink): void;
  /** Converts the reply to a response, or throws TrubaError. */
  read(reply: RespReply): object;
  /** Receives a response that arrives after the caller has given up. */
  abandoned?(response: object): void;
}

export class RespCall implements Unsent, DirectSink {
  readonly endMs: number;
  readonly response: Promise<object>;
  readonly #exchange: RespExchange;
  readonly #signal: AbortSignal | undefined;
  readonly #abort = (): void => this.refuse(this.#signal?.reason as Error);
  /** `undefined` once the caller's promise is settled. */
  #caller: { resolve(response: object): void; reject(error: Error): void } | undefined;

  constructor(exchange: RespExchange, endMs: number, signal: AbortSignal | undefined) {
    this.#exchange = exchange;
    this.endMs = endMs;
    this.#signal = signal;
    this.response = new Promise((resolve, reject) => (this.#caller = { resolve, reject }));
    onAbort(signal, this.#abort);
  }

  get keepsWaiting(): boolean {
    return this.#exchange.keepsWaiting === true;
  }

  send(link: RespLink): void {
    if (this.#caller === undefined || this.#exchange.maybePass?.(link, this) === true) return;
    const { bytes } = link.out;
    try {
      this.#exchange.write(link);
    } catch (error) {
      // The node would read the next caller's command as the rest of this one.
      link.out.truncate(bytes);
      return this.refuse(error as Error);
    }
    link.expect(this);
  }

  reply(value: RespReply): void {
    try {
      this.respond(this.#exchange.read(value));
    } catch (error) {
      this.refuse(error as TrubaError);
    }
  }

  respond(response: object): void {
    if (this.#caller === undefined) this.#exchange.abandoned?.(response);
    else this.#caller.resolve(response);
    this.#settled();
  }

  refuse(error: Error): void {
    this.#caller?.reject(error);
    this.#settled();
  }

  lost(): void {
    this.refuse(
      new TrubaError("UNKNOWNOUTCOME", "the connection was lost before the response arrived"),
    );
  }

  #settled(): void {
    this.#caller = undefined;
    offAbort(this.#signal, this.#abort);
  }
}

/** An atomic group: MULTI, requests, REQUEST id and EXEC in a row, with a reply each. */
export function atomicExchange(requests: readonly AnyRequest[], requestId?: string): RespExchange {
  // Keep the first error from queuing a request: it is more specific than EXEC's reply.
  let refusal: RespError | undefined;
  const queued: ReplySink = {
    reply(value) {
      if (value instanceof RespError) refusal ??= value;
    },
  };
  return {
    write(link) {
      link.write(["MULTI"]);
      for (const request of requests) writeRequest(link.out, request, undefined);
      if (requestId !== undefined) link.write(["REQUEST", requestId]);
      link.write(["EXEC"]);
      const beforeExec = requests.length + (requestId === undefined ? 1 : 2);
      for (let i = 0; i < beforeExec; i++) link.expect(queued);
    },
    read(reply) {
      if (reply instanceof RespError) throw errorIn(refusal ?? reply);
      if (!Array.isArray(reply)) throw badAnswer("an array", reply);
      // Ignore the trailing OK for the request id.
      return requests.map((_, i) => responseIn(must(reply[i])));
    },
  };
}
