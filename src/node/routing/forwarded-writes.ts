/**
 * The pending writes of a forwarded partition, which are buffered and then sent in order. They
 * count against the node's capacity (node/requests/backpressure.ts), like operations in a local
 * batch.
 */
import { Fifo } from "../../base/fifo.ts";
import { limits } from "../../base/limits.ts";
import type { Outcome } from "../../machines/outcome.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import type { PipelineLoad } from "../../partition/batch-builder.ts";
import type { EncodedOperation } from "../../partition/proposal-target.ts";
import { type ForwardLink, isLaterId, messageKinds, nextId } from "./forward-link.ts";

export interface Write extends EncodedOperation {
  readonly sink: OutcomeSink;
  readonly tag: number;
  endsBatch: boolean;
}

export class ForwardedWrites {
  /** How many writes have ever left this buffer. */
  completed = 0;
  readonly #partition: number;
  readonly #load: PipelineLoad;
  #gathered = new Fifo<Write>();
  /** Keyed by write id, in the order sent. */
  readonly #sent = new Map<number, Write>();
  #sentBytes = 0;
  #id = 0;

  constructor(partition: number, load: PipelineLoad) {
    this.#partition = partition;
    this.#load = load;
  }

  /** The id of the most recently sent write. */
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

  /** Asks the host to end its batch after the newest buffered write. */
  endBatch(): void {
    const { length } = this.#gathered;
    if (length > 0) this.#gathered.at(length - 1).endsBatch = true;
  }

  /** Sends as many writes as the window allows. */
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

  /** Requeues the writes after `acceptedId`, which the host ignored, ahead of the buffered ones. */
  recall(acceptedId: number): void {
    const gathered = this.#gathered;
    this.#gathered = new Fifo();
    for (const [id, write] of this.#sent)
      if (isLaterId(id, acceptedId) && this.#unsend(id)) this.#gathered.push(write);
    for (let write = gathered.shift(); write; write = gathered.shift()) this.#gathered.push(write);
  }

  /** Fails the writes in flight. They are never resent, because the host may have applied them. */
  failSent(outcome: Outcome): void {
    for (const id of this.#sent.keys()) this.settle(id, outcome);
  }

  /** Passes the buffered writes to `take`, in order. Writes that `take` adds remain buffered. */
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
    this.completed++;
    this.#load.operations--;
    this.#load.bytes -= write.bytes.length;
    return write;
  }
}
