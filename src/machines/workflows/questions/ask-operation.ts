/** The operations on questions: `ask`, and `forget`, which has only the name of a question. */
import { checksum } from "../../../base/checksum.ts";
import { limits } from "../../../base/limits.ts";
import { canonicalText } from "../../../patch/canonical.ts";
import { canonicalRequestId } from "../../../protocol/request-id-spelling.ts";
import type { RequestOf } from "../../../protocol/verbs/requests.ts";
import { f64, rest, struct, text, u32 } from "../../layout.ts";
import { type Operation, type OperationWriter, operationCodes } from "../../operation.ts";
import { slotOfRun } from "../run-row.ts";
import { checkedValue } from "../run-turn-operation.ts";
import { label, runNameMembers } from "../workflow-bodies.ts";
import type { QuestionName } from "./question-rows.ts";

export interface NewQuestion extends QuestionName {
  readonly name: string;
  readonly checksum: number;
  readonly timeoutMs: number;
  /** JSON text, or empty. */
  readonly data: string;
}

const nameMembers = { ...runNameMembers, question: label };
export const questionNameLayout = struct<QuestionName>(nameMembers);
export const questionLayout = struct<NewQuestion>({
  ...nameMembers,
  name: label,
  checksum: u32,
  timeoutMs: f64,
  data: text(rest),
});

/** Throws TrubaError BADJSON or TOOLARGE. */
export function checkedQuestion(
  request: RequestOf<"workflow.ask">,
  defaultId: string,
): NewQuestion {
  const question = canonicalRequestId(request.question ?? defaultId);
  const { workflow, id, name, data = "", timeoutMs = limits.questionTimeoutDefaultMs } = request;
  const value = checkedValue("data", request.data);
  const asked = `${name}\n${value === undefined ? "" : canonicalText(value)}`;
  return { workflow, id, question, name, data, timeoutMs, checksum: checksum(Buffer.from(asked)) };
}

export function askOperation(asked: NewQuestion): Operation {
  const encode = (writer: OperationWriter): void => questionLayout.write(writer, asked);
  return { code: operationCodes.workflowAsk, slot: slotOfRun(asked.id), encode };
}

export function forgetOperation({ workflow, id, question }: QuestionName): Operation {
  const name = { workflow, id, question: canonicalRequestId(question) };
  const encode = (writer: OperationWriter): void => questionNameLayout.write(writer, name);
  return { code: operationCodes.workflowForget, slot: slotOfRun(id), encode };
}
