/**
 * The operations on questions. A *text* is a u8 length and UTF-8.
 *
 *     forget    the run's name, text id of the question
 *     ask       the same, text name, u32 checksum, f64 timeout ms, JSON
 */
import { checksum } from "../../../base/checksum.ts";
import { limits } from "../../../base/limits.ts";
import { canonicalText } from "../../../patch/canonical.ts";
import { canonicalRequestId } from "../../../protocol/request-id-spelling.ts";
import type { RequestOf } from "../../../protocol/verbs/requests.ts";
import {
  type Operation,
  type OperationReader,
  type OperationWriter,
  operationCodes,
} from "../../operation.ts";
import { slotOfRun } from "../run-row.ts";
import { checkedJson } from "../run-turn-operation.ts";
import { readName, readRunName, writeRunName } from "../workflow-bodies.ts";
import type { QuestionName } from "./question-rows.ts";

export interface NewQuestion extends QuestionName {
  readonly name: string;
  readonly checksum: number;
  readonly timeoutMs: number;
  /** JSON text, or empty. */
  readonly data: string;
}

/** Throws TrubaError BADJSON or TOOLARGE. */
export function checkedQuestion(
  request: RequestOf<"workflow.ask">,
  defaultId: string,
): NewQuestion {
  const question = canonicalRequestId(request.question ?? defaultId);
  const { workflow, id, name, data = "", timeoutMs = limits.questionTimeoutDefaultMs } = request;
  const value = checkedJson("data", request.data);
  const text = `${name}\n${value === undefined ? "" : canonicalText(value)}`;
  return { workflow, id, question, name, data, timeoutMs, checksum: checksum(Buffer.from(text)) };
}

export function askOperation(asked: NewQuestion): Operation {
  const encode = (writer: OperationWriter): void => {
    writeRunName(writer, asked);
    writer.shortText(asked.question);
    writer.shortText(asked.name);
    writer.u32(asked.checksum);
    writer.f64(asked.timeoutMs);
    writer.bytesOf(Buffer.from(asked.data));
  };
  return { code: operationCodes.workflowAsk, slot: slotOfRun(asked.id), encode };
}

export function forgetOperation(name: QuestionName): Operation {
  const encode = (writer: OperationWriter): void => {
    writeRunName(writer, name);
    writer.shortText(canonicalRequestId(name.question));
  };
  return { code: operationCodes.workflowForget, slot: slotOfRun(name.id), encode };
}

export function readQuestionName(operation: OperationReader): QuestionName {
  return { ...readRunName(operation), question: readName(operation) };
}

export function readQuestion(operation: OperationReader): NewQuestion {
  return {
    ...readQuestionName(operation),
    name: readName(operation),
    checksum: operation.u32(),
    timeoutMs: operation.f64(),
    data: operation.buffer.toString("utf8", operation.at, operation.end),
  };
}
