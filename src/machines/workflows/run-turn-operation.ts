/** Converts a worker's turn to an operation, and checks the JSON in its fields. */
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import type { Json } from "../../base/json.ts";
import { limits } from "../../base/limits.ts";
import { parseJson, refuseInexact } from "../../patch/json-text.ts";
import { slotOf } from "../../slots/slots.ts";
import { checkedCount, tooLarge } from "../../protocol/checked-count.ts";
import { repliesIn, replyStates } from "../../protocol/question-replies.ts";
import { checkQuestionId } from "../../protocol/workflow-names.ts";
import { fieldsCheck } from "../../protocol/verbs/request-check.ts";
import type { RequestOf } from "../../protocol/verbs/requests.ts";
import { namedFields } from "../../protocol/verbs/verb-facts.ts";
import type { RunningStep } from "../../protocol/results/workflow-results.ts";
import { handledChildren, runningSteps } from "../../protocol/verbs/workflow-fields.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { parseSessionId } from "../sessions/session-id.ts";
import { checkedOutput } from "./output-operation.ts";
import type { RunName } from "./run-errors.ts";
import { type RunTurn, lateFailureLayout, runTurnLayout } from "./workflow-bodies.ts";

export function failOperation({ session, data }: RequestOf<"workflow.fail">): Operation {
  const id = parseSessionId(session);
  if (!isRecordedError(checkedJson("data", data)))
    throw new TrubaError("BADVALUE", "data must have a name and a message");
  const encode = (writer: OperationWriter): void =>
    lateFailureLayout.write(writer, { ...id, error: data });
  return { code: operationCodes.workflowFail, slot: slotOf(id.tag), encode };
}

export function turnOperation(request: RequestOf<"workflow.turn">): Operation {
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
    needsRules3: request.rules === 3,
    running: checkedRunning(request.running),
    replies: checkedReplies(request.replies),
    handled: checkedHandled(request.handled),
    attempts: checkedAttempts(checkedJson("attempts", request.attempts)),
    output:
      request.output === undefined
        ? undefined
        : checkedOutput(checkedJson("output", request.output, limits.valueMaxBytes)),
  };
  return {
    code: operationCodes.workflowTurn,
    slot: slotOf(tag),
    growth: records.length === 0 && data === undefined && turn.output === undefined ? 0 : undefined,
    encode: (writer) => runTurnLayout.write(writer, { number, tag, epoch, turn }),
  };
}

export function checkedJson(
  field: string,
  text: string | undefined,
  maxBytes: number = limits.runValueMaxBytes,
): Json | undefined {
  if (text === undefined) return undefined;
  const bytes = Buffer.byteLength(text);
  if (bytes > maxBytes) throw tooLarge(field, bytes, maxBytes);
  return parseJson(text, field);
}

/** As {@link checkedJson}, for a value that any language may send to a run's JavaScript. */
export function checkedValue(field: string, text: string | undefined): Json | undefined {
  const value = checkedJson(field, text);
  if (text !== undefined) refuseInexact(text, field, true);
  return value;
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

function isAttemptCount(each: Json): boolean {
  return Array.isArray(each) && each.length === 3 && each.every(Number.isSafeInteger);
}

function checkedAttempts(counts: Json | undefined): string | undefined {
  if (counts === undefined) return undefined;
  if (!Array.isArray(counts) || !counts.every(isAttemptCount))
    throw new TrubaError("BADVALUE", "attempts must be an array of [place, count, untilMs]");
  checkedCount("the length of attempts", counts.length, 0, limits.mapConcurrencyMax);
  return JSON.stringify(counts);
}

function checkedReplies(lines: string | undefined): string {
  if (lines === undefined) return "";
  const bytes = Buffer.byteLength(lines);
  if (bytes > limits.valueMaxBytes) throw tooLarge("replies", bytes, limits.valueMaxBytes);
  for (const { state, question, data } of repliesIn(lines)) {
    if (!replyStates.includes(state))
      throw new TrubaError(
        "BADVALUE",
        `each line of replies must begin with one of ${replyStates.join(", ")}`,
      );
    checkQuestionId("an id in replies", question);
    const value = checkedJson("a value in replies", data);
    if (state === "rejected" && !isRecordedError(value))
      throw new TrubaError("BADVALUE", "an error in replies must have a name and a message");
  }
  return lines;
}

function checkedIndexes(used: Json): number[] {
  if (!Array.isArray(used)) throw new TrubaError("BADVALUE", "used must be an array of indexes");
  checkedCount("the length of used", used.length, 0, limits.runTurnItemsMaxCount);
  return used.map((index) => checkedCount("an index in used", index, 0, Number.MAX_SAFE_INTEGER));
}

function isRecordedError(value: Json | undefined): boolean {
  const { name, message, code = "" } = Object(value) as Readonly<Record<string, unknown>>;
  return [name, message, code].every((part) => typeof part === "string");
}
