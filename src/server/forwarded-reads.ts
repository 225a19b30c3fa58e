/**
 * One connection's reads of records that this node has no replica of. A query is not ordered with
 * unanswered writes, so a read is sent in its turn. It takes the next reads along, up to the first
 * request that has no outcome yet. A pipeline of reads so costs one round trip, not one for each.
 *
 * One round is in flight at a time. That bounds its memory, and a read never sees an older state of
 * a partition than the read before it.
 */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import { type ErrorOutcome, type Outcome, type ValueOutcome, done } from "../machines/outcome.ts";
import type { Node } from "../node/node.ts";
import { type RecordAnswer, type RecordRead, queryTogether } from "./record-query.ts";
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
  /** Of its place among the answers. */
  tag: number;
  records: readonly ValueOutcome[];
}

export class ForwardedReads {
  readonly #client: ReadingClient;
  readonly #waiting: WaitingRead[] = [];
  /** The first waiting read has its turn. */
  #hasTurn = false;
  #isRunning = false;
  readonly #begin = (): void => {
    this.#hasTurn = true;
    if (!this.#isRunning) void this.#run();
  };

  constructor(client: ReadingClient) {
    this.#client = client;
  }

  /** Whether reads wait. Then reads of local records join them, or they would end each round. */
  get isBusy(): boolean {
    return this.#waiting.length > 0;
  }

  /** `render` writes the answer in its turn. Later writes to `scope` stay unseen. */
  add(
    scope: ReadScope,
    read: RecordRead,
    render: (records: readonly ValueOutcome[]) => void,
  ): void {
    const { order, queue } = this.#client;
    const waiting: WaitingRead = { read, tag: 0, records: [] };
    this.#waiting.push(waiting);
    order.writeAnywhere();
    order.beginWaits(scope);
    waiting.tag = queue.expectInTurn(this.#begin, (outcome) => {
      order.readDone(scope);
      if (outcome.kind === "error") this.#client.writeError(outcome);
      else render(waiting.records);
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // The first round begins when the rest of the input that has arrived is taken.
    await Promise.resolve();
    while (this.#hasTurn && !this.#client.closed)
      this.#answer(await queryTogether(this.#client.context.node, this.#ready()));
    this.#isRunning = false;
  }

  /** Answers that the client has no room for are dropped, and asked for again later. */
  #answer(answers: readonly RecordAnswer[]): void {
    const client = this.#client;
    this.#hasTurn = client.keepsTurn(this.#begin);
    let count = 0;
    for (const answer of answers) {
      if (!this.#hasTurn) break;
      const waiting = must(this.#waiting[count++]);
      if (!("kind" in answer)) waiting.records = answer;
      this.#hasTurn = false;
      // This gives the turn to the next read, if there is room.
      client.settleRead(waiting.tag, "kind" in answer ? answer : done);
      if (!this.#hasTurn && count < answers.length) client.flush();
    }
    this.#waiting.splice(0, count);
  }

  /** The read that has its turn, and those that may go with it. */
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
