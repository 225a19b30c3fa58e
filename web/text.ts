/** Formats numbers and times for display. */
import { spanText } from "../src/base/time/span-text.ts";

export { spanText };

const whole = new Intl.NumberFormat("en-US");

export function countText(value: number): string {
  return whole.format(value);
}

/** `1 task`, `2 tasks`. */
export function counted(value: number, noun: string): string {
  return `${whole.format(value)} ${noun}${value === 1 ? "" : "s"}`;
}

export function capitalized(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}

/** `5 min ago`, `now` or `in 30 s`. Beyond a minute it leaves out the seconds. */
export function relativeText(ms: number, nowMs: number): string {
  const size = Math.abs(ms - nowMs);
  if (size < 1_000) return "now";
  const unitMs = size < 60_000 ? 1_000 : 60_000;
  const span = spanText(Math.round(size / unitMs) * unitMs);
  return ms < nowMs ? `${span} ago` : `in ${span}`;
}

/** Local time to the millisecond, with the day unless it is today. */
export function timeText(ms: number): string {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  if (Number.isNaN(local.getTime())) return `${ms} ms`;
  const [day, time = ""] = local.toISOString().slice(0, -1).split("T");
  return new Date(ms).toDateString() === new Date().toDateString() ? time : `${day} ${time}`;
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** Shows direction controls as escapes, as the shell does. U+202E would reverse a line. */
export function withVisibleControls(text: string): string {
  return text.replace(
    /\p{Bidi_Control}/gu,
    (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
