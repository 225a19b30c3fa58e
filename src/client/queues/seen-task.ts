/** Read-only views of tasks, with payloads, results and progress decoded. */
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import type {
  TaskState,
  FoundTaskFields,
  TaskStatusFields,
} from "../../protocol/results/queue-results.ts";
import type { ResponseOf } from "../../protocol/verbs/requests.ts";
import type { QueueDefinition } from "../definitions.ts";
import {
  jsonOrText,
  rawResults,
  type ReadableValue,
  readable,
  unreadable,
  type ValueCodec,
  withDecoded,
} from "../values.ts";

/** A task as returned by `peek`, without a lease. */
export interface SeenTask<Out> extends FoundTask<Out, never> {
  /** The task's state. */
  readonly state: TaskState;
}

/** A task that a search has found. Unlike a {@link SeenTask}, it may be done. */
export interface FoundTask<Out, Result> extends FoundTaskFields, ReadableValue {
  /** The pushed value. Throws TrubaError BADVALUE if it does not fit the schema, or DATADAMAGED. */
  readonly value: Out;
  /** The result of a done task, if it has one. */
  readonly result?: Result;
  /** The progress that a consumer has reported. */
  readonly progress?: unknown;
}

/** A pending task has the fields of {@link SeenTask}; a task that has ended has `endedAtMs`. */
export interface TaskStatus<Out, Result> extends TaskStatusFields, Partial<ReadableValue> {
  /** The pushed value, while the task can be listed. */
  readonly value?: Out;
  /** The result of a done task, if it has one. */
  readonly result?: Result;
  /** The progress that a consumer has reported. */
  readonly progress?: unknown;
}

interface Encoded {
  readonly payload?: Uint8Array;
  readonly result?: Uint8Array;
  readonly progress?: string;
}

interface Codecs {
  readonly values: ValueCodec<never, unknown>;
  readonly results?: ValueCodec<unknown, unknown> | undefined;
}

/** Decodes a task or an event. A value or result that fails its schema throws when it is read. */
export async function decoded<Seen>(
  { payload, result, progress, ...rest }: Encoded & { readonly damaged?: string },
  { values, results }: Codecs,
): Promise<Seen> {
  const facts = progress === undefined ? rest : { ...rest, progress: jsonOrText(progress) };
  if (rest.damaged !== undefined)
    return unreadable(facts, rest.damaged, ["value", "result", "text", "json", "bytes"]) as Seen;
  const seen =
    payload === undefined
      ? facts
      : readable(await withDecoded(facts, "value", values, payload), payload);
  if (result === undefined) return seen as Seen;
  // Spreading would lose the methods, and a field that throws.
  const field = await withDecoded({}, "result", results ?? rawResults, result);
  return Object.defineProperties(seen, Object.getOwnPropertyDescriptors(field)) as Seen;
}

/** Decodes an ended task's result. Rejects with TASKFAILED, or BADVALUE if it fails the schema. */
export async function resultOf<Result>(
  end: ResponseOf<"queue.task">,
  { name, results }: QueueDefinition<never, unknown, Result>,
): Promise<Result> {
  const { task, state, result, to, reason = end.failures?.at(-1)?.reason } = end;
  const subject = `task ${task} of queue "${name}"`;
  if (state !== "done") {
    const where = to === undefined ? "" : ` to queue "${to}"`;
    const why = reason === undefined ? "" : `: ${reason}`;
    const stack = end.failures?.findLast((failure) => failure.reason === reason)?.stack;
    throw new TrubaError("TASKFAILED", `${subject} is ${state}${where}${why}`, {
      cause: { state, reason, to, ...present({ stack }) },
    });
  }
  if (result !== undefined) return (results ?? rawResults).decode(result) as Result;
  try {
    return (await results?.check?.(undefined)) as Result;
  } catch (cause) {
    throw new TrubaError(
      "BADVALUE",
      `${subject} was acknowledged without a result; a worker stores what its handler returns only if its queue has the option result, such as result: json()`,
      { cause },
    );
  }
}
