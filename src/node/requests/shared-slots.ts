/**
 * The names that a request ties together, and that must therefore stay in one partition. With one
 * partition, any names will do. With several, they need the same slot: two other names would share
 * a partition only by chance, so the same program would work for some names and fail for others.
 */
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import { queueNamePattern } from "../../protocol/text-formats.ts";
import type { AnyRequest } from "../../protocol/verbs/requests.ts";
import { tagOfRun } from "../../protocol/workflow-names.ts";
import { slotOfName } from "../../slots/slots.ts";
import { tagOfKey } from "../../slots/tags.ts";

/**
 * The request must be valid, but may have `null` for a field that is not given. Throws TrubaError
 * CROSSSLOT for a move, and otherwise BADVALUE.
 */
export function checkSharedSlots({ verb, request }: AnyRequest, partitionsCount: number): void {
  if (partitionsCount === 1) return;
  if (verb === "queue.move") checkMove(request.queue, request.to ?? request.queue);
  else if (verb === "queue.create" || verb === "queue.alter")
    checkDeadLetter(request.queue, request.deadLetter ?? request.queue);
  else if (verb === "workflow.start") checkRunGroup(request);
  else if (verb === "schedule.create") checkScheduleGroup(request);
}

const reason = "in a database with several partitions";

function checkMove(queue: string, to: string): void {
  if (slotOfName(to) === slotOfName(queue)) return;
  throw new TrubaError(
    "CROSSSLOT",
    `queues "${queue}" and "${to}" must have the same {tag} for a task to move between them ${reason}`,
  );
}

/** A name in the queue's slot for its dead-letter queue, if an obvious one is valid. */
export function deadLetterNameFor(queue: string): string | undefined {
  return [`${queue}.dead`, `{${queue}}.dead`].find(
    (name) => queueNamePattern.test(name) && slotOfName(name) === slotOfName(queue),
  );
}

function checkDeadLetter(queue: string, deadLetter: string): void {
  if (slotOfName(deadLetter) === slotOfName(queue)) return;
  const good = deadLetterNameFor(queue);
  const hint = good === undefined ? "" : `; for example, use ${good}`;
  throw new TrubaError(
    "BADVALUE",
    `deadLetter "${deadLetter}" must have the same {tag} as queue "${queue}" ${reason}${hint}`,
  );
}

function checkRunGroup({ id, group }: Readonly<Partial<Record<"id" | "group", string>>>): void {
  if (typeof id !== "string" || typeof group !== "string" || tagOfRun(id) === group) return;
  throw new TrubaError(
    "BADVALUE",
    `id is ${shown(id)}; ${reason} it must have the run's group as its {tag}, so begin it with {${group}}`,
  );
}

function checkScheduleGroup({
  schedule,
  workflow,
  group,
}: Extract<AnyRequest, { verb: "schedule.create" }>["request"]): void {
  const tag = tagOfKey(schedule);
  if (typeof workflow !== "string" || typeof group !== "string" || group === tag) return;
  throw new TrubaError(
    "BADVALUE",
    `group is ${shown(group)}; ${reason} it must be ${shown(tag)}, the {tag} of the schedule's runs, or else begin the schedule's name with {${group}}`,
  );
}
