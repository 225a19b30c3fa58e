/**
 * The history of a run, format 1: the records of its session, each a JSON object in UTF-8.
 *
 *     first record    {"format":1,"input":…}
 *     then            one {@link HistoryEvent} each, in the order in which the code saw them
 *
 * Workers write and replay the events; reads display them. Applying the log never parses one.
 */
import { TrubaError } from "../base/errors.ts";

const format = 1;

export const callTypes = ["step", "undo", "atomic", "sleep", "waitFor", "child"] as const;
export type CallType = (typeof callTypes)[number];

/** Identifies a call of a `ctx` method consistently across replays. */
export interface CallName {
  readonly type: CallType;
  readonly name: string;
  /** Counts calls with the same type and name, from 1. An undo has its step's occurrence. */
  readonly occurrence: number;
}

/** The fields of an error that are stored in the history. */
export interface RecordedError {
  readonly name: string;
  readonly message: string;
  readonly code?: string;
  /** Its stack frames, and those of its causes. */
  readonly stack?: string;
}

/** Times are log time in ms. */
export type CallEvent = CallName & { readonly atMs: number } & (
    | {
        /** A sleep, wait or child run has started. Steps do not record their start. */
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
    /** A signal did not match its schema, so the wait continues. */
    | { readonly event: "ignored"; readonly error: RecordedError }
    | { readonly event: "timeout" }
    | { readonly event: "error"; readonly startedAtMs?: number; readonly error: RecordedError }
    | {
        readonly event: "done";
        readonly startedAtMs?: number;
        /** For a wait: the name of the signal received. */
        readonly signal?: string;
        /** For an atomic group on another partition: the slot of its receipt. */
        readonly slot?: number;
        readonly value?: unknown;
      }
  );

export type HistoryEvent =
  | CallEvent
  /** The run was cancelled. Calls after this event throw `Cancelled`. */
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
  /** The records after the first one, which holds the input. */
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
      // Any client may write a turn, so a record may contain arbitrary data.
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

/** Formats a call's name for display: `charge`, or `charge#2` for the second occurrence. */
export function labelOfCall({ name, occurrence }: CallName): string {
  return occurrence === 1 ? name : `${name}#${occurrence}`;
}
