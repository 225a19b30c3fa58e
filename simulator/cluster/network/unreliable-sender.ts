/**
 * Drops, duplicates, delays and reorders Raft messages before the production sender gets them. The
 * `PeerSender` contract allows all of this, but TCP alone rarely produces it.
 */
import type { Clock } from "../../../src/base/time/clock.ts";
import { type Random, chance, randomBelow } from "../../../src/base/random.ts";
import { decodeMessage, encodeMessage } from "../../../src/raft/message-codec.ts";
import type { PeerSender } from "../../../src/raft/peer-sender.ts";
import { type Message, messageTypes } from "../../../src/raft/vocabulary.ts";
import type { Paths } from "./paths.ts";

/** The fraction of messages delayed when reordering is enabled. */
const heldShare = 0.3;
/** The share of duplicates that come long after the original. */
const lateShare = 0.1;
const lateMaxMs = 2_000;

export interface UnreliableParts {
  /** The sending process's clock, so delayed messages are lost when it dies. */
  readonly clock: Clock;
  readonly random: Random;
  readonly paths: Paths;
  /** Whether the path to the message's receiver is blocked. */
  isBlocked(partition: number, message: Message): boolean;
}

export class UnreliableSender implements PeerSender {
  readonly #shipped: Required<PeerSender>;
  readonly #parts: UnreliableParts;

  constructor(shipped: Required<PeerSender>, parts: UnreliableParts) {
    this.#shipped = shipped;
    this.#parts = parts;
  }

  send(partition: number, messages: readonly Message[]): void {
    const { random, paths } = this.#parts;
    const { duplication, reorders } = paths.weather;
    for (const message of messages) {
      if (this.#isDropped(partition, message)) continue;
      if (reorders && chance(random, heldShare)) this.#sendLater(partition, message, 0);
      else this.#shipped.send(partition, [message]);
      if (duplication === 0 || !chance(random, duplication)) continue;
      const lateMs = chance(random, lateShare) ? randomBelow(random, lateMaxMs) : 0;
      this.#sendLater(partition, message, lateMs);
    }
  }

  #isDropped(partition: number, message: Message): boolean {
    const { random, paths } = this.#parts;
    const { loss } = paths.weather;
    // The sender must report the result of a transfer. It fails when its connection breaks.
    if (message.type === messageTypes.snapshot) return false;
    return this.#parts.isBlocked(partition, message) || (loss > 0 && chance(random, loss));
  }

  #sendLater(partition: number, message: Message, lateMs: number): void {
    const { clock, random, paths } = this.#parts;
    // Raft may reuse the buffers of the entries once `send` has returned.
    const bytes = encodeMessage(message);
    clock.after(lateMs + paths.drawDelayMs(random), () => {
      this.#shipped.send(partition, [decodeMessage(bytes)]);
      this.#shipped.flush();
    });
  }
}
