/** Names of workflows, runs, calls and signals, and how they map to sessions. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";
import { checkKindName, fitsBytes, isKindName, isTag } from "./text-formats.ts";

/** Ordinary kind names cannot contain a space, so they never collide with a workflow's kind. */
const kindPrefix = "workflow ";

/** Returns the name of the session kind that holds this workflow's runs. */
export function kindOfWorkflow(workflow: string): string {
  return kindPrefix + workflow;
}

/** Returns the name of the kind's workflow, or `undefined` for an ordinary kind. */
export function workflowOfKind(kind: string): string | undefined {
  return kind.startsWith(kindPrefix) ? kind.slice(kindPrefix.length) : undefined;
}

/**
 * The name by which a worker takes only the runs up to its version. Stored logs have every form of
 * it, and a worker uses {@link takenKindWithTails}.
 */
export function takenKind(workflow: string, version: number, hasRules3 = false): string {
  return `${kindOfWorkflow(workflow)} ${version}${hasRules3 ? " rules3" : ""}`;
}

/** Like {@link takenKind} with rules 3. A long history comes with only its last records. */
export function takenKindWithTails(workflow: string, version: number): string {
  return `${takenKind(workflow, version, true)} tails`;
}

/** The inverse of {@link takenKind}. Any other name takes all versions, without rules 3. */
export function parseTakenKind(name: string): {
  kind: string;
  version: number;
  hasRules3: boolean;
  takesTails: boolean;
} {
  const [, kind = name, version = Infinity, rules, tails] =
    /^(workflow \S+) ([1-9]\d{0,9})( rules3( tails)?)?$/.exec(name) ?? [];
  return {
    kind,
    version: Number(version),
    hasRules3: rules !== undefined,
    takesTails: tails !== undefined,
  };
}

/** Workers take runs as sessions, so a take may name a workflow's kind. Throws BADVALUE. */
export function checkTakeableKindName(field: string, name: string): void {
  if (!isKindName(workflowOfKind(parseTakenKind(name).kind))) checkKindName(field, name);
}

/** Validates a call name, signal name or run id. Throws TrubaError BADVALUE. */
export function checkedLabel(field: string, label: unknown, maxBytes: number): string {
  // Reject lone surrogates (category Cs), because they do not survive encoding as UTF-8.
  const isText = typeof label === "string" && /^[^\p{Cc}\p{Cs}]+$/u.test(label);
  if (isText && fitsBytes(label, maxBytes)) return label;
  const wanted = `1 to ${maxBytes} bytes of UTF-8 without control characters`;
  throw new TrubaError("BADVALUE", `${field} is ${shown(label)}; it must be ${wanted}`);
}

/** Returns the `{tag}` in a run's id, or else the whole id. The tag determines the partition. */
export function tagOfRun(id: string): string {
  return /^[^{]*\{([^}]+)\}/.exec(id)?.[1] ?? id;
}

/** Throws TrubaError BADVALUE. */
export function checkRunId(field: string, id: string): void {
  checkedLabel(field, id, limits.runIdMaxBytes);
  const tag = tagOfRun(id);
  if (isTag(tag)) return;
  const rule =
    tag === id ? 'an id without a {tag} must not contain "}" and must be' : "its {tag} must be";
  const text = `${field} is ${shown(id)}; ${rule} at most ${limits.tagMaxBytes} bytes`;
  throw new TrubaError("BADVALUE", text);
}

/** A question's id is its request id, which may be quoted. Throws TrubaError BADVALUE. */
export function checkQuestionId(field: string, id: string): void {
  if (/^("[!-~]{1,64}"|[!-~]{1,64})$/.test(id)) return;
  const wanted = `1 to ${limits.requestIdMaxBytes} printable ASCII characters without spaces`;
  throw new TrubaError("BADVALUE", `${field} is ${shown(id)}; it must be ${wanted}`);
}

/** Formats a run for messages, for example `run "order-7" of workflow "order"`. */
export function runText({ workflow, id }: { workflow: string; id: string }): string {
  return `run ${JSON.stringify(id)} of workflow ${JSON.stringify(workflow)}`;
}
