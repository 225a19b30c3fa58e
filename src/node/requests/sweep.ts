/**
 * Purges, revives or retries tasks. Each operation handles a bounded number of rows, so that it
 * does not delay other operations. A sweep repeats the operation until no row is left, and responds
 * with the total.
 *
 * Each operation gets an id derived from the request id, if any, and covers only rows that existed
 * at the first operation. A retry therefore finishes the work, returns the same total, and touches
 * no later row (P3). A cursor is part of the stored outcome, so that also holds for a search.
 */
import { createHash } from "node:crypto";
import { type Clock, nextTurn } from "../../base/time/clock.ts";
import { canonicalRequestId, withoutOrder } from "../../protocol/request-id-spelling.ts";
import type { Operation } from "../../machines/operation.ts";
import { type Outcome, errorOutcome, outcomeOf } from "../../machines/outcome.ts";
import {
  purgeOperation,
  retryOperation,
  reviveOperation,
  reviveFoundOperation,
} from "../../machines/queues/queue-operation.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import { limits } from "../../base/limits.ts";
import type { AnyRequest, RequestOf } from "../../protocol/verbs/requests.ts";
import type { AnswerOf } from "../routing/queries.ts";
import type { PartitionRoute } from "../routing/route.ts";

interface SweepParts {
  readonly asked: Extract<AnyRequest, { verb: "queue.purge" | "queue.revive" | "queue.retry" }>;
  readonly route: PartitionRoute;
  readonly clock: Clock;
  readonly sink: OutcomeSink;
  readonly tag: number;
}

export class Sweep implements OutcomeSink {
  readonly #parts: SweepParts;
  #count = 0;
  /**
   * The number of the sweep's first operation, or 0 if not yet known. Later rows are not touched.
   */
  #upTo = 0;
  /** The last `next` that an operation has returned. */
  #next = 0;
  #requestId: Buffer | undefined;
  #operations = 0;

  constructor(parts: SweepParts) {
    this.#parts = parts;
  }

  begin(operation: Operation, requestId: Buffer | undefined): void {
    this.#requestId = requestId;
    this.#submit(operation, requestId);
  }

  settle(_tag: number, outcome: Outcome): void {
    const { sink, tag, route, asked } = this.#parts;
    if (outcome.kind !== "count") {
      sink.settle(tag, this.#upTo === 0 ? outcome : this.#interrupted(outcome));
      return;
    }
    this.#count += outcome.count;
    this.#next = outcome.next ?? this.#next;
    if (outcome.next === undefined && outcome.count < limits.sweepMaxRows) {
      sink.settle(tag, { kind: "count", count: this.#count });
      return;
    }
    // For a forwarded sweep, the host includes the operation number in the outcome.
    if (this.#upTo === 0) this.#upTo = outcome.number ?? route.number;
    if (asked.verb === "queue.purge")
      return this.#submit(purgeOperation(asked.request, this.#upTo, this.#next), this.#nextId());
    if (asked.verb === "queue.retry")
      return this.#submit(retryOperation(asked.request, this.#upTo, this.#next), this.#nextId());
    const { match } = asked.request;
    if (match === undefined)
      return this.#submit(reviveOperation(asked.request, this.#upTo, this.#next), this.#nextId());
    this.#reviveMatching({ ...asked.request, match }).catch((error: unknown) =>
      this.settle(0, outcomeOf(error)),
    );
  }

  /** Searches one slice per turn, until it finds tasks or reaches the end. */
  async #reviveMatching(revive: RequestOf<"queue.revive"> & { match: string }): Promise<void> {
    const { route, clock } = this.#parts;
    const request = {
      queue: revive.queue,
      match: revive.match,
      state: "dead",
      count: limits.listMaxCount,
      previewBytes: 0,
    } as const;
    let tasks: number[] = [];
    let after: number | undefined = this.#next;
    while (after !== undefined && tasks.length === 0) {
      await nextTurn(clock);
      const page: AnswerOf<"tasks.search"> = await route.query("tasks.search", {
        ...request,
        after,
      });
      tasks = page.tasks.map(({ task }) => task).filter((task) => task <= this.#upTo);
      after = (page.next ?? Infinity) < this.#upTo ? page.next : undefined;
    }
    this.#submit(reviveFoundOperation(revive, tasks, after), this.#nextId());
  }

  /** Reports UNKNOWNOUTCOME, because an ordinary error would imply that nothing was applied. */
  #interrupted(outcome: Outcome): Outcome {
    if (outcome.kind !== "error") return outcome;
    const tasks = this.#count === 1 ? "1 task" : `${this.#count} tasks`;
    const text = `interrupted after ${tasks}: ${outcome.code} ${outcome.text}`;
    return errorOutcome("UNKNOWNOUTCOME", text, outcome.retryAfterMs);
  }

  #nextId(): Buffer | undefined {
    return derivedRequestId(this.#requestId, ++this.#operations);
  }

  /** Seals the entry after the operation, so that many sweeps are not applied in one long step. */
  #submit(operation: Operation, requestId: Buffer | undefined): void {
    this.#parts.route.submit(operation, this, 0, requestId);
    this.#parts.route.seal();
  }
}

/** The id of a request's operation, where the request needs several. The first has number 0. */
export function derivedRequestId(id: Buffer | undefined, number: number): Buffer | undefined {
  if (id === undefined || number === 0) return id;
  const text = `${canonicalRequestId(withoutOrder(id.toString("latin1")))} ${number}`;
  return Buffer.from(createHash("sha256").update(text).digest("base64url"), "latin1");
}
