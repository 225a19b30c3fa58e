/**
 * Executes the requests of the verb table on a node. Writes and atomic groups go through the log,
 * reads wait for a read barrier, and takes block without polling.
 *
 * A write passes `call` (a promise), `submit` (a callback) and `submitOperation`; a group passes
 * `atomic`, `submitAtomic` and `submitOperations`. The client port needs a write's slot to keep its
 * order, so it builds the operation first and enters at the last step.
 */
import { offAbort, onAbort } from "../../base/abort.ts";
import { must } from "../../base/assert.ts";
import type { Clock } from "../../base/time/clock.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { type Random, randomHex } from "../../base/random.ts";
import type { DocumentService } from "../../documents/vocabulary.ts";
import { canonicalRequestId, withoutChecksum } from "../../protocol/request-id-spelling.ts";
import type { Operation, AtomicOperations } from "../../machines/operation.ts";
import type { Outcome } from "../../machines/outcome.ts";
import type { Owner } from "../../machines/owner.ts";
import { goesBack } from "../../machines/workflows/retry/cut.ts";
import { slotOfRun } from "../../machines/workflows/run-row.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import type { LogClock } from "../../partition/log-clock.ts";
import type { PipelineLoad } from "../../partition/batch-builder.ts";
import type { Partition } from "../../partition/partition.ts";
import type { RequestIdBudget } from "../../partition/request-id-budget.ts";
import type { WorkSource } from "../../partition/work-view.ts";
import { isTag } from "../../protocol/text-formats.ts";
import { partitionOfSlot, slotOf, slotOfAscii } from "../../slots/slots.ts";
import { checked } from "../../protocol/verbs/request-check.ts";
import {
  type AnyRequest,
  type DocumentRequest,
  holdsWork,
  isDocumentVerb,
  type RequestOf,
  type ResponseOf,
  type Verb,
} from "../../protocol/verbs/requests.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";
import { cacheMiss } from "../../values/answer-values.ts";
import { AllPartitionsSink } from "./all-partitions-sink.ts";
import { declare, isDeclaration } from "./declaration.ts";
import { callDocument } from "./request-document.ts";
import { kindOf, operationOf, responseOf } from "./request-operation.ts";
import { isMiss, queryRequest, readRequest, slotOfRequest } from "./request-read.ts";
import { lacksTag, requestIdOf, tagOfId, tagOfRequest } from "./request-tags.ts";
import { type OwnerListener, Owners } from "./owners.ts";
import { Backpressure } from "./backpressure.ts";
import type { PartitionRoute } from "../routing/route.ts";
import { checkSharedSlots } from "./shared-slots.ts";
import { Sweep } from "./sweep.ts";
import { WorkDispatcher } from "./work-dispatcher.ts";
import { ask } from "./workflow-ask.ts";
import { deleteWorkflow } from "./workflow-deletion.ts";
import { emit } from "./workflow-emit.ts";
import { goBack } from "./workflow-going-back.ts";
import { Watches } from "./watches.ts";

export interface RequestContext {
  readonly owner: Owner;
  /** Makes a write take effect exactly once (P3). */
  readonly requestId?: string | undefined;
  /** The default tag for a new session or run, taken from its atomic group. */
  readonly tag?: string | undefined;
  /** Cancels the wait. An operation that is already in the log is still applied. */
  readonly signal?: AbortSignal | undefined;
  /** For reads: `local` skips the read barrier unless nothing is found. Default `linearizable`. */
  readonly consistency?: "linearizable" | "local" | undefined;
  /** The response crosses a network, so a large page of a document's history ends early. */
  readonly isRemote?: boolean;
}

/** The parts of the node that requests use. */
export interface RequestedNode {
  /** The partitions by number. The objects may be replaced, so look them up on each use. */
  readonly replicas: { readonly partitions: readonly Partition[]; readonly logClock: LogClock };
  readonly routes: readonly PartitionRoute[];
  readonly clock: Clock;
  readonly random: Random;
  readonly identity: { readonly nodeId: number };
  readonly incarnation: number;
  readonly idRoom: RequestIdBudget;
  /** The pending operations of all partitions. */
  readonly load: PipelineLoad;
  readonly pipelineMaxBytes: number;
  /** Set if the log is in a database. */
  readonly database?: { inboxBarrier(): Promise<void> } | undefined;
  /** Whether no other node accepts writes, so that the local state has every acknowledged write. */
  isAlone(): boolean;
  /** The feature level that the partitions have, or are about to get. */
  clusterLevel(): number;
  /** The number of nodes that are guaranteed to hold a committed write. */
  replicaCount(): number;
  documents(): DocumentService;
}

