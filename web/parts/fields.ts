/** Form fields. Each parses its text into a value, or throws an error that names the field. */
import { durationExamples, durationText, readDuration } from "../../src/base/time/duration.ts";
import { readSize, readWholeNumber, sizeExamples } from "../../src/base/size.ts";

export interface Field<Value> {
  readonly label: string;
  readonly hint?: string;
  readonly initial?: string;
  readonly required?: boolean;
  readonly multiline?: boolean;
  readonly choices?: readonly string[];
  read(text: string): Value;
}

export type Fields = Readonly<Record<string, Field<unknown>>>;
export type ValuesOf<F extends Fields> = {
  readonly [N in keyof F]: ReturnType<NonNullable<F[N]>["read"]>;
};

type Details = Omit<Field<unknown>, "label" | "read">;

/** A field that returns its text unchanged. */
export function textField(label: string, details?: Details): Field<string> {
  return { label, ...details, read: (text) => text };
}

export function choiceField<const Choice extends string>(
  label: string,
  choices: readonly Choice[],
  details?: Details,
): Field<Choice> {
  return { label, ...details, choices, read: (text) => text as Choice };
}

export function switchField(label: string, isOn: boolean, hint: string): Field<boolean> {
  const initial = isOn ? "yes" : "no";
  return { label, hint, initial, choices: ["no", "yes"], read: (text) => text === "yes" };
}

/** Defines a field that is `undefined` when empty. `parse` returns `undefined` for invalid text. */
function parsedField<Value>(expected: string, parse: (text: string) => Value | undefined) {
  return (label: string, details?: Details): Field<Value | undefined> => ({
    label,
    ...details,
    read: (typed) => {
      const text = typed.trim();
      const value = text === "" ? undefined : parse(text);
      if (text === "" || value !== undefined) return value;
      throw new Error(`${label} is ${JSON.stringify(text.slice(0, 60))}; it must be ${expected}.`);
    },
  });
}

export const wordField = parsedField("text", (text) => text);
export const wholeNumberField = parsedField("a whole number", readWholeNumber);
export const sizeField = parsedField(`a size such as ${sizeExamples}`, readSize);
export const durationField = parsedField(`a duration such as ${durationExamples}`, (text) =>
  readDuration(text, "s"),
);
/** The value stays a string, because priorities are 64-bit integers. */
export const priorityField = parsedField("a whole number", (text) =>
  /^-?\d+$/.test(text) ? BigInt(text).toString() : undefined,
);
export const jsonField = parsedField('JSON, such as {"id": 7} or "text"', (text) => {
  try {
    JSON.parse(text);
    return text;
  } catch {
    return undefined;
  }
});

/** The initial text of a duration that may be absent. */
export function initialDuration(ms: number | undefined): string {
  return ms === undefined ? "" : durationText(ms);
}
