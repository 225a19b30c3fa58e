/** Names of workflows, runs, calls and signals, and how they map to sessions. */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";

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

export function isWorkflowName(name: unknown): name is string {
  return (
    typeof name === "string" && name.length <= limits.kindNameMaxBytes && /^[!-+\--~]+$/.test(name)
  );
}

/** Throws TrubaError BADVALUE. */
export function checkedWorkflowName(name: unknown): string {
  if (isWorkflowName(name)) return name;
  const wanted = `1 to ${limits.kindNameMaxBytes} printable ASCII characters without spaces or commas`;
  throw new TrubaError("BADVALUE", `workflow is ${shown(name)}; it must be ${wanted}`);
}

/** Validates a call name, signal name or run id. Throws TrubaError BADVALUE. */
export function checkedLabel(field: string, label: unknown, maxBytes: number): string {
  // Reject lone surrogates (category Cs), because they do not survive encoding as UTF-8.
  const isText = typeof label === "string" && /^[^\p{Cc}\p{Cs}]+$/u.test(label);
  if (isText && (3 * label.length <= maxBytes || utf8Bytes(label) <= maxBytes)) return label;
  const wanted = `1 to ${maxBytes} bytes of UTF-8 without control characters`;
  throw new TrubaError("BADVALUE", `${field} is ${shown(label)}; it must be ${wanted}`);
}

/** Returns the `{tag}` in a run's id, or else the whole id. The tag determines the partition. */
export function tagOfRun(id: string): string {
  return /^[^{]*\{([^}]+)\}/.exec(id)?.[1] ?? id;
}

/** Throws TrubaError BADVALUE. */
export function checkedRunId(id: unknown): string {
  const checked = checkedLabel("id", id, limits.runIdMaxBytes);
  const tag = tagOfRun(checked);
  if (!tag.includes("}") && utf8Bytes(tag) <= limits.tagMaxBytes) return checked;
  const rule =
    tag === checked
      ? 'an id without a {tag} must not contain "}" and must be'
      : "its {tag} must be";
  const text = `id is ${shown(id)}; ${rule} at most ${limits.tagMaxBytes} bytes`;
  throw new TrubaError("BADVALUE", text);
}

/** Formats a run for messages, for example `run "order-7" of workflow "order"`. */
export function runText({ workflow, id }: { workflow: string; id: string }): string {
  return `run ${JSON.stringify(id)} of workflow ${JSON.stringify(workflow)}`;
}

function utf8Bytes(text: string): number {
  return /^[ -~]*$/.test(text) ? text.length : new TextEncoder().encode(text).length;
}