export class Requests {
  readonly takes: WorkDispatcher;
  readonly owners: Owners;
  readonly watches: Watches;
  /** Backpressure. A caller that submits operations directly must check it first. */
  readonly capacity: Backpressure;
  readonly #node: RequestedNode;

  constructor(node: RequestedNode) {
    this.#node = node;
    this.owners = new Owners(
      { node: node.identity.nodeId, incarnation: node.incarnation },
      node.routes,
      node.clock,
      () => this.logTimeMs,
    );
    const refuses = (): boolean => node.routes.every(({ refusesWrites }) => refusesWrites);
    this.capacity = new Backpressure(node.load, refuses, node.pipelineMaxBytes, node.routes);
    this.watches = new Watches(node.clock, (slot) => this.routeOf(slot));
    this.takes = new WorkDispatcher({
      clock: node.clock,
      routes: node.routes,
      submit: (operation, sink, tag) => this.submitOperation(operation, sink, tag),
      holds: (owner, partition) => this.owners.mayHold(owner, partition),
      notify: (owner, notice) => this.owners.deliverNotice(owner, notice),
      isLate: (owner, wake) => this.owners.isLate(owner, wake),
      asksForTasks: (owner, queue) => this.owners.asksForTasks(owner, queue),
    });
  }

  get isAlone(): boolean {
    return this.#node.isAlone();
  }

  /** The feature level that every partition has applied here. */
  get level(): number {
    return this.#node.routes.reduce((least, { level }) => Math.min(least, level), Infinity);
  }

