/**
 * A host's side of one gateway's route to one partition. It adds writes to the local batch, runs
 * queries, and sends hints about the work that the gateway is waiting for.
 *
 * Requests are forwarded at most once. When the local replica stops serving, the route ignores all
 * further requests and reports the last accepted write to the gateway.
 */
import { TrubaError } from "../../base/errors.ts";
import { type Growth, growthRanks } from "../../machines/growth.ts";
import { OperationReader, operationCodes } from "../../machines/operation.ts";
import { type Outcome, itemsCount, outcomeOf } from "../../machines/outcome.ts";
import { nameText, readName } from "../../machines/queues/operations/queue-admin.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import type { Partition } from "../../partition/partition.ts";
import { type WorkSource, missingIn } from "../../partition/work-view.ts";
import { type ForwardLink, messageKinds, writeOutcome } from "./forward-link.ts";
import { RouteChanged } from "./forwarded-queries.ts";
import type { Hint } from "./hints.ts";
import type { QueryCall } from "./queries.ts";
import type { PartitionRoute } from "./route.ts";
import { writeValue } from "./value-codec.ts";

interface Interest {
  readonly id: number;
  readonly source: WorkSource;
  /** Hints start after a read barrier, so the first one reflects all acknowledged writes. */
  state: "new" | "barrier" | "hinted";
  /** The last hint sent, as text, used to suppress duplicates. */
  sent: string;
}

interface HostedParts {
  readonly opening: number;
  /** The id of the gateway's last write on an earlier route. */
  readonly lastId: number;
  /** Schedules a {@link HostedRoute.flush} at the end of the turn. */
  mark(hosted: HostedRoute): void;
  /** Called when the gateway has received tasks or sessions. */
  won(): void;
}

