/** An older server rejects newer requests as malformed. Replaces that error with upgrade advice. */
import { TrubaError } from "../base/errors.ts";
import { type Feature, featureLevels, maxLevel, reaches, supports } from "../base/feature-level.ts";
import { limits } from "../base/limits.ts";
import { hasDedupRule, isLongKey } from "../protocol/push-rules.ts";
import { type AnyRequest, isSearch } from "../protocol/verbs/requests.ts";
import { verbs } from "../protocol/verbs/verbs.ts";
import type { Channel } from "../protocol/channel.ts";

const advice = 'upgrade all nodes, then run "truba upgrade finish"';

/** `subject` names what the program has used, such as `ctx.scope`. */
export function notSupported(feature: Feature, subject: string): TrubaError {
  const text = `${subject} needs feature level ${featureLevels[feature]}; ${advice}`;
  return new TrubaError("NOTSUPPORTED", text);
}

/** A node that is not ready may have yet to learn the cluster's level, so it cannot lower it. */
export function levelAfter(
  known: number,
  { level = 1, ready }: { readonly level?: number; readonly ready?: boolean },
): number {
  return ready === false ? Math.max(known, level) : level;
}

/** Wraps the response to one request, or to an atomic group. */
export function withUpgradeAdvice<T>(
  answer: Promise<T>,
  channel: Channel,
  requests: readonly AnyRequest[],
): Promise<T> {
  const lacking = () => requests.map((asked) => lackOf(asked, channel.level)).find(Boolean);
  if (channel.level === maxLevel || lacking() === undefined) return answer;
  return answer.catch((cause: unknown) => {
    // A client that was still connecting knows the level only now.
    const lack = lacking();
    if (!isMalformed(cause) || lack === undefined) throw cause;
    throw new TrubaError("NOTSUPPORTED", `${lack}; ${advice}`, { cause });
  });
}

export function isMalformed(error: unknown): boolean {
  return error instanceof TrubaError && /^(ERR|NOROUTE|BADVALUE)$/.test(error.code);
}

function lackOf(asked: AnyRequest, level: number | undefined): string | undefined {
  for (const [feature, need] of featuresOf(asked))
    if (!supports(level, feature)) return `${need} feature level ${featureLevels[feature]}`;
  for (const field of verbs[asked.verb].fields)
    if (field.name in asked.request && !reaches(level, field.level))
      return `${field.name} needs feature level ${field.level}`;
  return undefined;
}

/** The features that a request uses, each with the beginning of its error message. */
function featuresOf({ verb, request }: AnyRequest): [Feature, string][] {
  const used: [Feature, string][] = [];
  if ("workflow" in request) used.push(["workflows", "workflows need"]);
  if (verb === "queue.peek" && isSearch(request))
    used.push(["taskSearch", "a search of tasks needs"]);
  if (verb === "queue.purge" && request.state === "done")
    used.push(["purgeDone", "a purge of done tasks needs"]);
  if (verb === "queue.retry") used.push(["retryAll", "retrying all tasks needs"]);
  if (verb === "queue.update") used.push(["taskUpdates", "updating a task needs"]);
  if (verb === "queue.deaths") used.push(["taskDeaths", "onDead needs"]);
  if (verb === "queue.alter" && request.implementation !== undefined)
    used.push(["gainedPriorities", "adding priorities needs"]);
  if ("map" in request) used.push(["maps", "maps need"]);
  if (verb === "workflow.delete") used.push(["workflowDeletion", "deleting a workflow needs"]);
  if (verb === "workflow.ask") used.push(["questions", "asking a run needs"]);
  if (verb === "workflow.events") used.push(["runEvents", "the events of a run need"]);
  if ("workflow" in request && "group" in request)
    used.push(["runGroups", "a group of runs needs"]);
  if ("queue" in request && "key" in request && isLongKey(request.key))
    used.push(["longKeys", `a key of more than ${limits.shortKeyMaxBytes} bytes needs`]);
  if (verb === "queue.push" && hasDedupRule(request)) used.push(["dedupRules", "dedupRule needs"]);
  if ("dedup" in request && isLongKey(request.dedup))
    used.push(["longKeys", `a dedup id of more than ${limits.shortKeyMaxBytes} bytes needs`]);
  return used;
}