  /** The log time, which measures leases and expiries and is reported to clients. */
  get logTimeMs(): number {
    return must(this.#node.replicas.partitions[0]).time.now();
  }

  /** Calls `listener` whenever log time jumps. */
  onTimeJump(listener: () => void): void {
    this.#node.replicas.logClock.watch(listener);
  }

  /** The capacity for request ids. While it is full, requests with an id should wait. */
  get idRoom(): RequestIdBudget {
    return this.#node.idRoom;
  }

  /** Creates the owner for a new connection. */
  openOwner(listener?: OwnerListener): Owner {
    return this.owners.open(listener);
  }

  /** Releases a closed connection's work. Its waiting takes must already be cancelled. */
  closeOwner(owner: Owner, isOrderly = false): void {
    this.owners.close(owner, isOrderly);
  }

  /** Executes one request. Rejects with TrubaError, or with the signal's reason. */
  call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    context: RequestContext,
  ): Promise<ResponseOf<V>>;
  call(verb: Verb, request: RequestOf<Verb>, context: RequestContext): Promise<object> {
    if (isDocumentVerb(verb)) {
      const node = { documents: this.#node.documents(), clock: this.#node.clock };
      return callDocument(node, { verb, request } as DocumentRequest, context);
    }
    if (kindOf(verb) === "read") return this.#callRead(verb, request, context);
    const { requestId, signal } = context;
    if (requestId !== undefined && signal?.aborted !== true && this.idRoom.isFull(requestId))
      return this.idRoom.wait().then(() => this.#callWrite(verb, request, context));
    return this.#callWrite(verb, request, context);
  }

  async #callRead(verb: Verb, request: RequestOf<Verb>, context: RequestContext): Promise<object> {
    const { signal } = context;
    signal?.throwIfAborted();
    const isLocal = context.consistency === "local" && !("waitMs" in request);
    const asked = { verb, request } as AnyRequest;
    const { routes, database } = this.#node;
    // An SQL transaction that has just committed may have pushed a task with this key.
    if (database !== undefined && verb === "queue.task" && "key" in request)
      await database.inboxBarrier();
    if (isLocal)
      try {
        const response = await queryRequest(asked, routes, { isLocal, signal });
        if (!isMiss(response)) return response;
      } catch (error) {
        if (!isMiss(error)) throw error;
      }
    if (asked.verb === "queue.task") return this.watches.task(asked.request, signal);
    if (asked.verb === "workflow.result") return this.watches.result(asked.request, signal);
    if (asked.verb === "workflow.answer") return this.watches.answer(asked.request, signal);
    if (asked.verb === "workflow.events") return this.watches.output(asked.request, signal);
    if (asked.verb === "queue.deaths") return this.watches.deaths(asked.request, signal);
    if (asked.verb === "queue.events") return this.watches.events(asked.request, signal);
    try {
      if (this.isAlone) return readRequest(asked, routes);
    } catch (error) {
      if (error !== cacheMiss) throw error;
    }
    return queryRequest(asked, routes, { signal });
  }

  #callWrite(verb: Verb, request: RequestOf<Verb>, context: RequestContext): Promise<object> {
    const { signal } = context;
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      let giveUp: (() => void) | undefined;
      const { capacity } = this;
      const abort = (): void => {
        capacity.leave(begin);
        giveUp?.();
        reject(signal?.reason as Error);
      };
      const settle = (_tag: number, outcome: Outcome): void => {
        offAbort(signal, abort);
        if (signal?.aborted === true && kindOf(verb) === "take")
          return this.takes.giveBack(request, outcome);
        try {
          resolve(responseOf(verb, outcome, this.#node.replicaCount()));
        } catch (error) {
          reject(error);
        }
      };
      const begin = (): void => {
        try {
          giveUp = this.submit(verb, request, context, { settle }, 0);
        } catch (error) {
          offAbort(signal, abort);
          reject(error);
        }
      };
      onAbort(signal, abort);
      if (
        !capacity.isTight ||
        capacity.admits(begin, this.#destinationOf([{ verb, request } as AnyRequest]))
      )
        begin();
    });
  }

  /**
   * Runs writes, and reads of single records, as one atomic group. Rejects with TrubaError:
   * EXECABORT, with a `GroupRefusal` as cause, when nothing was applied.
   */
  async atomic(
    requests: readonly AnyRequest[],
    context: RequestContext,
  ): Promise<readonly object[]> {
    if (requests.length === 0) return [];
    if (context.requestId !== undefined && this.idRoom.isFull(context.requestId))
      await this.idRoom.wait();
    const outcome = await new Promise<Outcome>((resolve, reject) => {
      const begin = (): void => {
        try {
          this.submitAtomic(requests, context, { settle: (_tag, settled) => resolve(settled) }, 0);
        } catch (error) {
          reject(error);
        }
      };
      if (!this.capacity.isTight || this.capacity.admits(begin, this.#destinationOf(requests)))
        begin();
    });
    if (outcome.kind === "aborted") {
      const { index, code, text } = outcome;
      const message = `operation ${index} was rejected, so nothing was applied: ${code} ${text}`;
      throw new TrubaError("EXECABORT", message, { cause: { index, code, text } });
    }
    if (outcome.kind === "group")
      return outcome.outcomes.map((each, i) =>
        responseOf(must(requests[i]).verb, each, this.#node.replicaCount()),
      );
    return [responseOf(must(requests[0]).verb, outcome, this.#node.replicaCount())];
  }

  /**
   * Like {@link atomic}, but passes the outcome (`group`, `aborted` or `error`) to `sink`. Throws
   * TrubaError for a bad request.
   */
  submitAtomic(
    requests: readonly AnyRequest[],
    context: RequestContext,
    sink: OutcomeSink,
    tag: number,
  ): void {
    if (requests.length > limits.groupMaxOperations)
      throw new TrubaError(
        "TOOLARGE",
        `the group has ${requests.length} operations; the limit is ${limits.groupMaxOperations}`,
      );
    const operations = requests.map((each, index) =>
      this.#atomicOperation(each, index, requests, context),
    );
    const group = { count: operations.length, operations: () => operations };
    this.submitOperations(this.#slotOfAtomic(operations), group, sink, tag, requestIdOf(context));
  }

  /** Like {@link submitOperation}, for an atomic group in the partition of `slot`. */
  submitOperations(
    slot: number,
    group: AtomicOperations,
    sink: OutcomeSink,
    tag: number,
    requestId?: Buffer,
  ): void {
    const route = this.routeOf(slot);
    function* operations(): Iterable<Operation> {
      for (const operation of group.operations()) {
        if (operation.dueTasks !== undefined) route.waiters.notePush(operation.dueTasks);
        yield operation;
      }
    }
    route.submitAtomic({ count: group.count, operations }, sink, tag, requestId);
  }

  /**
   * Submits a write or a take. The outcome goes to `sink`, immediately if it is a rejection.
   * Returns a cancel function for a request that waits. Throws TrubaError for a bad request.
   */
  submit(
    verb: Verb,
    request: RequestOf<Verb>,
    context: RequestContext,
    sink: OutcomeSink,
    tag: number,
  ): (() => void) | undefined {
    const asked = { verb, request } as AnyRequest;
    if (asked.verb === "queue.pop") return this.takes.pop(asked.request, context.owner, sink, tag);
    if (asked.verb === "session.take")
      return this.takes.take(asked.request, context.owner, sink, tag);
    if (asked.verb === "workflow.ask")
      return ask(asked.request, {
        requestId: requestIdOf(context),
        random: this.#node.random,
        routeOf: (slot) => this.routeOf(slot),
        settle: (outcome) => sink.settle(tag, outcome),
      });
    if (asked.verb === "workflow.emit") {
      void emit(asked.request, (slot) => this.routeOf(slot)).then((outcome) =>
        sink.settle(tag, outcome),
      );
      return undefined;
    }
    if (asked.verb === "workflow.retry" && goesBack(asked.request)) {
      const { request: retry } = checked(asked);
      const gone = goBack(retry, this.routeOf(slotOfRun(retry.id)), requestIdOf(context));
      void gone.then((outcome) => sink.settle(tag, outcome));
      return undefined;
    }
    if (isDeclaration(asked)) {
      const level = Math.max(this.level, this.#node.clusterLevel());
      declare(
        checked(asked),
        { routes: this.#node.routes, level, sink, tag },
        requestIdOf(context),
      );
      return undefined;
    }
    const operation = this.operation(verb, request, context.owner, context);
    const requestId = requestIdOf(context);
    if (asked.verb === "workflow.delete") {
      const deleted = deleteWorkflow(asked.request, { operation, requestId }, this.#node.routes);
      void deleted.then((outcome) => sink.settle(tag, outcome));
      return undefined;
    }
    if (verbs[verb].traits.partition === "all") {
      const everywhere = new AllPartitionsSink(this.#node.routes.length, sink, tag);
      for (const route of this.#node.routes) route.submit(operation, everywhere, 0, requestId);
      return undefined;
    }
    if (
      asked.verb === "queue.purge" ||
      asked.verb === "queue.revive" ||
      asked.verb === "queue.retry"
    ) {
      const route = this.routeOf(operation.slot);
      new Sweep({ asked: checked(asked), route, clock: this.#node.clock, sink, tag }).begin(
        operation,
        requestId,
      );
      return undefined;
    }
    this.submitOperation(operation, sink, tag, requestId);
    return undefined;
  }

  /** Passes an operation to its partition. It is encoded at once, so the caller may reuse it. */
  submitOperation(operation: Operation, sink: OutcomeSink, tag: number, requestId?: Buffer): void {
    const { slot, dueRun, dueTasks } = operation;
    const route = this.routeOf(slot);
    route.submit(operation, sink, tag, requestId);
    // A waiting worker's take or pop then shares the entry, which saves a commit.
    if (dueRun !== undefined) route.waiters.expectRun(dueRun);
    if (dueTasks !== undefined) route.waiters.notePush(dueTasks);
  }

  /**
   * Converts a write or a single-record read to an operation, and records where it may leave the
   * owner holding work. Throws TrubaError.
   */
  operation(
    verb: Verb,
    request: RequestOf<Verb>,
    owner: Owner,
    context?: Pick<RequestContext, "tag" | "requestId">,
  ): Operation {
    const asked = { verb, request } as AnyRequest;
    // Generate a tag only if it is needed, which is rare.
    const tag = lacksTag(asked) ? this.#tagFor(context ?? {}) : "";
    const operation = operationOf(asked, { owner, tag });
    checkSharedSlots(asked, this.#node.routes.length);
    if (holdsWork(verb, request)) this.owners.mayHold(owner, this.routeOf(operation.slot).id);
    return operation;
  }

  /** Whether {@link barrier}, {@link read} and {@link find} may be used now for this scope. */
  isLocal(slot: number | "all"): boolean {
    if (slot !== "all") return this.routeOf(slot).local !== undefined;
    return this.#node.routes.every(({ local }) => local !== undefined);
  }

  /**
   * Resolves once the local state has every write acknowledged before the call. Returns `undefined`
   * if it already does. Rejects with TrubaError NOTLEADER, NOQUORUM or STOPPED.
   */
  barrier(slot: number | "all"): Promise<void> | undefined {
    if (this.isAlone) return undefined;
    if (slot !== "all") return this.routeOf(slot).barrier();
    return Promise.all(this.#node.routes.map((route) => route.barrier())).then(() => {});
  }

  /** Reads the current local state, without a barrier. Throws TrubaError or `cacheMiss`. */
  read(verb: Verb, request: RequestOf<Verb>): object {
    return readRequest({ verb, request } as AnyRequest, this.#node.routes);
  }

  /** Like {@link read}, but returns `undefined` for a missing record, queue, task or session. */
  find(verb: Verb, request: RequestOf<Verb>): object | undefined {
    try {
      const response = this.read(verb, request);
      return isMiss(response) ? undefined : response;
    } catch (error) {
      if (isMiss(error)) return undefined;
      throw error;
    }
  }

  /** Rejects with TrubaError NOQUEUE or NOKIND if the source of a subscription is missing. */
  checkSubscription(source: WorkSource): Promise<void> {
    return this.takes.check(source);
  }

  /** The slot that a request touches. Throws TrubaError for a bad request. */
  slot(verb: Verb, request: RequestOf<Verb>): number | "all" {
    return slotOfRequest({ verb, request } as AnyRequest);
  }

  /** The partition of a write or group, if it has a valid key. */
  #destinationOf(requests: readonly AnyRequest[]): PartitionRoute | undefined {
    const keyed = requests.find((each) => !lacksTag(each));
    try {
      const slot = keyed === undefined ? "all" : slotOfRequest(keyed);
      return slot === "all" ? undefined : this.routeOf(slot);
    } catch {
      // The same error rejects the request when it is submitted.
      return undefined;
    }
  }

  #atomicOperation(
    asked: AnyRequest,
    index: number,
    requests: readonly AnyRequest[],
    context: RequestContext,
  ): Operation {
    const kind = kindOf(asked.verb);
    if (kind !== "write" && asked.verb !== "record.get")
      throw new TrubaError(
        "NOTSUPPORTED",
        `request ${index} is ${asked.verb}, which is not allowed in an atomic group`,
      );
    if (!lacksTag(asked)) return this.operation(asked.verb, asked.request, context.owner);
    const tag = requests.map(tagOfRequest).find((each) => each !== undefined);
    return this.operation(asked.verb, asked.request, context.owner, { ...context, tag });
  }

  /** The tag of a new session or run, which an atomic group takes from one of its other keys. */
  #tagFor(context: Pick<RequestContext, "tag" | "requestId">): string {
    const { tag } = context;
    // A key need not be a valid tag. With one partition, a new tag serves as well.
    const isUsable = tag !== undefined && (this.#node.routes.length > 1 || isTag(tag));
    return isUsable ? tag : this.newTag(context);
  }

  #slotOfAtomic(operations: readonly Operation[]): number {
    const first = must(operations[0]).slot;
    const partition = this.routeOf(first);
    const other = operations.findIndex(({ slot }) => this.routeOf(slot) !== partition);
    if (other < 0) return first;
    throw new TrubaError(
      "CROSSSLOT",
      `requests 0 and ${other} of the group are on different partitions; give their keys the same {tag}, or use a database with one partition`,
    );
  }

  routeOf(slot: number): PartitionRoute {
    const { routes } = this.#node;
    return must(routes[partitionOfSlot(slot, routes.length)]);
  }

  /** Picks a tag for a new session. Using the request id sends a retry to the same partition. */
  newTag(context: Pick<RequestContext, "requestId">): string {
    if (context.requestId === undefined) return this.#randomTag();
    const requestId = withoutChecksum(context.requestId);
    const plain = canonicalRequestId(requestId);
    // Version 0.3.0 derived the tag from the request id without normalizing it.
    const released = plain === requestId ? undefined : tagOfId(requestId);
    if (released === undefined) return tagOfId(plain);
    const { local } = this.routeOf(slotOf(Buffer.from(released, "latin1")));
    return local?.serves === true && local.stack.releasedOnce.has(requestId)
      ? released
      : tagOfId(plain);
  }

  /** Avoids the partitions without a majority, unless nearly all lack one. */
  #randomTag(): string {
    for (let tries = 1; ; tries++) {
      const tag = randomHex(this.#node.random, 4);
      if (tries === 32 || !this.routeOf(slotOfAscii(tag)).isUnavailable) return tag;
    }
  }
}
