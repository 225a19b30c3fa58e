/**
 * Delivers the messages of the partitions that this node leads (machines/messages.ts). Each pair of
 * partitions has one batch in flight, so a receiver without a majority delays only its own
 * messages. Nothing here is durable: the next leader sends again what has not been deleted.
 */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import { execute } from "../partition/answer.ts";
import type { Partition } from "../partition/partition.ts";
import type { PartitionRoute } from "./routing/route.ts";

interface SendingNode {
  readonly partitions: readonly Partition[];
  routeOf(slot: number): PartitionRoute;
}

interface Batch {
  count: number;
  bytes: number;
  hasFailed: boolean;
}

export class MessageSender {
  readonly #node: SendingNode;
  /** By sender and receiver. A batch that has failed stays until the next {@link tick}. */
  readonly #batches = new Map<number, Batch>();

  constructor(node: SendingNode) {
    this.#node = node;
  }

  /** Called after each turn. */
  send(): void {
    for (const partition of this.#node.partitions)
      if (partition.ledTerm > 0 && partition.stack.messages.count > 0) this.#sendFrom(partition);
  }

  /** Called every second. */
  tick(): void {
    for (const [pair, { count }] of this.#batches) if (count === 0) this.#batches.delete(pair);
    this.send();
  }

  #sendFrom(sender: Partition): void {
    const { messages } = sender.stack;
    const inFlight = new Set(this.#batches.keys());
    for (const [slot, keys] of messages.bySlot) {
      const receiver = this.#node.routeOf(slot);
      const pair = sender.id * this.#node.partitions.length + receiver.id;
      if (inFlight.has(pair)) continue;
      const batch = this.#batches.get(pair) ?? { count: 0, bytes: 0, hasFailed: false };
      this.#batches.set(pair, batch);
      for (const key of keys) {
        if (batch.count === limits.sweepMaxRows || batch.bytes > limits.valueMaxBytes) break;
        const { operation, deletion, bytes } = messages.read(key);
        batch.count++;
        batch.bytes += bytes;
        void receiver
          .execute(operation)
          // The replica may have been replaced meanwhile.
          .then(() => execute(must(this.#node.partitions[sender.id]), deletion))
          .catch(() => (batch.hasFailed = true))
          .then(() => this.#settled(pair, batch));
      }
    }
  }

  #settled(pair: number, batch: Batch): void {
    if (--batch.count > 0 || batch.hasFailed) return;
    this.#batches.delete(pair);
    this.send();
  }
}
