/** Submits the declaration of a queue to its partition, and that of a kind or workflow to all. */
import { TrubaError } from "../../base/errors.ts";
import { maxLevel } from "../../base/feature-level.ts";
import { present } from "../../base/present.ts";
import {
  declarationOf,
  declarationOperation,
  type DeclaringRequest,
} from "../../machines/definitions/declaration-operation.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import type { AnyRequest, Verb } from "../../protocol/verbs/requests.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";
import { partitionOfSlot, slotOfName } from "../../slots/slots.ts";
import type { PartitionRoute } from "../routing/route.ts";
import { AllPartitionsSink } from "./all-partitions-sink.ts";
import { checkSharedSlots } from "./shared-slots.ts";

interface Submission {
  readonly routes: readonly PartitionRoute[];
  readonly level: number;
  readonly sink: OutcomeSink;
  readonly tag: number;
}

export function isDeclaration(asked: AnyRequest): asked is DeclaringRequest {
  const { group, kind } = verbs[asked.verb];
  return group === "definitions" && kind === "admin";
}

/** Throws TrubaError for a bad request. */
export function declare(
  asked: DeclaringRequest,
  { routes, level, sink, tag }: Submission,
  requestId: Buffer | undefined,
): void {
  const declaration = declarationOf(asked);
  const { target, parts } = declaration.head;
  if (asked.verb === "definition.queue")
    checkSharedSlots({ verb: "queue.alter", request: asked.request }, routes.length);
  for (const { schedule, workflow, group } of declaration.schedules) {
    const request = { schedule, ...present({ workflow, group }) };
    checkSharedSlots({ verb: "schedule.create", request }, routes.length);
  }
  // Programs of the previous release name settings too, and their deploy can still be rolled back.
  if (level < maxLevel && parts.schedules === undefined) throw waitsForUpgrade(asked.verb);
  const partitionOf = (slot: number): number => partitionOfSlot(slot, routes.length);
  const own = target.type === "queue" ? partitionOf(slotOfName(target.name)) : undefined;
  const wanted = routes.filter(({ id }) => id === (own ?? id));
  const all = new AllPartitionsSink(wanted.length, sink, tag);
  for (const route of wanted) {
    const operation = declarationOperation(declaration, (slot) => partitionOf(slot) === route.id);
    route.submit(operation, all, 0, requestId);
  }
}

export function waitsForUpgrade(verb: Verb): TrubaError {
  const text = `${verb} needs feature level ${maxLevel}; "truba status" shows when the upgrade finishes`;
  return new TrubaError("NOTSUPPORTED", text);
}
