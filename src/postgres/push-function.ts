/** The SQL function `push`, for triggers, ORMs and other languages. Overloaded by payload type. */
import { limits } from "../base/limits.ts";

/** How each overload of `push` turns its payload into bytes. */
const payloadTypes = {
  bytea: "payload",
  text: "convert_to(payload, 'UTF8')",
  json: "convert_to(payload::text, 'UTF8')",
  jsonb: "convert_to(payload::text, 'UTF8')",
} as const;

const pushOptions = [
  ["priority", "bigint"],
  ["delay", "interval"],
  ["run_at", "timestamptz"],
  ["expiry", "interval"],
  ["dedup", "text"],
  ["task_group", "text"],
] as const;

/** One set of overloads. */
interface Form {
  queueType(s: string): string;
  readonly options: readonly (readonly [name: string, type: string])[];
  /** The options whose type is {@link optionType} instead of `text`. */
  readonly domainOptions?: readonly string[];
  /** SQL that the form adds to the checks, and to the row's options. */
  readonly checks: string;
  readonly fields: string;
}

export const plainPush: Form = {
  queueType: () => "text",
  options: pushOptions,
  checks: "",
  fields: "",
};

/**
 * Dropping the plain overloads would lose their grants and dependent objects, and longer ones with
 * the same types would make every call ambiguous. PostgreSQL prefers `text` to a domain over it, so
 * it chooses these only for a call that has `key` or `if_exists`.
 */
export const keyedPush: Form = {
  queueType: (s) => `${s}.queue_name`,
  options: [...pushOptions, ["key", "text"], ["if_exists", "text"]],
  checks: `
    ${checkLabel("key", limits.taskKeyMaxBytes)}
    WHEN if_exists NOT IN ('keep', 'replace')
      THEN format('if_exists is %L; it must be keep or replace', left(if_exists, 200))
    WHEN if_exists IS NOT NULL AND key IS NULL THEN 'if_exists is given, but key is NULL; give a key'`,
  fields: ", 'key', key, 'ifExists', if_exists",
};

const hasDedupRule = "(dedup_for IS NOT NULL OR dedup_until_end IS TRUE)";

const keepOptions = ["keep_done", "keep_dead"].flatMap((rule): Form["options"] => [
  [rule, "boolean"],
  [`${rule}_for`, "interval"],
  [`${rule}_count`, "bigint"],
]);

/** In the same way, these lose against the keyed ones unless a call has one of their own options. */
export const namedPush: Form = {
  ...keyedPush,
  options: [
    ...keyedPush.options,
    ["name", "text"],
    ["max_deliveries", "bigint"],
    ["backoff", "interval"],
    ["backoff_max", "interval"],
    ["dedup_for", "interval"],
    ["dedup_until_end", "boolean"],
    ["dedup_extend", "boolean"],
    ["dedup_replace", "boolean"],
    ["metadata", "text"],
    ...keepOptions,
  ],
  domainOptions: ["key", "if_exists"],
  checks: `${keyedPush.checks}
    ${checkInterval("dedup_for", 1)}
    WHEN dedup_until_end AND dedup_for IS NOT NULL THEN 'dedup_for and dedup_until_end are given; use one of them'
    WHEN dedup_extend AND dedup_for IS NULL THEN 'dedup_extend requires dedup_for'
    WHEN dedup_replace AND NOT ${hasDedupRule} THEN 'dedup_replace requires dedup_for or dedup_until_end'
    WHEN dedup IS NULL AND ${hasDedupRule} THEN 'dedup_for and dedup_until_end require dedup'
    ${checkLabel("name", limits.taskNameMaxBytes)}
    ${checkLabel("metadata", limits.taskMetadataMaxBytes)}
    ${checkKeepRule("keep_done")}
    ${checkKeepRule("keep_dead")}
    WHEN max_deliveries NOT BETWEEN 0 AND ${limits.deliveriesMaxCount}
      THEN format('max_deliveries is %s; it must be from 0 to ${limits.deliveriesMaxCount}', max_deliveries)
    ${checkInterval("backoff", 0)}
    ${checkInterval("backoff_max", 0)}
    WHEN ${ms("backoff")} > ${ms("backoff_max")}
      THEN format('backoff is %s, above backoff_max; raise backoff_max, or leave it out', backoff)`,
  fields: `${keyedPush.fields}, 'name', name, 'maxDeliveries', max_deliveries,
    'dedupForMs', ${ms("dedup_for")}, 'dedupUntilEnd', nullif(dedup_until_end, false),
    'dedupExtend', nullif(dedup_extend, false), 'dedupReplace', nullif(dedup_replace, false),
    'keepDone', keep_done, 'keepDoneForMs', ${ms("keep_done_for")}, 'keepDoneCount', keep_done_count,
    'keepDead', keep_dead, 'keepDeadForMs', ${ms("keep_dead_for")}, 'keepDeadCount', keep_dead_count,
    'metadata', metadata, 'backoffMs', ${ms("backoff")}, 'backoffMaxMs', ${ms("backoff_max")}`,
};

