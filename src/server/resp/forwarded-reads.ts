/**
 * Forwards one connection's reads of records that have no local replica, or whose values are on
 * disk. Queries are not ordered with pending writes, so a read is sent only when it reaches the
 * head of the reply queue. Later reads join the batch, up to the first request without an outcome,
 * so pipelined reads share one round trip.
 *
 * Only one batch is in flight at a time. This bounds memory, and ensures that a read never sees an
 * older partition state than the previous read.
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import {
  type ErrorOutcome,
  type Outcome,
  type ValueOutcome,
  done,
} from "../../machines/outcome.ts";
import type { Node } from "../../node/node.ts";
import { type RecordAnswer, type RecordRead, queryTogether } from "../record-query.ts";
import { unfinishedRead } from "./reply-deadline.ts";
import type { ReplyQueue } from "./reply-queue.ts";
import type { ReadScope, RequestOrder } from "./request-order.ts";

/** These members are documented at `ClientConnection`. */
interface ReadingClient {
  readonly context: { readonly node: Node };
  readonly order: RequestOrder;
  readonly queue: ReplyQueue;
  readonly closed: boolean;
  writeError(failed: ErrorOutcome): void;
  keepsTurn(begin: () => void): boolean;
  settleRead(tag: number, outcome: Outcome): void;
  flush(): void;
}

interface WaitingRead {
  readonly read: RecordRead;
  /** The tag of the read's entry in the reply queue. */
  tag: number;
  records: readonly ValueOutcome[];
}

export class ForwardedReads {
  readonly #client: ReadingClient;
  readonly #waiting: WaitingRead[] = [];
  /** Whether the first waiting read is at the head of the reply queue. */
  #hasTurn = false;
  #isRunning = false;
  readonly #begin = (): void => {
    this.#hasTurn = true;
    if (!this.#isRunning) void this.#run();
  };

  constructor(client: ReadingClient) {
    this.#client = client;
  }

  /** Whether reads are waiting. If so, local reads join them to avoid splitting the batch. */
  get isBusy(): boolean {
    return this.#waiting.length > 0;
  }

  /** `render` writes the reply in request order. The read does not see later writes to `scope`. */
  add(
    scope: ReadScope,
    read: RecordRead,
    render: (records: readonly ValueOutcome[]) => void,
  ): void {
    const { order, queue } = this.#client;
    const waiting: WaitingRead = { read, tag: 0, records: [] };
    this.#waiting.push(waiting);
    order.writeAnywhere();
    order.blockWrites(scope);
    const answer = (outcome: Outcome): void => {
      order.readDone(scope);
      if (outcome === unfinishedRead) {
        this.#waiting.shift();
        this.#hasTurn = false;
      }
      if (outcome.kind === "error") this.#client.writeError(outcome);
      else render(waiting.records);
    };
    waiting.tag = queue.expectInTurn(this.#begin, answer, unfinishedRead);
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // Yield so that the rest of the buffered input can join the first batch.
    await Promise.resolve();
    while (this.#hasTurn && !this.#client.closed) {
      const [first] = this.#waiting;
      const answers = await queryTogether(this.#client.context.node, this.#ready());
      // If the first read was given up meanwhile, the remaining ones are sent again.
      if (this.#waiting[0] === first) this.#answer(answers);
    }
    this.#isRunning = false;
  }

  /**
   * Writes the results. Those that the client cannot buffer are dropped and fetched again later.
   */
  #answer(answers: readonly RecordAnswer[]): void {
    const client = this.#client;
    this.#hasTurn = client.keepsTurn(this.#begin);
    let count = 0;
    for (const answer of answers) {
      if (!this.#hasTurn) break;
      const waiting = must(this.#waiting[count++]);
      if (!("kind" in answer)) waiting.records = answer;
      this.#hasTurn = false;
      // This starts the next read if the client can buffer its reply.
      client.settleRead(waiting.tag, "kind" in answer ? answer : done);
      if (!this.#hasTurn && count < answers.length) client.flush();
    }
    this.#waiting.splice(0, count);
  }

  /** The next batch: the first waiting read, and later reads that can be sent with it. */
  #ready(): RecordRead[] {
    const { queue } = this.#client;
    const first = must(this.#waiting[0]);
    const reads: RecordRead[] = [];
    let keys = 0;
    let between = first.tag;
    for (const { read, tag } of this.#waiting) {
      while (between < tag && queue.isSettled(between)) between++;
      if (between < tag || read.isLocal !== first.read.isLocal) break;
      between++;
      keys += read.keys.length;
      if (reads.length > 0 && keys > limits.recordQueryMaxKeys) break;
      reads.push(read);
    }
    return reads;
  }
}
