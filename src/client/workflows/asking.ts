/** The caller's side of a question. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { randomUuid } from "../../base/random.ts";
import { isAwaited } from "../../protocol/question-replies.ts";
import type { RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import type { RecordedError } from "../../protocol/workflow-history.ts";
import { runText } from "../../protocol/workflow-names.ts";
import { type Caller, type CallLimits, isTriedAgain, writeNames } from "../caller.ts";
import { type Duration, optionalMs } from "../duration.ts";
import { nameGiven, optionsOf } from "../options.ts";
import { waitMs as pollMs } from "../queues/queue-events.ts";
import { checkRequestId } from "../request-ids.ts";
import { factsOf } from "../span-attributes.ts";
import { inClientSpan } from "../traced-caller.ts";
import { parsed, runRequest, type WorkflowDefinition } from "./definition.ts";
import { thrownError } from "./runner/calls/recorded-error.ts";

/** Options of `ask`. */
export interface AskOptions extends CallLimits {
  /**
   * How long to wait for the answer. A question that the run has not taken by then is withdrawn.
   * Default 50 s.
   */
  readonly timeout?: Duration | undefined;
  /**
   * Asks the question once across calls and processes: until ten minutes after the answer, a repeat
   * gets the same outcome. Default: a new UUID, which UNKNOWNOUTCOME has in `cause.requestId`.
   */
  readonly requestId?: string | undefined;
}

type Answer = ResponseOf<"workflow.answer">;

export async function askRun(
  caller: Caller,
  definition: WorkflowDefinition,
  { id, name, value }: { readonly id: string; readonly name: string; readonly value: unknown },
  options: AskOptions | undefined,
): Promise<unknown> {
  const given = optionsOf(options, { timeout: true, ...writeNames }, "ask");
  const { signal } = given;
  const ownId = given.requestId === undefined ? randomUuid(caller.random) : undefined;
  const requestId = must(ownId ?? given.requestId);
  const timeoutMs = optionalMs(given.timeout, "timeout of ask") ?? limits.questionTimeoutDefaultMs;
  const run = runRequest(definition, id);
  const schemas = definition.question(nameGiven(name, "the name of a question"));
  checkRequestId(requestId);
  // A write that waited would count against the client's writes in flight, beside a worker's turns.
  const fields = { ...run, name, timeoutMs, waitMs: 0, question: requestId };
  caller.isolation.awaits(`workflow "${definition.name}"`);
  return inClientSpan(caller, factsOf("workflow.ask", fields), async () => {
    const request = schemas.question
      .encode(value)
      .then((data) => ({ ...fields, ...present({ data }) }));
    await caller
      .callWhenReady("workflow.ask", fields, request, { signal })
      .catch((error: unknown) => {
        const isUnknown = error instanceof TrubaError && error.code === "UNKNOWNOUTCOME";
        throw isUnknown ? noAnswerYet(error.message, { requestId, error }) : error;
      });
    const read = { ...run, question: requestId };
    const { state, output, error } = await lastState(caller, read, { timeoutMs, signal });
    // Nobody else knows this id. If the request is lost, the answer expires as usual.
    if (ownId !== undefined && (state === "answered" || state === "rejected"))
      caller.channel.call("workflow.forget", read).catch(() => {});
    if (state === "answered") return schemas.answer.check(parsed(output));
    if (state === "rejected") throw thrownError(error as RecordedError, 3);
    const cause = { requestId, state };
    if (error !== undefined) throw new TrubaError("UNKNOWNOUTCOME", error.message, { cause });
    throw noAnswerYet(`${runText(run)} has not answered "${name}" within the timeout`, cause);
  });
}

/** Waits through lost connections, until there is no reason or no time left to wait. */
async function lastState(
  caller: Caller,
  read: RequestOf<"workflow.answer">,
  { timeoutMs, signal }: CallLimits & { readonly timeoutMs: number },
): Promise<Answer> {
  const endMs = caller.clock.monotonicMs() + timeoutMs;
  const leftMs = (): number => Math.ceil(endMs - caller.clock.monotonicMs());
  for (let graceMs = 0; ;) {
    try {
      const waitMs = Math.max(0, Math.min(pollMs, leftMs() + graceMs));
      const answer = await caller.call("workflow.answer", { ...read, waitMs }, { signal });
      // Its withdrawal is under way, and will give the caller a certain outcome.
      if (leftMs() <= 0) graceMs = answer.state === "pending" ? limits.withdrawalWaitMs : 0;
      if (!isAwaited(answer) || leftMs() + graceMs <= 0) return answer;
    } catch (error) {
      signal?.throwIfAborted();
      if (!(error instanceof TrubaError) || /^(RUNSTATE|REQUESTDONE)$/.test(error.code))
        throw error;
      const text = `the question was asked, but ${error.message}`;
      const cause = { requestId: read.question, error };
      // The id has expired during a stall, so a repeat would ask the question again.
      if (error.code === "NOQUESTION") throw new TrubaError("UNKNOWNOUTCOME", text, { cause });
      if (leftMs() <= 0 || !isTriedAgain(error)) throw noAnswerYet(text, cause);
      await caller.pause(caller.waitMs(1, error), signal);
    }
  }
}

function noAnswerYet(
  text: string,
  cause: { readonly requestId: string; readonly state?: string; readonly error?: Error },
): TrubaError {
  const advice = `ask again with the request id ${cause.requestId}`;
  return new TrubaError("UNKNOWNOUTCOME", `${text}; ${advice}`, { cause });
}
