/**
 * One connection's subscriptions. Items are pushed between replies (RESP3), up to the credit.
 *
 *     >3 truba.tasks    <id> <array of tasks>
 *     >3 truba.sessions <id> <array of sessions>
 *     >3 truba.events   <id> <array of QUEUE.EVENTS replies>
 *     >3 truba.result   <id> <array of at most one result or answer>         only once
 *     >3 truba.deaths   <id> <array of one map with the queue's name>        only once
 *     >3 truba.output   <id> <array of WORKFLOW.EVENTS replies>
 *     >3 truba.document <id> <event>            a map: see protocol/verbs/document-fields.ts
 *     >2 truba.notice   <notice>                after SUBSCRIPTION.NOTICES: see protocol/notice.ts
 *     >4 truba.ended    <id> <code> <text>      the subscription's last push
 *
 * Documents need no credit: a slow client gets one snapshot once it has caught up (P8).
 *
 * A client whose unread pushes exceed the output limits is disconnected, and its items are
 * released.
 */
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { YoungMap } from "../../base/young-map.ts";
import type { DocumentListener, DocumentWatch } from "../../documents/vocabulary.ts";
import type { ItemsSink, TakeSubscription } from "../../node/requests/work-dispatcher.ts";
import type { Notice } from "../../protocol/notice.ts";
import type { DeliveredTask } from "../../protocol/verbs/requests.ts";
import type { RespWriter } from "../../protocol/resp/resp-writer.ts";
import type { ClientConnection } from "./client-connection.ts";
import { writeCompactTasks, writeDocumentAnswer, writeResponse } from "./response-writer.ts";

export type PushKind = `truba.${"tasks" | "sessions" | "events" | "result" | "output" | "deaths"}`;

export class Subscriptions {
  readonly #open = new YoungMap<number, TakeSubscription>();
  /** The ids in `#open` that await the result or the events of a run. */
  readonly #results = new Set<number>();
  /** The ids of the subscriptions to events that found the output buffer full. */
  readonly #paused = new Set<number>();
  readonly #watches = new Set<DocumentWatch>();
  /** Whether a document watch is paused because the output buffer was full. */
  #held = false;
  readonly #reply: RespWriter;
  readonly #client: ClientConnection;
  #nextId = 1;

  constructor(reply: RespWriter, client: ClientConnection) {
    this.#reply = reply;
    this.#client = client;
  }

  get count(): number {
    return this.#open.size;
  }

  /** `kind` names the pushes. Returns the id before anything is pushed. Throws TrubaError. */
  open(
    kind: PushKind,
    begin: (sink: ItemsSink<object>) => TakeSubscription,
    isCompact = false,
  ): number {
    const isResult = kind === "truba.result";
    const isOfRun = isResult || kind === "truba.output";
    this.#mustHaveRoom(isOfRun);
    const id = this.#nextId++;
    const subscription = begin({
      items: (items) => {
        this.#push(3, kind, id);
        if (isCompact) writeCompactTasks(items as readonly DeliveredTask[], this.#reply);
        // Thousands of large results at once would exceed the limit that closes the connection.
        else writeResponse(isResult && this.#client.full ? [] : items, this.#reply);
        this.#client.mark();
        if (isResult) this.#forget(id);
        if (isOfRun || kind === "truba.events") this.#client.flushSoon();
      },
      isFull: () => {
        const { full } = this.#client;
        if (full) this.#paused.add(id);
        return full;
      },
      ended: (error) => {
        this.#end(id, error);
        // The node may not run another turn that flushes the push.
        this.#client.flush();
      },
    });
    this.#open.set(id, subscription);
    if (isOfRun) this.#results.add(id);
    return id;
  }

  /** Watches a document. Returns its id, before anything is pushed. Throws TrubaError. */
  watch(begin: (listener: DocumentListener) => DocumentWatch): number {
    this.#mustHaveRoom();
    const id = this.#nextId++;
    const watch = begin({
      event: (event) => {
        this.#push(3, "truba.document", id);
        writeDocumentAnswer(event, this.#reply);
        this.#client.flushSoon();
      },
      ready: () => {
        if (!this.#client.full) return true;
        this.#held = true;
        return false;
      },
      ended: (error) => {
        this.#watches.delete(watch);
        this.#end(id, error);
        this.#client.flushSoon();
      },
    });
    this.#watches.add(watch);
    this.#open.set(id, {
      credit() {},
      close: () => {
        this.#watches.delete(watch);
        watch.close();
      },
    });
    return id;
  }

  notify(notice: Notice): void {
    this.#reply.push(2);
    this.#reply.bulkText("truba.notice");
    writeResponse(notice, this.#reply);
    this.#client.mark();
  }

  /** Resumes paused subscriptions and document watches if the output buffer has space. */
  resume(): void {
    if ((!this.#held && this.#paused.size === 0) || this.#client.full) return;
    for (const id of this.#paused) this.maybeCredit(id, 0);
    this.#paused.clear();
    this.#held = false;
    for (const watch of this.#watches) watch.resume();
  }

  /** Adds credit to a subscription. Returns false if it does not exist. Throws TrubaError. */
  maybeCredit(id: number, count: number, ahead?: number): boolean {
    const subscription = this.#open.get(id);
    subscription?.credit(count, ahead);
    return subscription !== undefined;
  }

  /** Closes a subscription. Returns it, if it exists. */
  close(id: number): TakeSubscription | undefined {
    const subscription = this.#open.get(id);
    this.#forget(id);
    subscription?.close();
    return subscription;
  }

  closeAll(): void {
    for (const subscription of this.#open.values()) subscription.close();
    this.#open.clear();
    this.#results.clear();
  }

  /** Runs have their own limit, so that many of them never keep a worker from subscribing. */
  #mustHaveRoom(isOfRun = false): void {
    const [count, what, maxCount] = isOfRun
      ? [this.#results.size, "awaited results and followed runs", limits.connectionResultsMaxCount]
      : [
          this.#open.size - this.#results.size,
          "subscriptions",
          limits.connectionSubscriptionsMaxCount,
        ];
    if (count < maxCount) return;
    throw new TrubaError(
      "TOOMANY",
      `the connection has ${count} ${what}; the limit is ${maxCount}`,
    );
  }

  #forget(id: number): void {
    this.#open.delete(id);
    this.#results.delete(id);
    this.#paused.delete(id);
  }

  #end(id: number, error: Error): void {
    this.#forget(id);
    this.#push(4, "truba.ended", id);
    this.#reply.bulkText(error instanceof TrubaError ? error.code : "STOPPED");
    this.#reply.bulkText(errorText(error));
  }

  #push(count: number, kind: string, id: number): void {
    this.#reply.push(count);
    this.#reply.bulkText(kind);
    this.#reply.integer(id);
  }
}
