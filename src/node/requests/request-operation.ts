/** Converts requests to log operations and outcomes to responses, using each verb's machine. */
import { assert } from "../../base/assert.ts";
import type { Operation } from "../../machines/operation.ts";
import { type Outcome, errorOf } from "../../machines/outcome.ts";
import type { Owner } from "../../machines/owner.ts";
import { queueOperation } from "../../machines/queues/queue-operation.ts";
import { queueResponse } from "../../machines/queues/queue-response.ts";
import { recordOperation, recordResponse } from "../../machines/records/record-request.ts";
import {
  scheduleOperation,
  scheduleResponse,
} from "../../machines/schedules/schedule-operation.ts";
import { sessionOperation } from "../../machines/sessions/session-operation.ts";
import { sessionResponse } from "../../machines/sessions/session-response.ts";
import {
  workflowOperation,
  workflowResponse,
} from "../../machines/workflows/workflow-operation.ts";
import { checked } from "../../protocol/verbs/request-check.ts";
import type { AnyRequest, Verb, VerbOf } from "../../protocol/verbs/requests.ts";
import { checkTag } from "../../protocol/text-formats.ts";
import type { VerbFacts } from "../../protocol/verbs/verb-facts.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";
import { lacksTag } from "./request-tags.ts";

/** Returns a verb's kind: see `VerbFacts`. Record reads are allowed inside an atomic group. */
export function kindOf(verb: Verb): VerbFacts["kind"] {
  return verbs[verb].kind;
}

export function isRead(
  asked: AnyRequest,
): asked is Extract<AnyRequest, { verb: VerbOf<string, "read"> }> {
  return kindOf(asked.verb) === "read";
}

/**
 * Checks a request, so that no invalid value reaches the log. `tag` is the default for a session or
 * run that has none. Throws TrubaError for an invalid request, and for any read other than a
 * single-record read.
 */
export function operationOf(given: AnyRequest, context: { owner: Owner; tag: string }): Operation {
  const asked = checked(given);
  // The default may come from another key of a group, which need not be a valid tag.
  if (lacksTag(asked)) checkTag("tag", context.tag);
  if (isRequestOf("record.", asked)) return recordOperation(asked.verb, asked.request);
  if (isRequestOf("session.", asked)) return sessionOperation(asked.verb, asked.request, context);
  if (isRequestOf("workflow.", asked)) return workflowOperation(asked, context);
  if (isRequestOf("schedule.", asked)) return scheduleOperation(asked);
  assert(!isRequestOf("definition.", asked), "a declaration has an operation for each partition");
  assert(!isRequestOf("doc.", asked), "a document request has no operation");
  return queueOperation(asked.verb, asked.request, context.owner);
}

/** `copies` is the number of nodes that hold a committed write; record responses report it. */
export function responseOf(verb: Verb, outcome: Outcome, copies?: number): object {
  if (outcome.kind === "error") throw errorOf(outcome);
  if (isVerbOf("record.", verb)) return recordResponse(verb, outcome, copies);
  if (isVerbOf("session.", verb)) return sessionResponse(verb, outcome);
  if (isVerbOf("workflow.", verb)) return workflowResponse(verb, outcome);
  if (isVerbOf("schedule.", verb)) return scheduleResponse(verb, outcome);
  if (isVerbOf("definition.", verb))
    return { changed: outcome.kind === "count" && outcome.count > 0 };
  assert(!isVerbOf("doc.", verb), "a document request has no outcome");
  return queueResponse(verb, outcome);
}

function isVerbOf<Prefix extends string>(prefix: `${Prefix}.`, verb: Verb): verb is VerbOf<Prefix> {
  return verb.startsWith(prefix);
}

export function isRequestOf<Prefix extends string>(
  prefix: `${Prefix}.`,
  asked: AnyRequest,
): asked is Extract<AnyRequest, { verb: VerbOf<Prefix> }> {
  return asked.verb.startsWith(prefix);
}