export function optionType(s: string): string {
  return `${s}.push_option`;
}

/** The signatures of the form's overloads, for GRANT. */
export function pushSignatures(s: string, form: Form): string[] {
  const options = typedOptions(s, form)
    .map(([, type]) => type)
    .join(", ");
  return Object.keys(payloadTypes).map(
    (type) => `${s}.push(${form.queueType(s)}, ${type}, ${options})`,
  );
}

export function pushFunctions(s: string, form: Form): string[] {
  const options = typedOptions(s, form)
    .map(([name, type]) => `${name} ${type} = NULL`)
    .join(", ");
  const names = form.options.map(([name]) => name).join(", ");
  return Object.entries(payloadTypes).map(([type, bytes]) => {
    const body =
      type === "bytea"
        ? pushBody(s, form)
        : `BEGIN RETURN ${s}.push(queue, ${bytes}, ${names}); END`;
    return `CREATE OR REPLACE FUNCTION ${s}.push(queue ${form.queueType(s)}, payload ${type},
  ${options}
) RETURNS uuid LANGUAGE plpgsql AS $$\n${body} $$;`;
  });
}

function typedOptions(s: string, { options, domainOptions = [] }: Form): Form["options"] {
  return options.map(([name, type]) => [name, domainOptions.includes(name) ? optionType(s) : type]);
}

/** Checks the fixed limits up front, because a row that exceeds one could never be pushed. */
function pushBody(s: string, { checks, fields }: Form): string {
  const { queueNameMaxBytes, valueMaxBytes, dedupIdMaxBytes, taskGroupMaxBytes } = limits;
  return `DECLARE problem text := CASE
    WHEN queue IS NULL OR length(queue) NOT BETWEEN 1 AND ${queueNameMaxBytes} OR queue ~ '[^!-~]'
      THEN format('queue is %L; it must be 1 to ${queueNameMaxBytes} printable ASCII characters without spaces', left(queue, 300))
    WHEN payload IS NULL THEN 'payload is NULL; it must be text, json, jsonb or bytea'
    WHEN length(payload) > ${valueMaxBytes}
      THEN format('payload is %s bytes; the limit is ${valueMaxBytes}', length(payload))
    WHEN delay IS NOT NULL AND run_at IS NOT NULL THEN 'delay and run_at are given; use one of them'
    WHEN run_at < '1974-01-01Z' OR run_at >= '10000-01-01Z'
      THEN format('run_at is %s; it must be in the years 1974 to 9999', run_at)
    ${checkInterval("delay", 0)}
    ${checkInterval("expiry", 1)}
    WHEN ${ms("expiry")} <= coalesce(${ms("delay")}, ${ms("run_at")} - ${ms("clock_timestamp()")})
      THEN format('expiry is %s and counts from the push, so the task would expire before it is due; add its delay to expiry', expiry)
    ${checkLabel("dedup", dedupIdMaxBytes)}
    ${checkLabel("task_group", taskGroupMaxBytes)}${checks}
  END;
BEGIN
  IF problem IS NOT NULL THEN RAISE invalid_parameter_value USING MESSAGE = problem; END IF;
  RETURN ${s}.inbox_add(gen_random_uuid()::text, NULL, 'queue.push4', queue, json_strip_nulls(json_build_object(
    'priority', priority::text, 'delayMs', ${ms("delay")},
    'atMs', ${ms("run_at")}, 'expiryMs', ${ms("expiry")},
    'dedup', dedup, 'group', task_group${fields}))::text, payload);
END`;
}

function ms(name: string): string {
  return `round(date_part('epoch', ${name}) * 1000)`;
}

function checkInterval(name: string, minMs: number): string {
  return `WHEN ${ms(name)} NOT BETWEEN ${minMs} AND ${limits.delayMaxMs}
      THEN format('${name} is %s; it must be from ${minMs} ms to 10 years', ${name})`;
}

function checkKeepRule(rule: string): string {
  return `${checkInterval(`${rule}_for`, 0)}
    WHEN ${rule}_count NOT BETWEEN 0 AND ${limits.queueSizeMaxCount}
      THEN format('${rule}_count is %s; it must be from 0 to ${limits.queueSizeMaxCount}', ${rule}_count)
    WHEN NOT ${rule} AND num_nonnulls(${rule}_for, ${rule}_count) > 0
      THEN '${rule} is false, but ${rule}_for or ${rule}_count keeps the task; give only one of them'`;
}

function checkLabel(name: string, maxBytes: number): string {
  return `WHEN length(convert_to(${name}, 'UTF8')) NOT BETWEEN 1 AND ${maxBytes}
      THEN format('${name} is %L; it must be 1 to ${maxBytes} bytes', left(${name}, 200))`;
}
