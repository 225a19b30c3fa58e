/** Converts checked workflow requests to operations, and their outcomes to responses. */
import { must } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import { checksum } from "../../base/checksum.ts";
import { TrubaError } from "../../base/errors.ts";
import type { Json } from "../../base/json.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { canonicalText } from "../../patch/canonical.ts";
import { parseJson } from "../../patch/json-text.ts";
import { slotOf } from "../../placement/slots.ts";
import { checkedCount, tooLarge } from "../../protocol/checked-count.ts";
import { fieldsCheck } from "../../protocol/request-check.ts";
import type { AnyRequest, RequestOf, ResponseOf, VerbOf } from "../../protocol/requests.ts";
import { namedFields } from "../../protocol/verb-facts.ts";
import { kindOfWorkflow, tagOfRun } from "../../protocol/workflow-names.ts";
import {
  handledChildren,
  type RunningStep,
  workflowDefaults,
  runningSteps,
} from "../../protocol/workflow-verbs.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import type { Outcome } from "../outcome.ts";
import { parseSessionId } from "../sessions/session-id.ts";
import type { RunName } from "./run-errors.ts";
import { slotOfRun } from "./run-row.ts";
import {
  type RunTurn,
  type Start,
  isTimed,
  writeDefinition,
  writeLateFailure,
  writeReceipt,
  writeRunName,
  writeRunTurn,
  writeSignal,
  writeStart,
  writeStartingSignal,
} from "./workflow-bodies.ts";

type WorkflowVerb = VerbOf<"workflow">;

const namedCodes = {
  "workflow.cancel": operationCodes.workflowCancel,
  "workflow.retry": operationCodes.workflowRetry,
  "workflow.remove": operationCodes.workflowRemove,
} as const;

/** `tag` is used for a run without an id. Throws TrubaError for an invalid request or a read. */
export function workflowOperation(
  asked: Extract<AnyRequest, { verb: WorkflowVerb }>,
  context: { readonly tag: string },
): Operation {
  switch (asked.verb) {
    case "workflow.turn":
      return turnOperation(asked.request);
    case "workflow.start": {
      const start = checkedStart(asked.request, context.tag);
      const slot = slotOfRun(start.id ?? `{${start.tag}}`);
      const encode = (writer: OperationWriter): void => writeStart(writer, start);
      const { workflow, version, delayMs } = start;
      const dueRun = delayMs > 0 ? undefined : { kind: kindOfWorkflow(workflow), version };
      const level = isTimed(start) ? 3 : undefined;
      return { code: operationCodes.workflowStart, slot, level, dueRun, encode };
    }
    case "workflow.signal":
      return signalOperation(asked.request);
    case "workflow.cancel":
    case "workflow.retry":
    case "workflow.remove": {
      const name = asked.request;
      const isForced = "force" in name && name.force;
      const graceMs = "graceMs" in name ? name.graceMs : undefined;
      const encode = (writer: OperationWriter): void => {
        writeRunName(writer, name);
        if (isForced) writer.u8(1);
        if (graceMs !== undefined) writer.f64(graceMs);
      };
      const level = isForced || graceMs !== undefined ? 3 : undefined;
      return { code: namedCodes[asked.verb], slot: slotOfRun(name.id), level, encode };
    }
    case "workflow.fail":
      return failOperation(asked.request);
    case "workflow.delete": {
      const encode = (writer: OperationWriter): void => writer.shortAscii(asked.request.workflow);
      return { code: operationCodes.workflowDelete, slot: 0, encode };
    }
    case "workflow.receipt":
      return receiptOperation(asked.request);
    case "workflow.define":
      return defineOperation(asked.request);
    case "workflow.get":
    case "workflow.result":
    case "workflow.list":
    case "workflow.history":
    case "workflow.definitions":
      throw new TrubaError(
        "NOTSUPPORTED",
        `${asked.verb} is a read and cannot be written to the log`,
      );
    default:
      return asked satisfies never;
  }
}

/** `outcome` must come from an operation of this verb, and must not be an error. */
export function workflowResponse(verb: WorkflowVerb, outcome: Outcome): ResponseOf<WorkflowVerb> {
  if (outcome.kind === "inbox") {
    const { atMs, sent, signals } = outcome;
    return { atMs, sent, ...present({ signals }) };
  }
  if (outcome.kind === "count") {
    const hasChanged = outcome.count > 0;
    if (verb === "workflow.remove") return { removed: hasChanged };
    if (verb === "workflow.delete") return { deleted: hasChanged };
    return verb === "workflow.fail" ? { failed: hasChanged } : { created: hasChanged };
  }
  const { id, state, changed, created } = must(outcome.kind === "run" ? outcome : undefined);
  if (verb === "workflow.start") return { id, created: changed };
  return verb === "workflow.cancel"
    ? { cancelled: changed, state }
    : { state, ...present({ created }) };
}

/** Throws TrubaError BADVALUE, BADJSON, BADSESSION or TOOLARGE. */
export function checkedStart(request: RequestOf<"workflow.start">, tag: string): Start {
  const {
    workflow,
    id,
    input,
    version = 0,
    traceparent = "",
    delayMs = 0,
    timeoutMs = 0,
  } = request;
  const parent = request.parent === undefined ? undefined : parseSessionId(request.parent);
  // A child's end updates its parent in the same operation, so both must always share a partition.
  if (parent !== undefined && (id === undefined || tagOfRun(id) !== parent.tag.toString()))
    throw new TrubaError("BADVALUE", "a child run's id must have the same {tag} as its parent");
  return {
    workflow,
    id,
    tag: id === undefined ? tag : "",
    input,
    inputChecksum: checksumOfInput("input", input),
    version,
    creates: request.create === true,
    parent: parent?.number ?? 0,
    traceparent,
    delayMs,
    timeoutMs,
  };
}

