/**
 * The settings of session kinds. A kind's number identifies it permanently; its name may change.
 */
import { must } from "../../base/assert.ts";
import { checksum } from "../../base/checksum.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { kindSettings } from "../../protocol/verbs/session-verbs.ts";
import { isKindName } from "../../protocol/text-formats.ts";

/** The maximum kind number: 32 bits, as in mpy6a. */
export const kindNumberMax = must(kindSettings.number.facts.max);

export interface KindSettings {
  /** 1 to 64 characters of printable ASCII (33 to 126) without commas. */
  readonly name: string;
  /** A unique number from 0 to 4,294,967,295. Sessions refer to their kind by this number. */
  readonly number: number;
  /** The default delay of a stored session, in ms. */
  readonly delayMs: number;
  /** The maximum jitter added to the delay, in ms, to spread out sessions that failed together. */
  readonly spreadMs: number;
  /** The number of deliveries after which storing a session makes it dead; 0 = unlimited. */
  readonly maxRepeats: number;
  /** The maximum total size of one session's records, in bytes. */
  readonly maxBytes: number;
  /** How long its owner may be silent before an active session counts as hung, in ms. */
  readonly silenceMs: number;
}

/** The default settings of a kind. */
export const kindDefaults = {
  delayMs: limits.repeatDelayDefaultMs,
  spreadMs: limits.repeatSpreadDefaultMs,
  maxRepeats: limits.repeatsDefaultCount,
  maxBytes: limits.sessionDefaultBytes,
  silenceMs: limits.silenceDefaultMs,
} as const satisfies Omit<KindSettings, "name" | "number">;

/** Completes the settings of a client-defined kind. The default number is derived from the name. */
export function kindOfClient(name: string, settings: Partial<KindSettings>): KindSettings {
  const number = settings.number ?? checksum(Buffer.from(name, "utf8"));
  return { ...kindDefaults, ...settings, name, number };
}

/** An error in a kind's settings. */
export interface KindProblem {
  /** The kind's name, or "" if the problem concerns the whole list of kinds. */
  readonly kind: string;
  readonly field: keyof KindSettings | "";
  readonly text: string;
}

/** Returns all problems with the configured kinds. An empty list means that they are valid. */
export function checkKinds(kinds: readonly KindSettings[]): KindProblem[] {
  const problems: KindProblem[] = [];
  if (kinds.length > limits.kindsMaxCount) {
    const text = `there are ${kinds.length} session kinds; the limit is ${limits.kindsMaxCount}`;
    problems.push({ kind: "", field: "", text });
  }
  const byNumber = new Map<number, string>();
  const names = new Set<string>();
  for (const kind of kinds) {
    const { name, number } = kind;
    if (!isKindName(name)) {
      const text = `the name of a kind is ${shown(name)}; it must be 1 to ${limits.kindNameMaxBytes} printable ASCII characters without spaces or commas`;
      problems.push({ kind: name, field: "name", text });
    }
    if (names.has(name))
      problems.push({ kind: name, field: "name", text: `there are two kinds named ${name}` });
    names.add(name);
    for (const field of Object.keys(kindSettings) as (keyof typeof kindSettings)[]) {
      const { min = 0, max = Infinity } = kindSettings[field].facts;
      const value = kind[field];
      if (Number.isSafeInteger(value) && value >= min && value <= max) continue;
      const text = `${field} of kind ${name} is ${value}; it must be a whole number from ${min} to ${max}`;
      problems.push({ kind: name, field, text });
    }
    const other = byNumber.get(number);
    if (other !== undefined && other !== name)
      problems.push({
        kind: name,
        field: "number",
        text: `kinds ${other} and ${name} both have number ${number}`,
      });
    byNumber.set(number, name);
  }
  return problems;
}
