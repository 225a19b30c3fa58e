/**
 * The short form of an event within a map (feature level 4). It is a JSON array that states how the
 * event differs from an earlier one, its *base*:
 *
 *     0  place of the base                     5  cause, minus the place of the base
 *     1  event, as an index                    6  startedAtMs, minus atMs
 *     2  type, as an index                     7  1 for hasUndo
 *     3  name, after the name of the base      8  an object with all other fields
 *     4  atMs, minus that of the base          9  value
 *
 * An absent part is "", or is left out at the end. An event with the name of its base has the same
 * occurrence and scope. Any other is the first of its name, in the scope that the base has begun.
 * Its `error` may be the place of an event with the same error. It has rules 3.
 */

/** The fields of a call's event that this form knows. */
interface Fields {
  readonly event: string;
  readonly type: string;
  readonly name: string;
  readonly occurrence: number;
  readonly atMs: number;
  readonly rules?: number;
  readonly scope?: string | undefined;
  readonly cause?: number;
  readonly startedAtMs?: number;
  readonly hasUndo?: true;
  readonly error?: { readonly message: string };
}

type Earlier = readonly Partial<Fields>[];

/** Both are stored as indexes, so their orders must not change. */
const events = ["begun", "attempt", "ignored", "timeout", "error", "done"];
const types = [
  "item",
  "scope",
  "step",
  "task",
  "child",
  "undo",
  "atomic",
  "sleep",
  "waitFor",
  "question",
  "answer",
];
const absent = "";
/** A longer value gets the full form, in which the node can leave it on disk. */
const valueMaxLength = 512;
/** The number of recent events that are searched for the same error. */
const searchedCount = 16;

/** `value` is JSON text. Returns `undefined` if the event needs the full form. */
export function encodeCompact(
  given: Fields,
  value: string | undefined,
  { place, earlier }: { readonly place: number; readonly earlier: Earlier },
): string | undefined {
  const {
    event,
    type,
    name,
    occurrence,
    atMs,
    rules,
    scope,
    cause,
    startedAtMs,
    hasUndo,
    ...rest
  } = given;
  const base = earlier[place] as Fields;
  const fits =
    rules === 3 &&
    scope !== undefined &&
    "type" in base &&
    name.startsWith(base.name) &&
    events.includes(event) &&
    types.includes(type) &&
    [atMs, base.atMs, startedAtMs ?? 0].every(Number.isInteger) &&
    (value?.length ?? 0) <= valueMaxLength;
  if (!fits) return undefined;
  const suffix = name.slice(base.name.length);
  const implied = impliedBy(base, suffix);
  const others: Record<string, unknown> = rest;
  if (occurrence !== implied.occurrence) others["occurrence"] = occurrence;
  if (scope !== implied.scope) others["scope"] = scope;
  if (given.error) others["error"] = placeOfError(given.error, place, earlier) ?? given.error;
  const parts = [
    place,
    events.indexOf(event),
    types.indexOf(type),
    suffix,
    atMs - base.atMs,
    cause === undefined ? absent : cause - place,
    startedAtMs === undefined ? absent : startedAtMs - atMs,
    hasUndo ? 1 : absent,
    Object.keys(others).length === 0 ? absent : others,
  ];
  if (value !== undefined) return `${JSON.stringify(parts).slice(0, -1)},${value}]`;
  return JSON.stringify(parts.slice(0, parts.findLastIndex((part) => part !== absent) + 1));
}

/** Does not check the event. Throws if it refers to one that `earlier` lacks. */
export function decodeCompact(parts: readonly unknown[], earlier: Earlier): object {
  const [place, kind, type, suffix, delayMs, cause, startedMs, hasUndo, others] = parts as [
    number,
    number,
    number,
    string,
    number,
    ...unknown[],
  ];
  const base = earlier[place] as Fields;
  const { occurrence, scope } = impliedBy(base, suffix);
  const atMs = base.atMs + delayMs;
  const event: Record<string, unknown> = {
    type: types[type],
    name: base.name + suffix,
    occurrence,
    atMs,
    rules: 3,
    event: events[kind],
    scope,
  };
  if (typeof cause === "number") event["cause"] = place + cause;
  if (typeof startedMs === "number") event["startedAtMs"] = atMs + startedMs;
  if (hasUndo === 1) event["hasUndo"] = true;
  if (parts.length > 9) event["value"] = parts[9];
  if (typeof others !== "object") return event;
  const whole: Record<string, unknown> = { ...event, ...others };
  if (typeof whole["error"] === "number")
    whole["error"] = (earlier[whole["error"]] as Fields).error;
  return whole;
}

function impliedBy(base: Fields, suffix: string): Pick<Fields, "occurrence" | "scope"> {
  return suffix === "" ? base : { occurrence: 1, scope: `scope ${base.occurrence} ${base.name}` };
}

function placeOfError(
  error: { readonly message: string },
  base: number,
  earlier: Earlier,
): number | undefined {
  const recent = Array.from({ length: searchedCount }, (_, back) => earlier.length - 1 - back);
  return [base, ...recent].find((place) => {
    const other = earlier[place]?.error;
    return other?.message === error.message && JSON.stringify(other) === JSON.stringify(error);
  });
}
