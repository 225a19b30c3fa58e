/** Chooses the request id for each attempt of a write to the log (P3, P11). */
import type { Clock } from "../base/time/clock.ts";
import type { Channel } from "../protocol/channel.ts";
import { repeatMaxMs, type RequestIds } from "./request-ids.ts";
import type { LinedWrite } from "./write-lines.ts";

/** The request id of a write, and when its first attempt was sent. */
export interface WriteId {
  /** The id that the program has given. */
  readonly given: string | undefined;
  /** The library's id. Beside a given id, it only serves to keep the order. */
  own: string | undefined;
  /** The number of `own` in {@link RequestIds}, or 0. */
  number: number;
  readonly sentMs: number;
  readonly sentLogMs: number;
}

export const noId: WriteId = {
  given: undefined,
  own: undefined,
  number: 0,
  sentMs: 0,
  sentLogMs: 0,
};

export class WriteIds {
  readonly #ids: RequestIds;
  readonly #channel: Channel;
  readonly #clock: Clock;

  constructor(ids: RequestIds, { channel, clock }: { channel: Channel; clock: Clock }) {
    this.#ids = ids;
    this.#channel = channel;
    this.#clock = clock;
  }

  /** Whether no id can keep the order of this write, so that it must be sent alone. */
  cannotOrder(given: string | undefined): boolean {
    const { isUnreliable, lacksIdCapacity } = this.#channel;
    if (isUnreliable === true) return true;
    // An ordered id cannot end with one that looks like the library's.
    return given !== undefined && (lacksIdCapacity === true || /^"?~/.test(given));
  }

  /** The id of a write whose first attempt begins. It must be {@link settle}d. */
  create(given: string | undefined, lined: LinedWrite): WriteId {
    const hasOwn = this.#channel.isLossless !== true && (given === undefined || lined.isPipelined);
    if (given === undefined && !hasOwn) return noId;
    return {
      given,
      own: hasOwn ? this.#ids.next() : undefined,
      number: hasOwn ? this.#ids.last : 0,
      sentMs: this.#clock.wallMs(),
      sentLogMs: this.#channel.serverNowMs(),
    };
  }

  /** Replaces the library's id of a write that has had no effect. */
  renew(id: WriteId): void {
    this.settle(id);
    id.own = this.#ids.next();
    id.number = this.#ids.last;
  }

  /** Records that an attempt begins, and returns its id; machines/once/request-id.ts has the form. */
  beginAttempt({ own, given, number }: WriteId, lined: LinedWrite): string | undefined {
    lined.sent(number);
    const needsOrder = own !== undefined && (given !== undefined || lined.hasFollowed);
    if (!needsOrder) return given ?? own;
    const numbers = lined.earlierNumbers();
    const earlier = numbers.length > 1 ? numbers.join(",") : (numbers[0] ?? 0);
    return given === undefined ? `${own} ${earlier}` : `${own} ${earlier} ${given}`;
  }

  /** Whether the node would recognize a repeat of this write. */
  isKnown({ given, own, sentMs, sentLogMs }: WriteId): boolean {
    // Log time counts too, since it jumps if the node's clock is set forward.
    return (
      (given ?? own) !== undefined &&
      this.#clock.wallMs() - sentMs <= repeatMaxMs &&
      this.#channel.serverNowMs() - sentLogMs <= repeatMaxMs
    );
  }

  /** Records that the write will not be resent. */
  settle({ number }: WriteId): void {
    if (number > 0) this.#ids.settle(number);
  }
}
