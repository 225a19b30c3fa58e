/**
 * The promises of docs/reference/handlers.md about sessions, checked against the requests that nodes
 * post.
 */
import { must } from "../../../src/base/assert.ts";
import { sessionSlot } from "../../../src/machines/sessions/session-id.ts";
import type { Node } from "../../../src/node/node.ts";
import { partitionOfSlot } from "../../../src/slots/slots.ts";
import type { SessionHandle } from "../../../src/protocol/verbs/requests.ts";
import { type Posted, progressOf, recordsAt } from "../workloads/simulated-handler.ts";
import { Violation } from "../violation.ts";

/** One epoch of a session. Times are the stamps that the node had applied. */
interface Delivery {
  readonly node: Node;
  readonly firstPostMs: number;
  lastPostMs: number;
  /** The delay that the handler's last answer asked for. */
  askedMs: number;
  /** The earliest time of the next delivery. Set once the store is acknowledged. */
  notBeforeMs?: number;
}

export class HandlerChecks {
  /** Session → epoch → delivery. */
  readonly #sessions = new Map<string, Map<number, Delivery>>();
  readonly #idOfStep = new Map<string, string>();
  readonly #ids = new Set<string>();

  /** `askedMs`: the delay that the answer asks for. Throws Violation. */
  posted(node: Node, id: string, posted: Posted, askedMs: number): void {
    const { job, step } = progressOf(posted);
    if ("task" in posted) return this.#checkId(`task ${posted.task}`, id);
    const { session, epoch } = posted;
    this.#checkId(`${session} epoch ${epoch} step ${step}`, id);
    const { partitions } = node;
    const partition = must(partitions[partitionOfSlot(sessionSlot(session), partitions.length)]);
    const refuse = (text: string): never => {
      throw new Violation(partition.id, `handlers: ${session} in epoch ${epoch} ${text}`);
    };
    const records = posted.records.map(({ text }) => text).join();
    if (records !== recordsAt(job, step).join()) refuse(`is posted with the records ${records}`);
    const sessions = partition.hasState ? partition.stack.sessions : undefined;
    const active = sessions?.read("session.list", { state: "active" }).sessions ?? [];
    if (sessions && active.some((one) => one.session === session && one.epoch === epoch)) {
      const { answer, reads } = partition.answers.collect(() =>
        sessions.read("session.get", { session }),
      );
      const durable = answer.records.join();
      // Of the records that are not cached, only the lengths are known at once.
      if (reads === undefined ? durable !== records : durable.length !== records.length)
        refuse(`is posted with ${records}, but the log has ${durable}`);
    }
    const epochs = this.#sessions.get(session) ?? new Map<number, Delivery>();
    const firstPostMs = partition.timestamp;
    const delivery = epochs.get(epoch) ?? { node, firstPostMs, lastPostMs: 0, askedMs };
    if (delivery.node !== node) refuse("is posted by two nodes");
    delivery.lastPostMs = partition.timestamp;
    delivery.askedMs = askedMs;
    this.#sessions.set(session, epochs.set(epoch, delivery));
  }

  /**
   * Records that a node's store was acknowledged. `backoffMs` is the minimum delay if the store
   * follows a failure.
   */
  stored({ session, epoch }: SessionHandle, backoffMs: number | undefined): void {
    const delivery = must(this.#sessions.get(session)?.get(epoch));
    delivery.notBeforeMs = delivery.lastPostMs + (backoffMs ?? delivery.askedMs);
  }

  /** Throws Violation if a session was redelivered before it was due. */
  checkNoneEarly(): void {
    for (const [session, epochs] of this.#sessions) {
      let notBeforeMs = 0;
      for (const [epoch, delivery] of [...epochs].sort(([a], [b]) => a - b)) {
        const earlyMs = notBeforeMs - delivery.firstPostMs;
        if (earlyMs > 0)
          throw new Violation(-1, `handlers: ${session} in epoch ${epoch} is ${earlyMs} ms early`);
        notBeforeMs = delivery.notBeforeMs ?? notBeforeMs;
      }
    }
  }

  #checkId(step: string, id: string): void {
    const known = this.#idOfStep.get(step);
    if (known === undefined && this.#ids.has(id))
      throw new Violation(-1, `handlers: ${step} has the webhook-id of another step`);
    if (known !== undefined && known !== id)
      throw new Violation(-1, `handlers: ${step} is sent again with another webhook-id`);
    this.#idOfStep.set(step, id);
    this.#ids.add(id);
  }
}
