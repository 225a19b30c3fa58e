/** Routing. A view's address is the URL fragment, such as `#/queues/emails?state=dead`. */
import { readWholeNumber } from "../src/base/size.ts";

export interface Address {
  /** The decoded parts of the path. The first names the section. */
  readonly path: readonly string[];
  readonly query: Readonly<Record<string, string>>;
}

export function href(path: readonly (string | number)[], query: Query = {}): string {
  return `#/${path.map(encodeURIComponent).join("/")}${queryText(query)}`;
}

export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

/** `?a=1&b=2`, without the parameters that are undefined or empty. */
export function queryText(query: Query): string {
  const pairs = Object.entries(query).flatMap(([name, value]): [string, string][] =>
    value === undefined || value === "" ? [] : [[name, String(value)]],
  );
  return pairs.length === 0 ? "" : `?${new URLSearchParams(pairs).toString()}`;
}

export function addressOf(fragment: string): Address {
  const [, path = "", query = ""] = /^#?\/?([^?]*)\??(.*)$/s.exec(fragment) ?? [];
  return {
    path: path.split("/").filter(Boolean).map(decoded),
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}

/** Tolerates a stray percent sign in a hand-typed address. */
function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** The value of a parameter if it is one of the choices. */
export function oneOf<Choice extends string>(
  choices: readonly Choice[],
  value: string | undefined,
): Choice | undefined {
  return choices.find((choice) => choice === value);
}

/** The value of a parameter if it is a whole number. */
export function wholeNumberOf(value: string | undefined): number | undefined {
  return readWholeNumber(value ?? "");
}

export const targetTypes = ["queue", "kind", "workflow"] as const;

type Targeted = { readonly [Type in (typeof targetTypes)[number]]?: string | null | undefined };

/** Returns the type and name of a schedule's target: a queue, session kind or workflow. */
export function targetOf(schedule: Targeted): readonly [(typeof targetTypes)[number], string] {
  const type = targetTypes.find((each) => schedule[each]) ?? "queue";
  return [type, schedule[type] ?? ""];
}

export function scheduleHref(schedule: Targeted & { readonly schedule: string }): string {
  return href(["schedules", ...targetOf(schedule), schedule.schedule]);
}
