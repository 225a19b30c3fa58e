/** Reads a database as the lines of an export. */
import { isUtf8 } from "node:buffer";
import { errorText, hasCode } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import { without } from "../../../base/present.ts";
import { isBytes } from "../../../base/realm.ts";
import type { QueueStats } from "../../../protocol/results/queue-results.ts";
import type { PeekedTask, RequestOf } from "../../../protocol/verbs/requests.ts";
import { partitionOfSlot, slotOfName } from "../../../slots/slots.ts";
import type { NodeClient } from "../../library-client.ts";
import { partitionsCommand, partitionsCountIn } from "../../partitions-count.ts";
import { type Line, type LineType, shownBytes } from "./export-format.ts";
import {
  documentsOf,
  queuesOf,
  recordKeysOf,
  runsOf,
  schedulesOf,
  sessionsOf,
  tasksOf,
  unlessGone,
} from "./listings.ts";

/** Whether `--only` selects the type, or one of the names. */
export type Selection = (type: LineType, ...names: string[]) => boolean;

interface Source extends NodeClient {
  readonly wants: Selection;
}

type Lines = AsyncGenerator<Line>;

export async function* exportedLines(source: Source): Lines {
  yield* queueLines(source);
  yield* sessionLines(source);
  yield* workflowLines(source);
  if (source.wants("record")) yield* recordLines(source);
  yield* documentLines(source);
}

async function* queueLines(source: Source): Lines {
  const { caller, wants } = source;
  const queues: QueueStats[] = [];
  for await (const stats of queuesOf(caller)) queues.push(stats);
  const partitionsCount = partitionsCountIn(await source.command(partitionsCommand));
  // Each partition numbers its own tasks, and has a queue together with its dead letters.
  const taskId = (queue: string, { task }: PeekedTask): string =>
    `${partitionOfSlot(slotOfName(queue), partitionsCount)} ${task}`;
  // A dead letter appears in two queues. It is exported with the one in which it has died.
  const letters = new Set<string>();
  for (const stats of queues) {
    const { queue } = stats;
    if (wants("queue", queue)) yield { type: "queue", ...stats };
    if (!wants("task", queue) || stats.deadLetters === undefined) continue;
    for await (const task of tasksOf(caller, { queue, previewBytes: 0 }))
      if (isLetter(stats, task)) letters.add(taskId(queue, task));
  }
  for (const stats of queues) {
    const { queue } = stats;
    yield* scheduleLines(source, { queue }, queue);
    if (!wants("task", queue)) continue;
    for await (const task of tasksOf(caller, { queue })) {
      const inDeadLetter = isLetter(stats, task) || undefined;
      if (inDeadLetter === undefined && letters.has(taskId(queue, task))) continue;
      const [payload, result] = [task.payload, task.result].map(maybeShown);
      // An imported task gets a new idempotency key.
      yield {
        type: "task",
        queue,
        ...without(task, "idempotencyKey"),
        inDeadLetter,
        payload,
        result,
      };
    }
  }
}

/** A queue knows the time of death only for the tasks that it has kept. */
function isLetter({ deadLetters }: QueueStats, { state, endedAtMs }: PeekedTask): boolean {
  return deadLetters !== undefined && state === "dead" && endedAtMs === undefined;
}

async function* scheduleLines(
  { caller, wants }: Source,
  target: RequestOf<"schedule.list">,
  name: string,
): Lines {
  for await (const { schedule } of schedulesOf(caller, target)) {
    if (!wants("schedule", schedule, name)) continue;
    const found = await caller.call("schedule.get", { schedule, ...target }).catch(unlessGone);
    if (found) yield { type: "schedule", ...found, payload: shownBytes(found.payload) };
  }
}

async function* sessionLines(source: Source): Lines {
  const { caller, wants } = source;
  const { kinds } = await caller.call("session.kinds", {});
  for (const [kind, settings] of new Map(kinds.map((each) => [each.kind, each]))) {
    if (wants("kind", kind)) yield { type: "kind", ...settings };
    yield* scheduleLines(source, { kind }, kind);
    if (!wants("session", kind)) continue;
    for await (const found of sessionsOf(caller, { kind, steps: true })) {
      const records = found.records?.map(shownBytes);
      const signals = found.signals?.map((each) => ({ ...each, record: shownBytes(each.record) }));
      yield { type: "session", ...found, records, signals };
    }
  }
}

async function* workflowLines(source: Source): Lines {
  const { caller, wants } = source;
  for (const settings of (await caller.call("workflow.definitions", {})).workflows) {
    const { workflow } = settings;
    if (wants("workflow", workflow)) yield { type: "workflow", ...settings };
    yield* scheduleLines(source, { workflow }, workflow);
    if (!wants("run", workflow)) continue;
    for await (const listed of runsOf(caller, workflow))
      yield* await completed({ type: "run", ...listed }, async () => {
        const run = await caller.call("workflow.get", { workflow, id: listed.id });
        const [input, output] = [run.input, run.output].map(maybeShown);
        const steps = run.steps?.map((step) => ({ ...step, output: maybeShown(step.output) }));
        return { ...run, input, output, steps };
      });
  }
}

async function* recordLines(source: Source): Lines {
  const { command } = source;
  const read = (key: Buffer): Promise<Line[]> => {
    const name = isUtf8(key) ? key.toString() : shownBytes(key);
    return completed({ type: "record", key: name }, async () => {
      const [value, atMs] = await Promise.all([
        command(["GET", key]),
        command(["PEXPIRETIME", key]),
      ]);
      if (!isBytes(value) || atMs === -2) return undefined;
      return { expiresAtMs: atMs === -1 ? undefined : atMs, value: shownBytes(value) };
    });
  };
  for await (const keys of recordKeysOf(source))
    for (let at = 0; at < keys.length; at += limits.exportReadsCount) {
      const lines = await Promise.all(keys.slice(at, at + limits.exportReadsCount).map(read));
      yield* lines.flat();
    }
}

async function* documentLines({ caller, wants }: Source): Lines {
  for await (const document of documentsOf(caller))
    if (wants("document", document))
      yield* await completed({ type: "document", document }, async () => {
        const { text } = await caller.call("doc.get", { document });
        // Every database lists that one.
        if (document === "default" && text === "{}") return undefined;
        return { value: { json: JSON.parse(text) as unknown } };
      });
}

/** The line with the fields that `read` returns, or with its damage. None if the item is gone. */
async function completed(line: Line, read: () => Promise<object | undefined>): Promise<Line[]> {
  const fields = await read().catch((error: unknown) => {
    const isDamage = hasCode(error, "DATADAMAGED") || hasCode(error, "DOCUMENTDAMAGED");
    return isDamage ? { damaged: errorText(error) } : unlessGone(error);
  });
  return fields === undefined ? [] : [{ ...line, ...fields }];
}

function maybeShown(value: Uint8Array | string | null | undefined): unknown {
  return value === null || value === undefined ? undefined : shownBytes(value);
}
