/**
 * Request ids that need no clock. `~CLIENT~N~B` is request N of a client that has received all
 * responses below N - B: `~CLIENT~7~2` lets the node forget requests 1 to 4.
 */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Random } from "../base/random.ts";
import { shown } from "../base/shown-value.ts";

/** An older write is not resent, because the node may soon forget its id. */
export const repeatMaxMs = 0.9 * limits.onceWindowMs;

const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

export class RequestIds {
  /** 96 random bits. */
  readonly #head: string;
  #last = 0;
  /** The first request that is not settled. */
  #floor = 1;
  /** The settled requests above `#floor`. */
  readonly #settled = new Set<number>();

  constructor(random: Random) {
    const client = Array.from({ length: 16 }, () => letters[random.u32() & 63]).join("");
    this.#head = `~${client}~`;
  }

  /** The number of the most recent request. */
  get last(): number {
    return this.#last;
  }

  /** A new id, printable ASCII of at most 51 characters. Its request must be {@link settle}d. */
  next(): string {
    const number = ++this.#last;
    return `${this.#head}${number}~${number - this.#floor}`;
  }

  /** Records that a request was answered or abandoned, and will not be resent. */
  settle(number: number): void {
    if (number !== this.#floor) {
      this.#settled.add(number);
      return;
    }
    this.#floor++;
    while (this.#settled.size > 0 && this.#settled.delete(this.#floor)) this.#floor++;
  }
}

/** Validates a user-supplied request id. Throws TrubaError BADVALUE. */
export function checkRequestId(id: unknown): void {
  if (typeof id === "string" && /^("[!-~]{1,64}"|[!-~]{1,64})$/.test(id)) return;
  throw new TrubaError(
    "BADVALUE",
    `requestId is ${shown(id)}; it must be text of 1 to ${limits.requestIdMaxBytes} printable ASCII characters without spaces`,
  );
}
