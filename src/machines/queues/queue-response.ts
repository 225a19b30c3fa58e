/** Converts the outcomes of queue operations to responses. */
import { assert } from "../../base/assert.ts";
import type { ResponseOf } from "../../protocol/requests.ts";
import type { Outcome } from "../outcome.ts";
import type { QueueVerb } from "./queue-operation.ts";

/** `outcome` comes from an operation of this verb and is not an error. */
export function queueResponse(verb: QueueVerb, outcome: Outcome): ResponseOf<QueueVerb> {
  if (outcome.kind === "queue") return changeResponse(verb, outcome.changed);
  if (outcome.kind === "pushed") return { task: outcome.task, duplicate: outcome.duplicate };
  if (outcome.kind === "tasks") return { tasks: outcome.tasks };
  if (outcome.kind === "count") return { count: outcome.count };
  if (outcome.kind !== "settled") throw new Error(`unexpected outcome ${outcome.kind} for ${verb}`);
  const { settled, lost, leaseEndsAtMs } = outcome;
  return verb === "queue.extend" ? { settled, lost, leaseEndsAtMs } : { settled, lost };
}

function changeResponse(verb: QueueVerb, changed: boolean): ResponseOf<QueueVerb> {
  if (verb === "queue.create") return { created: changed };
  if (verb === "queue.alter") return { altered: changed };
  if (verb === "queue.delete") return { deleted: changed };
  if (verb === "queue.cancel") return { cancelled: changed };
  if (verb === "queue.move") return { moved: changed };
  assert(verb === "queue.pause" || verb === "queue.resume", "unexpected verb for a queue outcome");
  return { changed };
}
