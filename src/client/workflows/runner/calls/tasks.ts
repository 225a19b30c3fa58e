/** `ctx.task`: the requests for a run's task, and its reply as a record and as a result. */
import { must } from "../../../../base/assert.ts";
import { TrubaError } from "../../../../base/errors.ts";
import { present, without } from "../../../../base/present.ts";
import { parseJson } from "../../../../patch/json-text.ts";
import { unstoredResult } from "../../../../protocol/reason.ts";
import type { RequestOf } from "../../../../protocol/verbs/requests.ts";
import type {
  CallEvent,
  CallName,
  PushedTask,
  RecordedError,
  SchemaChange,
  TaskReply,
} from "../../../../protocol/workflow-history.ts";
import type { RunSignal } from "../../../../protocol/verbs/workflow-fields.ts";
import type { Caller } from "../../../caller.ts";
import { isOfFatalError } from "../../../error-traits.ts";
import { jsonOf, jsonOrText, textOf } from "../../../values.ts";
import { payloadOfTask } from "./call-inputs.ts";
import type { Call } from "./call-tree.ts";
import { callText, type TaskAsk } from "./asks.ts";
import { recordedError } from "./recorded-error.ts";
import type { RunKeys } from "./run-keys.ts";
import { acceptedOutput, changeBySchema, type Schema } from "./schema-change.ts";
import { checkValueSize, spaceBeside } from "../../value-size.ts";

type Done = Extract<CallEvent, { event: "done" }>;

type TaskOutcome =
  | { readonly event: "error"; readonly error: RecordedError; readonly isUnfinished?: true }
  | {
      readonly event: "done";
      readonly value: string | undefined;
      readonly encoding?: "utf8" | "base64";
      readonly change?: SchemaChange;
    };

/** Rejects with TrubaError BADVALUE. */
export async function pushRequestOf(
  call: Call<TaskAsk>,
  keys: RunKeys,
): Promise<RequestOf<"workflow.pushtask">> {
  const { session, restarts } = keys;
  const payload = await payloadOfTask(call);
  return { payload, session, restarts, call: keys.ofCall(call), ...call.push };
}

/** Afterwards the run is sure to get a reply, even if the task is lost. */
export async function checkTask(
  caller: Caller,
  { session, restarts }: RunKeys,
  task: PushedTask,
): Promise<void> {
  await caller.call("workflow.checktask", { session, restarts, ...task });
}

/** Like {@link checkTask}. Returns whether the reply waits for the task's handler. */
export async function stopTask(
  caller: Caller,
  { session, restarts }: RunKeys,
  task: PushedTask,
  graceMs: number | undefined,
): Promise<boolean> {
  const request = { session, restarts, ...task, stop: true, ...present({ graceMs }) };
  return (await caller.call("workflow.checktask", request)).pending;
}

export function replyIn({ data }: RunSignal): TaskReply {
  return JSON.parse(must(data)) as TaskReply;
}

/** The error to report if this is the reply of a task that was given up. */
export function givenUpError(call: CallName, end: RunSignal | undefined): Error | undefined {
  const graceMs = end?.type === "task" ? replyIn(end).givenUpAfterMs : undefined;
  return graceMs === undefined ? undefined : new Error(givenUpText(call, graceMs));
}

/** Whether the handler has finished, even if its result was refused. */
export function hasHandlerFinished({ state, reason = "" }: TaskReply): boolean {
  return state === "done" || reason.startsWith(unstoredResult);
}

/** Whether the task has died of its failures or losses, and not because its handler declined it. */
export function hasUsedUpDeliveries(reply: TaskReply): boolean {
  const wasDeclined = reply.hadNoEffect === true || isOfFatalError(reply.traitsJson);
  return reply.state === "dead" && !wasDeclined && !hasHandlerFinished(reply);
}

/** An unusable result is the task's error: its handler is at fault, and a retry pushes it again. */
export async function outcomeOfReply(
  call: Call<TaskAsk>,
  reply: TaskReply,
  hasSpace: (bytes: number) => boolean,
): Promise<TaskOutcome> {
  const { state, result, encoding = "utf8", stack, traitsJson, hadNoEffect } = reply;
  const of = `the result of ${callText(call)}`;
  const schema = schemaOf(call);
  try {
    if (state !== "done") throw new TrubaError("TASKFAILED", failureText(reply, call));
    const bytes = result === undefined ? result : Buffer.from(result, encoding);
    if (call.definition.results === undefined)
      return { event: "done", value: bytes && unaskedResult(bytes, hasSpace) };
    const stored = schema.hasSchema ? bytes && jsonOf(bytes, of) : result;
    const value = JSON.stringify(stored) as string | undefined;
    checkValueSize(value, of);
    if (!schema.hasSchema) return { event: "done", value, encoding };
    return {
      event: "done",
      value,
      ...present({ change: await changeBySchema(schema, stored, spaceBeside(value)) }),
    };
  } catch (error) {
    return {
      event: "error",
      error: { ...without(recordedError(error), "stack"), ...present({ stack, traitsJson }) },
      ...(call.undo !== undefined && !hadNoEffect && { isUnfinished: true }),
    };
  }
}

/** Without a `result` schema the code may not even read the result, so it never fails the run. */
function unaskedResult(
  bytes: Uint8Array,
  hasSpace: (bytes: number) => boolean,
): string | undefined {
  try {
    // `ack` stores text as it is.
    const value = JSON.stringify(jsonOrText(textOf(bytes)));
    checkValueSize(value, "the result");
    parseJson(`[[[[${value}]]]]`, "the result");
    return hasSpace(Buffer.byteLength(value)) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** The queue may have gained or lost its schema since. Rejects with TrubaError BADVALUE. */
export async function taskResultOf(
  call: Call<TaskAsk>,
  { value, encoding, change }: Done,
  checksSchema = false,
): Promise<unknown> {
  const schema = schemaOf(call);
  if (schema.hasSchema && encoding === undefined) {
    if (checksSchema) await schema.check(value);
    return acceptedOutput(schema, value, change);
  }
  const { results } = call.definition;
  if (results === undefined && encoding === undefined) return value;
  const text = (encoding === undefined ? JSON.stringify(value) : value) as string | undefined;
  const bytes = new Uint8Array(Buffer.from(text ?? "", encoding));
  if (schema.hasSchema) return schema.check(text === undefined ? text : jsonOf(bytes));
  // Before version 0.9.0, a queue without a schema gave its bytes.
  return results === undefined ? bytes : results.decode(bytes);
}

/** `text()` and `bytes()` check nothing, and their results are recorded as bytes. */
function schemaOf({ definition: { results } }: TaskAsk): Schema {
  return {
    hasSchema: results?.check !== undefined,
    check: async (value) => results?.check?.(value),
  };
}

function givenUpText(call: CallName, graceMs: number): string {
  return `${callText(call)} was given up: its handler has ignored its abort signal for ${graceMs} ms (grace)`;
}

function failureText({ state, task, reason, givenUpAfterMs }: TaskReply, call: Call): string {
  const { queue } = must(call.begun?.task);
  if (givenUpAfterMs !== undefined) return givenUpText(call, givenUpAfterMs);
  if (state === "lost")
    return `a task of queue "${queue}" is lost: the restored backup has neither the task nor its result`;
  return `task ${task} of queue "${queue}" is ${state}${reason === undefined ? "" : `: ${reason}`}`;
}