export class HostedRoute implements OutcomeSink {
  readonly route: PartitionRoute;
  readonly #link: ForwardLink;
  readonly #parts: HostedParts;
  readonly #queries = new Map<number, AbortController>();
  readonly #interests = new Map<number, Interest>();
  readonly #byQueue = new Map<string, Interest>();
  readonly #ofKinds = new Set<Interest>();
  /** Interests that get a hint with the next {@link flush}. */
  readonly #changed = new Set<Interest>();
  #acceptedId: number;
  #isOpen = true;
  /** The replica as of the last {@link flush}. */
  #seen: { partition: Partition | undefined; position: number; refuses: boolean } = {
    partition: undefined,
    refuses: false,
    position: 0,
  };

  constructor(route: PartitionRoute, link: ForwardLink, parts: HostedParts) {
    this.route = route;
    this.#link = link;
    this.#parts = parts;
    this.#acceptedId = parts.lastId;
    if (this.replica() !== undefined) link.begin(messageKinds.opened, route.id, parts.opening);
  }

  get watchesKinds(): boolean {
    return this.#ofKinds.size > 0;
  }

  /** Returns the replica if it is serving this route. Otherwise closes the route permanently. */
  replica(): Partition | undefined {
    if (!this.#isOpen) return undefined;
    const { local } = this.route;
    const code = local?.admission.refusal?.outcome.code;
    if (local?.serves === true && code !== "SHUTTINGDOWN" && code !== "STOPPED") return local;
    this.#close();
    return undefined;
  }

  /** Cancels all queries and watches, because the gateway has left or the route is closing. */
  end(): void {
    this.#isOpen = false;
    for (const query of this.#queries.values()) query.abort(new RouteChanged());
    for (const id of this.#interests.keys()) this.unwatch(id);
  }

  write(
    id: number,
    write: { bytes: Buffer; growth: Growth; level: number; endsBatch: boolean },
  ): void {
    const partition = this.replica();
    if (partition === undefined) return;
    this.#acceptedId = id;
    partition.submitEncoded(write, this.#sinkOf(write.bytes), id);
    if (write.endsBatch) partition.seal();
  }

  settle(id: number, outcome: Outcome): void {
    if (itemsCount(outcome) > 0) this.#parts.won();
    // A sweep needs the number of its first operation (node/requests/sweep.ts).
    const writer = this.#link.begin(messageKinds.outcome, this.route.id, id);
    writeOutcome(
      writer,
      outcome.kind === "count" ? { number: this.route.number, ...outcome } : outcome,
    );
  }

  query(id: number, call: QueryCall): void {
    if (this.replica() === undefined) return;
    const cancelled = call.waitMs > 0 ? new AbortController() : undefined;
    if (cancelled !== undefined) this.#queries.set(id, cancelled);
    const finish = (kind: number, value: unknown): void => {
      this.#queries.delete(id);
      if (cancelled?.signal.aborted !== true) this.send(kind, id, value);
    };
    void this.route.queryLocally(call, cancelled?.signal).then(
      (answer) => finish(messageKinds.answer, answer),
      (error: unknown) => {
        // The gateway retries at another host once it learns that this route is closed.
        if (cancelled?.signal.aborted === true) this.#queries.delete(id);
        else if (error instanceof RouteChanged) this.#close();
        else if (this.replica() !== undefined) finish(messageKinds.failure, outcomeOf(error));
      },
    );
  }

  cancel(id: number): void {
    this.#queries.get(id)?.abort(new RouteChanged());
  }

  watch(id: number, source: WorkSource): void {
    if (this.replica() === undefined) return;
    const interest: Interest = { id, source, state: "new", sent: "" };
    this.#interests.set(id, interest);
    if ("queue" in source) this.#byQueue.set(source.queue, interest);
    else this.#ofKinds.add(interest);
    this.#takeBarrier(interest);
  }

  unwatch(id: number): void {
    const interest = this.#interests.get(id);
    if (interest === undefined) return;
    this.#interests.delete(id);
    this.#changed.delete(interest);
    if ("queue" in interest.source) this.#byQueue.delete(interest.source.queue);
    else this.#ofKinds.delete(interest);
  }

  /** The queue may have more ready tasks, or was deleted. Called while an operation is applied. */
  queueChanged(queue: string): void {
    const interest = this.#byQueue.get(queue);
    if (interest !== undefined) this.#change(interest);
  }

  /** Retries the read barriers that failed, for example because there was no leader. */
  tick(): void {
    if (this.replica() === undefined) return;
    if (this.#seen.partition !== this.route.local) this.#parts.mark(this);
    for (const interest of this.#interests.values())
      if (interest.state === "new") this.#takeBarrier(interest);
  }

  /** Sends the hints. They follow this turn's outcomes, so they reflect its pops. */
  flush(): void {
    const partition = this.replica();
    if (partition === undefined) return;
    const { position } = partition;
    const refuses =
      partition.admission.admit(growthRanks.none) !== undefined ||
      partition.admission.refusal?.disk?.isAtEnd === true;
    if (partition !== this.#seen.partition)
      for (const interest of this.#interests.values()) this.#changed.add(interest);
    else if (position !== this.#seen.position || refuses !== this.#seen.refuses)
      for (const interest of this.#ofKinds) this.#changed.add(interest);
    this.#seen = { partition, position, refuses };
    for (const interest of this.#changed)
      if (interest.state === "hinted") this.#hint(interest, partition);
    this.#changed.clear();
  }

  send(kind: number, id: number, value: unknown): void {
    if (this.#isOpen) writeValue(this.#link.begin(kind, this.route.id, id), value);
  }

  #close(): void {
    if (!this.#isOpen) return;
    this.end();
    this.#link.begin(messageKinds.closed, this.route.id, this.#parts.opening).u32(this.#acceptedId);
  }

  /** After a pop, the gateway needs the new ready count, and local waiters may owe it a turn. */
  #sinkOf(bytes: Buffer): OutcomeSink {
    if (bytes[4] !== operationCodes.queuePop) return this;
    const reader = new OperationReader();
    reader.open(bytes, 0);
    const queue = nameText(readName(reader));
    return {
      settle: (id, outcome) => {
        this.settle(id, outcome);
        this.queueChanged(queue);
        if (outcome.kind === "tasks" && this.route.local !== undefined)
          this.route.waiters.poppedElsewhere(queue, outcome.tasks.length);
      },
    };
  }

  #takeBarrier(interest: Interest): void {
    interest.state = "barrier";
    void this.replica()
      ?.barrier()
      .then(
        () => {
          interest.state = "hinted";
          if (this.#interests.has(interest.id)) this.#change(interest);
        },
        (error: unknown) => {
          if (!(error instanceof TrubaError)) throw error;
          interest.state = "new";
        },
      );
  }

  #change(interest: Interest): void {
    this.#changed.add(interest);
    this.#parts.mark(this);
  }

  #hint(interest: Interest, { stack, time }: Partition): void {
    const { source } = interest;
    const missing = missingIn(stack, source);
    // The oldest session is taken first, so one that cannot be taken would starve other partitions.
    const offersSessions = "kinds" in source && !missing && !this.#seen.refuses;
    const hint: Hint = {
      missing,
      ready: "queue" in source ? stack.queues.readyCount(source.queue) : 0,
      mayPrefetch: "queue" in source && stack.queues.mayPrefetchNext(source.queue),
      dueMs: offersSessions ? stack.sessions.nextStored(source.kinds, time.now()) : Infinity,
    };
    const text = `${missing?.code} ${hint.ready} ${hint.mayPrefetch} ${hint.dueMs}`;
    if (text !== interest.sent) this.send(messageKinds.hint, interest.id, hint);
    interest.sent = text;
  }
}
