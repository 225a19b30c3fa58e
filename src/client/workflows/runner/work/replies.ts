/** The worker's part of `ctx.answer`: takes questions, and replies to their callers. */
import { must } from "../../../../base/assert.ts";
import { TrubaError } from "../../../../base/errors.ts";
import { present } from "../../../../base/present.ts";
import { type Reply, replyLine } from "../../../../protocol/question-replies.ts";
import { reasonOf } from "../../../../protocol/reason.ts";
import type { RunSignal } from "../../../../protocol/verbs/workflow-fields.ts";
import type { CallName } from "../../../../protocol/workflow-history.ts";
import { parsed, type WorkflowDefinition } from "../../definition.ts";
import { checkValueSize, spaceBeside } from "../../value-size.ts";
import { isStopped } from "../replay/answers.ts";
import type { Call } from "../calls/call-tree.ts";
import type { AnswerAsk } from "../calls/asks.ts";
import type { CallOutcome } from "../history/event-encoder.ts";
import type { HistoryWriter } from "../history/history-writer.ts";
import { recordedError } from "../calls/recorded-error.ts";
import type { Replay } from "../replay/replay.ts";
import { changeBySchema } from "../calls/schema-change.ts";
import type { Turns } from "../history/turns.ts";

interface RepliesParts {
  readonly definition: WorkflowDefinition;
  readonly replay: Replay;
  readonly turns: Turns;
  readonly history: HistoryWriter;
  readonly report: (error: unknown, call: CallName) => void;
}

export class Replies {
  readonly #parts: RepliesParts;
  /** The stopped answers that this delivery has reported. */
  readonly #interrupted = new Set<string>();
  /** The pending questions were checked when the delivery knew this much. */
  #checked = { seen: -1, knownAtMs: 0 };

  constructor(parts: RepliesParts) {
    this.#parts = parts;
  }

  /** Adds the replies that are due. Returns whether the code has run. */
  async advance(): Promise<boolean> {
    const { replay, turns } = this.#parts;
    this.#checkPending();
    for (const call of replay.answers.ready.values())
      if (call.state === "active" && !replay.end?.isAbrupt) {
        if (!(await this.#record(call))) call.loseAttempt();
        return true;
      }
    for (const [question, { scope }] of replay.answers.taken) {
      if (this.#interrupted.has(question) || !isStopped(scope)) continue;
      this.#interrupted.add(question);
      // The end of a cancelled run says more, but its undos may take long.
      turns.addReply(replyLine({ state: "interrupted", question }));
    }
    return false;
  }

  /** `undefined` if the schema refuses it. That leaves no record, so callers cannot fill a history. */
  async outcomeOfQuestion(signal: RunSignal): Promise<CallOutcome | undefined> {
    const { name, data: value } = signal;
    try {
      const schema = this.#parts.definition.question(name).question;
      const change = await changeBySchema(schema, parsed(value), spaceBeside(value));
      const question = must(signal.question);
      return { event: "done", signal: name, question, value, ...present({ change }) };
    } catch (error) {
      this.#refuse(signal, rejection(error));
      return undefined;
    }
  }

  #checkPending(): void {
    const { questions, seen, knownAtMs } = this.#parts.turns;
    if (seen === this.#checked.seen && knownAtMs === this.#checked.knownAtMs) return;
    this.#checked = { seen, knownAtMs };
    for (const signal of questions) {
      try {
        this.#parts.definition.question(signal.name);
        if (must(signal.untilMs) <= knownAtMs) this.#refuse(signal, { state: "withdrawn" });
      } catch (error) {
        this.#refuse(signal, rejection(error));
      }
    }
  }

  #refuse(signal: RunSignal, reply: Omit<Reply, "question">): void {
    this.#parts.turns.addReply(replyLine({ ...reply, question: must(signal.question) }), signal);
  }

  /** A rejection is a `done` event too: the code never receives its error, so no retry repeats it. */
  async #record(call: Call<AnswerAsk>): Promise<boolean> {
    const { history } = this.#parts;
    const { question, outcome } = call;
    const checked = "error" in outcome ? outcome : await this.#checkedAnswer(call, outcome.encoded);
    if ("error" in checked) {
      const reply = replyLine({ question, ...rejection(checked.error) });
      const rejected = reasonOf(checked.error);
      return history.add(call, { event: "done", question, rejected }, { reply });
    }
    const reply = replyLine({ state: "answered", question, data: checked.value });
    return history.add(call, { event: "done", question, value: checked.value }, { reply });
  }

  async #checkedAnswer(
    call: Call,
    encoded: Promise<string | undefined>,
  ): Promise<{ value: string | undefined } | { error: unknown }> {
    try {
      const value = await encoded;
      checkValueSize(value, "its answer");
      return { value };
    } catch (cause) {
      // BADVALUE or TOOLARGE would tell the caller that nothing has happened.
      const text = `the question "${call.name}" has had its effect, but ${reasonOf(cause)}`;
      const error = new TrubaError("REQUESTDONE", text);
      this.#parts.report(error, call);
      return { error };
    }
  }
}

function rejection(error: unknown): Omit<Reply, "question"> {
  return { state: "rejected", data: JSON.stringify(recordedError(error)) };
}
