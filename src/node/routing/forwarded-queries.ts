/** The queries of a forwarded partition that are waiting for a host or have been sent to it. */
import { offAbort, onAbort } from "../../base/abort.ts";
import { limits } from "../../base/limits.ts";
import { type ForwardLink, messageKinds, nextId } from "./forward-link.ts";
import type { QueryCall } from "./queries.ts";
import { writeValue } from "./value-codec.ts";

/** The replica that a query was sent to has stopped serving the route. The query is retried. */
export class RouteChanged extends Error {
  override readonly name = "RouteChanged";
}

interface Query {
  readonly call: QueryCall;
  link: ForwardLink | undefined;
  resolve(answer: unknown): void;
  reject(error: unknown): void;
}

export class ForwardedQueries {
  readonly #partition: number;
  /** Keyed by query id. */
  readonly #unsent = new Map<number, Query>();
  readonly #sent = new Map<number, Query>();
  /**
   * The number of non-blocking queries in flight. It bounds the responses that a host must buffer.
   */
  #inWindow = 0;
  #id = 0;

  constructor(partition: number) {
    this.#partition = partition;
  }

  /** Rejects with a TrubaError, {@link RouteChanged}, or the signal's reason. */
  ask(call: QueryCall, signal: AbortSignal | undefined): Promise<unknown> {
    const id = (this.#id = nextId(this.#id));
    const cancel = (): void => {
      const query = this.#take(id);
      query?.link?.begin(messageKinds.cancel, this.#partition, id);
      query?.reject(signal?.reason);
    };
    return new Promise((resolve, reject) => {
      this.#unsent.set(id, { call, link: undefined, resolve, reject });
      onAbort(signal, cancel);
    }).finally(() => offAbort(signal, cancel));
  }

  send(link: ForwardLink): void {
    for (const [id, query] of this.#unsent) {
      if (this.#inWindow >= limits.forwardQueriesMaxCount) return;
      if (query.call.waitMs === 0) this.#inWindow++;
      this.#unsent.delete(id);
      this.#sent.set(id, query);
      query.link = link;
      writeValue(link.begin(messageKinds.query, this.#partition, id), query.call);
    }
  }

  answer(id: number, answer: unknown): void {
    this.#take(id)?.resolve(answer);
  }

  fail(id: number, error: Error): void {
    this.#take(id)?.reject(error);
  }

  failSent(error: Error): void {
    for (const id of this.#sent.keys()) this.fail(id, error);
  }

  failUnsent(error: Error): void {
    for (const id of this.#unsent.keys()) this.fail(id, error);
  }

  #take(id: number): Query | undefined {
    const query = this.#unsent.get(id) ?? this.#sent.get(id);
    this.#unsent.delete(id);
    if (this.#sent.delete(id) && query?.call.waitMs === 0) this.#inWindow--;
    return query;
  }
}
