/** An object store in memory, whose calls take simulated time and can fail in every allowed way. */
import { TrubaError } from "../src/base/errors.ts";
import type { ListOptions, ObjectStore } from "../src/base/objects/object-store.ts";
import type { Clock } from "../src/base/time/clock.ts";
import { pause } from "../src/base/time/pause.ts";

export interface StoreCall {
  readonly verb: "create" | "get" | "list" | "delete";
  /** For `list`, the folder. */
  readonly key: string;
}

export interface CallFate {
  /** When the request takes effect. Default `[0]`; `[]` loses it, and two times repeat it. */
  readonly arrivalsMs?: readonly number[];
  /** When the call ends. Default 1. It fails if no request has arrived by then. */
  readonly answerMs?: number;
  /** Fails the call, whatever became of its request. */
  readonly error?: "NOCONNECTION" | "BADCONFIG";
}

export class SimulatedStore implements ObjectStore {
  readonly name = "s3://simulated/archive";
  readonly objects: Map<string, Buffer>;
  readonly counts = { create: 0, get: 0, list: 0, delete: 0 };
  fateOf: (call: StoreCall) => CallFate = () => ({});
  ignoresCondition = false;
  pageCount = 1_000;
  readonly #clocks: Readonly<Record<"server" | "client", Clock>>;

  /**
   * Clients of one store share its `objects`. If the `client` clock stops with its process, the
   * requests in flight still arrive.
   */
  constructor(server: Clock, { objects = new Map<string, Buffer>(), client = server } = {}) {
    this.#clocks = { server, client };
    this.objects = objects;
  }

  create(key: string, bytes: Buffer, signal?: AbortSignal): Promise<boolean> {
    const copy = Buffer.from(bytes);
    return this.#call({ verb: "create", key }, signal, () => {
      if (this.objects.has(key) && !this.ignoresCondition) return false;
      this.objects.set(key, copy);
      return true;
    });
  }

  get(key: string, signal?: AbortSignal): Promise<Buffer | undefined> {
    return this.#call({ verb: "get", key }, signal, () => {
      const bytes = this.objects.get(key);
      return bytes && Buffer.from(bytes);
    });
  }

  async *list(folder: string, { after = "", signal }: ListOptions = {}): AsyncGenerator<string> {
    const pageAfter = (last: string): Promise<string[]> =>
      this.#call({ verb: "list", key: folder }, signal, () =>
        [...this.objects.keys()]
          .filter((key) => key.startsWith(`${folder}/`) && key > last)
          .toSorted()
          .slice(0, this.pageCount),
      );
    for (let last: string | undefined = after; last !== undefined;) {
      const page: string[] = await pageAfter(last);
      yield* page;
      last = page[this.pageCount - 1];
    }
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    await this.#call({ verb: "delete", key }, signal, () => this.objects.delete(key));
  }

  async #call<T>(call: StoreCall, signal: AbortSignal | undefined, execute: () => T): Promise<T> {
    signal?.throwIfAborted();
    this.counts[call.verb]++;
    const { arrivalsMs = [0], answerMs = 1, error } = this.fateOf(call);
    let answer: { readonly value: T } | undefined;
    const arrive = (): void => {
      answer = { value: execute() };
    };
    for (const delayMs of arrivalsMs) {
      if (delayMs === 0) arrive();
      else this.#clocks.server.after(delayMs, arrive);
    }
    await pause(this.#clocks.client, answerMs, signal);
    if (error === undefined && answer !== undefined) return answer.value;
    throw new TrubaError(error ?? "NOCONNECTION", `${this.name}: ${call.verb} ${call.key} failed`);
  }
}
