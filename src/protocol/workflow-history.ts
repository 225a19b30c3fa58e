/**
 * The history of a run, format 1: the records of its session, each a JSON object in UTF-8.
 *
 *     first record    {"format":1,"input":…}
 *     then            one {@link HistoryEvent} each, in the order in which the code saw them
 *
 * Workers write and replay the events, and reads show them. Applying the log never parses one.
 */
import { TrubaError } from "../base/errors.ts";

const format = 1;

export const callTypes = ["step", "undo", "atomic", "sleep", "waitFor", "child"] as const;
export type CallType = (typeof callTypes)[number];

/** What identifies a call of `ctx` in every replay. */
export interface CallName {
  readonly type: CallType;
  readonly name: string;
  /** 1 for the first call of this type and name. An undo has the occurrence of its step. */
  readonly occurrence: number;
}

/** What is kept of an error. */
export interface RecordedError {
  readonly name: string;
  readonly message: string;
  readonly code?: string;
}

/** Times are log time in ms. */
export type CallEvent = CallName & { readonly atMs: number } & (
    | {
        /** A sleep, a wait or a child has begun. A step leaves no record when it begins. */
        readonly event: "begun";
        readonly untilMs?: number;
        readonly child?: { readonly workflow: string; readonly id: string };
      }
    | {
        /** An attempt has failed, and the next one is due at `untilMs`. */
        readonly event: "attempt";
        readonly startedAtMs: number;
        readonly untilMs: number;
        readonly error: RecordedError;
      }
    /** A signal did not fit its schema, and the wait goes on. */
    | { readonly event: "ignored"; readonly error: RecordedError }
    | { readonly event: "timeout" }
    | { readonly event: "error"; readonly startedAtMs?: number; readonly error: RecordedError }
    | {
        readonly event: "done";
        readonly startedAtMs?: number;
        /** Of a wait: the name of the signal. */
        readonly signal?: string;
        /** Of an atomic group on another partition: the slot of its receipt. */
        readonly slot?: number;
        readonly value?: unknown;
      }
  );

export type HistoryEvent =
  | CallEvent
  /** From here on, calls throw `Cancelled`. */
  | { readonly event: "cancel"; readonly atMs: number }
  /** The run failed. A later replay skips the records at `skips`, so their calls run again. */
  | { readonly event: "failed"; readonly atMs: number; readonly skips: readonly number[] };

const events: readonly HistoryEvent["event"][] = [
  "begun",
  "attempt",
  "ignored",
  "timeout",
  "error",
  "done",
  "cancel",
  "failed",
];

export interface History {
  readonly input: unknown;
  /** The event at index 0 is the second record. */
  readonly events: readonly HistoryEvent[];
}

/** `input` is JSON text. */
export function firstRecord(input: string | undefined): string {
  return `{"format":${format}${input === undefined ? "" : `,"input":${input}`}}`;
}

/** `value` is JSON text. */
export function encodeEvent(event: HistoryEvent, value?: string): string {
  const text = JSON.stringify(event);
  return value === undefined ? text : `${text.slice(0, -1)},"value":${value}}`;
}

/** Throws TrubaError DATAVERSION for a history that this version cannot read. */
export function decodeHistory(records: readonly Uint8Array[]): History {
  const decoder = new TextDecoder();
  const [first, ...others] = records.map((record, place): unknown => {
    try {
      const parsed: unknown = JSON.parse(decoder.decode(record));
      if (place === 0 || events.includes((parsed as HistoryEvent).event)) return parsed;
    } catch {
      // Any client may write a turn, so a record can be anything.
    }
    const text = `record ${place} of the history is not an event that this version knows`;
    throw new TrubaError("DATAVERSION", text);
  });
  const head = Object(first) as { readonly format?: unknown; readonly input?: unknown };
  if (head.format === format) return { input: head.input, events: others as HistoryEvent[] };
  const text = `the history has format ${String(head.format)}; this version reads format ${format}`;
  throw new TrubaError("DATAVERSION", text);
}

export function keyOfCall({ type, name, occurrence }: CallName): string {
  return `${type} ${occurrence} ${name}`;
}

/** `charge`, `charge#2` */
export function labelOfCall({ name, occurrence }: CallName): string {
  return occurrence === 1 ? name : `${name}#${occurrence}`;
}
