/** `ctx.task`: the requests for a run's task, and its reply as a record and as a result. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { present, without } from "../../base/present.ts";
import type { RequestOf } from "../../protocol/requests.ts";
import type {
  CallEvent,
  PushedTask,
  RecordedError,
  SchemaChange,
  TaskReply,
} from "../../protocol/workflow-history.ts";
import type { Caller } from "../caller.ts";
import { jsonOf } from "../values.ts";
import type { Call } from "./call-tree.ts";
import { callText, type TaskAsk } from "./calls.ts";
import { recordedError } from "./recorded-error.ts";
import type { RunKeys } from "./run-keys.ts";
import { acceptedOutput, changeBySchema, type Schema } from "./schema-change.ts";
import { checkValueSize, spaceBeside } from "./value-size.ts";

type Done = Extract<CallEvent, { event: "done" }>;

type TaskOutcome =
  | { readonly event: "error"; readonly error: RecordedError }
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
  const payload = await call.definition.values.encode(call.value);
  return { payload, session, restarts, call: keys.ofCall(call), ...call.push };
}

/** Afterwards the run is sure to get a reply, even if the task is lost. */
export async function checkTask(
  caller: Caller,
  { session, restarts }: RunKeys,
  task: PushedTask & { readonly cancel?: true },
): Promise<void> {
  await caller.call("workflow.checktask", { session, restarts, ...task });
}

/** An unusable result is the task's error: its handler is at fault, and a retry pushes it again. */
export async function outcomeOfReply(call: Call<TaskAsk>, json: string): Promise<TaskOutcome> {
  const reply = JSON.parse(json) as TaskReply;
  const { state, result, encoding = "utf8", stack } = reply;
  const of = `the result of ${callText(call)}`;
  const schema = schemaOf(call);
  try {
    if (state !== "done")
      throw new TrubaError("TASKFAILED", failureText(reply, must(call.begun?.task)));
    const stored = !schema.hasSchema
      ? result
      : result === undefined
        ? undefined
        : jsonOf(Buffer.from(result, encoding), of);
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
      error: { ...without(recordedError(error), "stack"), ...present({ stack }) },
    };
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
  const text = (encoding === undefined ? JSON.stringify(value) : value) as string | undefined;
  const bytes = new Uint8Array(Buffer.from(text ?? "", encoding));
  return schema.hasSchema ? schema.check(text === undefined ? text : jsonOf(bytes)) : bytes;
}

function schemaOf({ definition: { results } }: TaskAsk): Schema {
  return { hasSchema: results !== undefined, check: async (value) => results?.check?.(value) };
}

function failureText({ state, task, reason }: TaskReply, { queue }: PushedTask): string {
  if (state === "lost")
    return `a task of queue "${queue}" is lost: the restored backup has neither the task nor its result`;
  return `task ${task} of queue "${queue}" is ${state}${reason === undefined ? "" : `: ${reason}`}`;
}
