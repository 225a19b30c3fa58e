/**
 * The writes of a forwarded partition, in their order: gathered, then sent, then answered. All
 * count against the node's capacity (node/room.ts), as operations in a local batch do.
 */
import { Fifo } from "../../base/fifo.ts";
import { limits } from "../../base/limits.ts";
import type { Outcome } from "../../machines/outcome.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import type { PipelineLoad } from "../../partition/gather.ts";
import type { EncodedOperation } from "../../partition/proposing.ts";
import { type ForwardLink, isLaterId, messageKinds, nextId } from "./forward-link.ts";

export interface Write extends EncodedOperation {
  readonly sink: OutcomeSink;
  readonly tag: number;
  endsBatch: boolean;
}

export class ForwardedWrites {
  readonly #partition: number;
  readonly #load: PipelineLoad;
  #gathered = new Fifo<Write>();
  /** By id, in the order of sending. */
  readonly #sent = new Map<number, Write>();
  #sentBytes = 0;
  #id = 0;

  constructor(partition: number, load: PipelineLoad) {
    this.#partition = partition;
    this.#load = load;
  }

  /** Of the write that was sent last. */
  get lastId(): number {
    return this.#id;
  }

  get isInFlight(): boolean {
    return this.#sent.size > 0;
  }

  get isIdle(): boolean {
    return this.#sent.size === 0 && this.#gathered.length === 0;
  }

  add(write: Write): void {
    this.#gathered.push(write);
    this.#load.operations++;
    this.#load.bytes += write.bytes.length;
  }

  /** The host is to end its batch after the newest write. */
  endBatch(): void {
    const { length } = this.#gathered;
    if (length > 0) this.#gathered.at(length - 1).endsBatch = true;
  }

  /** Sends what the window allows. */
  send(link: ForwardLink): void {
    while (this.#sentBytes < limits.forwardWindowBytes) {
      const write = this.#gathered.shift();
      if (write === undefined) return;
      this.#id = nextId(this.#id);
      this.#sent.set(this.#id, write);
      this.#sentBytes += write.bytes.length;
      const writer = link.begin(messageKinds.write, this.#partition, this.#id);
      writer.u8(write.growth);
      writer.u8(write.level);
      writer.u8(write.endsBatch ? 1 : 0);
      writer.bytesOf(write.bytes);
    }
  }

  settle(id: number, outcome: Outcome): void {
    const write = this.#unsend(id);
    if (write !== undefined) this.#release(write).sink.settle(write.tag, outcome);
  }

  /** The host did nothing of the writes after `acceptedId`. They go first to the next host. */
  recall(acceptedId: number): void {
    const gathered = this.#gathered;
    this.#gathered = new Fifo();
    for (const [id, write] of this.#sent)
      if (isLaterId(id, acceptedId) && this.#unsend(id)) this.#gathered.push(write);
    for (let write = gathered.shift(); write; write = gathered.shift()) this.#gathered.push(write);
  }

  /** Sent writes are never sent again: the host may have done them. */
  failSent(outcome: Outcome): void {
    for (const id of this.#sent.keys()) this.settle(id, outcome);
  }

  /** Hands over the gathered writes, in order. `take` may add new ones, which stay. */
  drain(take: (write: Write) => void): void {
    const gathered = this.#gathered;
    this.#gathered = new Fifo();
    for (let write = gathered.shift(); write; write = gathered.shift()) take(this.#release(write));
  }

  #unsend(id: number): Write | undefined {
    const write = this.#sent.get(id);
    this.#sent.delete(id);
    this.#sentBytes -= write?.bytes.length ?? 0;
    return write;
  }

  #release(write: Write): Write {
    this.#load.operations--;
    this.#load.bytes -= write.bytes.length;
    return write;
  }
}