function checksumOfInput(field: string, input: string | undefined): number {
  const value = checkedJson(field, input);
  return value === undefined ? 0 : checksum(Buffer.from(canonicalText(value)));
}

function signalOperation(request: RequestOf<"workflow.signal">): Operation {
  checkedJson("data", request.data);
  if (request.start !== undefined) return startingSignalOperation(request, request.start);
  if (request.version !== undefined || request.create === true)
    throw new TrubaError("BADVALUE", "version and create apply only to a signal with start");
  const encode = (writer: OperationWriter): void => {
    writeRunName(writer, request);
    writeSignal(writer, request);
  };
  return { code: operationCodes.workflowSignal, slot: slotOfRun(request.id), encode };
}

function startingSignalOperation(request: RequestOf<"workflow.signal">, input: string): Operation {
  const { version = 0, create: creates = false } = request;
  const start = { version, input, inputChecksum: checksumOfInput("start", input) };
  const encode = (writer: OperationWriter): void =>
    writeStartingSignal(writer, { name: request, creates, signal: { ...request, start } });
  return { code: operationCodes.workflowSignalOrStart, slot: slotOfRun(request.id), encode };
}

function failOperation({ session, data }: RequestOf<"workflow.fail">): Operation {
  const id = parseSessionId(session);
  if (!isRecordedError(checkedJson("data", data)))
    throw new TrubaError("BADVALUE", "data must have a name and a message");
  const encode = (writer: OperationWriter): void =>
    writeLateFailure(writer, { ...id, error: data });
  return { code: operationCodes.workflowFail, slot: slotOf(id.tag), encode };
}

function turnOperation(request: RequestOf<"workflow.turn">): Operation {
  const { epoch, seen, next = "hold", data, version = 0 } = request;
  const { number, tag } = parseSessionId(request.session);
  const records = request.records?.map(asBuffer) ?? [];
  const value = checkedJson("data", data);
  if ((next === "failed" || next === "blocked") && !isRecordedError(value))
    throw new TrubaError("BADVALUE", `when next is ${next}, data must have a name and a message`);
  const turn: RunTurn = {
    seen,
    records,
    used: checkedIndexes(checkedJson("used", request.used) ?? []),
    next,
    untilMs: request.untilMs ?? Infinity,
    data,
    version,
    isFinal: request.final === true,
    running: checkedRunning(request.running),
    handled: checkedHandled(request.handled),
  };
  return {
    code: operationCodes.workflowTurn,
    slot: slotOf(tag),
    growth: records.length === 0 && data === undefined ? 0 : undefined,
    level: turn.running === "" && turn.handled.length === 0 ? undefined : 3,
    encode: (writer) => writeRunTurn(writer, { number, tag, epoch, turn }),
  };
}

function receiptOperation(request: RequestOf<"workflow.receipt">): Operation {
  const { slot, untilMs } = request;
  const key = Buffer.from(request.receipt);
  const action = request.expire === true ? "expire" : request.fence === true ? "fence" : "create";
  const receipt = { key, slot, untilMs, action } as const;
  return { code: operationCodes.workflowReceipt, slot, encode: (to) => writeReceipt(to, receipt) };
}

/** Each partition stores all workflows, so the operation must be sent to every partition. */
function defineOperation(request: RequestOf<"workflow.define">): Operation {
  const { workflow, alter, ...given } = request;
  const definition = {
    workflow,
    alters: alter === true,
    settings: { ...workflowDefaults, ...present(given) },
  };
  const encode = (writer: OperationWriter): void => writeDefinition(writer, definition);
  return { code: operationCodes.workflowDefine, slot: 0, encode };
}

function checkedJson(field: string, text: string | undefined): Json | undefined {
  if (text === undefined) return undefined;
  const bytes = Buffer.byteLength(text);
  if (bytes > limits.runValueMaxBytes) throw tooLarge(field, bytes, limits.runValueMaxBytes);
  return parseJson(text, field);
}

const checkRunning = fieldsCheck(namedFields({ running: runningSteps }));

/** Returns the JSON of the known members only, which bounds its size. */
function checkedRunning(text: string | undefined): string {
  if (text === undefined) return "";
  const running: unknown = checkedJson("running", text);
  const steps = checkRunning({ running }).running as readonly RunningStep[];
  return JSON.stringify(
    steps.map(({ type, name, attempt, startedAtMs }) => ({ type, name, attempt, startedAtMs })),
  );
}

const checkHandled = fieldsCheck(namedFields({ handled: handledChildren }));

function checkedHandled(text: string | undefined): readonly RunName[] {
  if (text === undefined) return [];
  const handled: unknown = checkedJson("handled", text);
  return checkHandled({ handled }).handled as readonly RunName[];
}

function checkedIndexes(used: Json): number[] {
  if (!Array.isArray(used)) throw new TrubaError("BADVALUE", "used must be an array of indexes");
  checkedCount("the length of used", used.length, 0, limits.historyRecordsMaxCount);
  return used.map((index) => checkedCount("an index in used", index, 0, Number.MAX_SAFE_INTEGER));
}

function isRecordedError(value: Json | undefined): boolean {
  const { name, message, code = "" } = Object(value) as Readonly<Record<string, unknown>>;
  return [name, message, code].every((part) => typeof part === "string");
}
