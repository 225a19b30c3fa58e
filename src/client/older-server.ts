/** An older server rejects newer requests as malformed. Replaces that error with upgrade advice. */
import { TrubaError } from "../base/errors.ts";
import { maxLevel } from "../base/feature-level.ts";
import { type AnyRequest, isSearch } from "../protocol/requests.ts";
import { verbs } from "../protocol/verbs.ts";
import type { Channel } from "./channel.ts";

const advice = 'upgrade all nodes, then run "truba upgrade finish"';

export function needsLevel3(feature: string): TrubaError {
  return new TrubaError("NOTSUPPORTED", `${feature} needs feature level 3; ${advice}`);
}

/** Wraps the response to one request, or to an atomic group. */
export function withUpgradeAdvice<T>(
  answer: Promise<T>,
  channel: Channel,
  requests: readonly AnyRequest[],
): Promise<T> {
  const lacking = () => requests.map((asked) => lackOf(asked, channel.level ?? 1)).find(Boolean);
  if (channel.level === maxLevel || lacking() === undefined) return answer;
  return answer.catch((cause: unknown) => {
    const isMalformed = cause instanceof TrubaError && /^(ERR|NOROUTE|BADVALUE)$/.test(cause.code);
    // A client that was still connecting knows the level only now.
    const lack = lacking();
    if (!isMalformed || lack === undefined) throw cause;
    throw new TrubaError("NOTSUPPORTED", `${lack}; ${advice}`, { cause });
  });
}

function lackOf({ verb, request }: AnyRequest, level: number): string | undefined {
  if (level < 2 && "workflow" in request) return "workflows need feature level 2";
  if (level < 3 && verb === "queue.peek" && isSearch(request))
    return "a search of tasks needs feature level 3";
  if (level < 3 && verb === "workflow.delete") return "deleting a workflow needs feature level 3";
  if (level < 3 && verb === "workflow.events") return "the events of a run need feature level 3";
  if (level < 3 && "workflow" in request && "group" in request)
    return "a group of runs needs feature level 3";
  const field = verbs[verb].fields.find(
    ({ name, sinceLevel = 1 }) => sinceLevel > level && name in request,
  );
  return field && `${field.name} needs feature level ${field.sinceLevel}`;
}
