/**
 * The body layouts of workflow operations. These have none of their own:
 *
 *     delete    the name of the workflow
 *     remove    `runNameLayout`
 *     retry     `runNameLayout`, and from feature level 3 on [u8 1 to force]
 *     cancel    `runNameLayout`, `gracesLayout`
 *     signal    `runNameLayout`, `signalLayout`
 *     reply     a reply address (`reply-address.ts`), JSON
 */
import { present } from "../../base/present.ts";
import type { WorkflowSettings } from "../../protocol/results/workflow-results.ts";
import { runTurnEnds } from "../../protocol/verbs/workflow-fields.ts";
import {
  bool,
  bytes,
  f64,
  flag,
  joined,
  list,
  oneOf,
  optional,
  orUndefined,
  rest,
  struct,
  text,
  trailingNumbers,
  u16,
  u32,
  u8,
  when,
} from "../layout.ts";
import type { Moment } from "../machine.ts";
import { type HeldId, type SessionId, heldIdMembers, idMembers } from "../sessions/session-id.ts";
import { type SentOutput, outputLayout } from "./output-operation.ts";
import { type Receipt, receiptActions } from "./receipts.ts";
import { type NewSignal, type SignalStart, startOfSignalLayout } from "./run-notes.ts";
import type { RunName } from "./run-errors.ts";

/** The body of a `start` operation. */
export interface Start {
  readonly workflow: string;
  /** If omitted, the run gets the id of its session, which is built from `tag`. */
  readonly id: string | undefined;
  readonly tag: string;
  /** JSON text. */
  readonly input: string | undefined;
  readonly inputChecksum: number;
  /** 0 means the workflow's current version. */
  readonly version: number;
  readonly creates: boolean;
  /** The number of the parent run, or 0. */
  readonly parent: number;
  readonly traceparent: string;
  readonly delayMs: number;
  /** Counts from the end of the delay. 0 means none. */
  readonly timeoutMs: number;
  readonly isGrouped: boolean;
  /** The name of its group, unless that is the run's tag. */
  readonly group?: string | undefined;
}

/** The body of a `turn` operation. */
export interface RunTurn {
  readonly seen: number;
  readonly records: readonly Buffer[];
  readonly used: readonly number[];
  readonly next: (typeof runTurnEnds)[number];
  readonly untilMs: number;
  /** JSON text. */
  readonly data: string | undefined;
  /** 0 keeps the current version. */
  readonly version: number;
  readonly isFinal: boolean;
  /** One of the records relies on rules 3. */
  readonly needsRules3: boolean;
  /** The running steps as JSON, or empty. */
  readonly running: string;
  /** Replaces the JSON of the attempts that have no record. */
  readonly attempts?: string | undefined;
  /** The failed children whose errors the code has received. */
  readonly handled: readonly RunName[];
  readonly output: SentOutput | undefined;
  /** The lines of `question-replies.ts`, or empty. */
  readonly replies: string;
}

export interface StartingSignal {
  readonly name: RunName;
  readonly creates: boolean;
  readonly signal: NewSignal & { readonly start: SignalStart };
}

interface SentSignal {
  readonly name: string;
  /** JSON text. */
  readonly data?: string | undefined;
}

interface SignalOrStart {
  readonly run: RunName;
  readonly creates: boolean;
  readonly start: SignalStart;
  readonly signal: SentSignal;
}

interface Definition {
  readonly workflow: string;
  readonly alters: boolean;
  readonly settings: WorkflowSettings;
}

/** The name of a workflow, a run, a signal or a call. */
export const label = text(u8);
/** JSON that fills the rest of the body, and is empty if there is no value. */
const json = orUndefined(text(rest), "");

export const runNameMembers = { workflow: label, id: label };
export const runNameLayout = struct<RunName>(runNameMembers);

/** The first needs feature level 3, and the others level 4. A row ends with them too. */
export const laterSettingsLayout = trailingNumbers(
  "eventsBytes",
  "keepFailedMs",
  "keepFailedCount",
);

export const definitionLayout = struct<Definition>({
  workflow: label,
  alters: bool,
  settings: joined(
    struct<WorkflowSettings>({
      version: f64,
      keepMs: f64,
      keepBytes: f64,
      maxBytes: f64,
      silenceMs: f64,
    }),
    laterSettingsLayout,
  ),
});

export const startLayout = struct<Start>({
  // It comes first, where `once` skips it: a retry may have another trace.
  traceparent: label,
  workflow: label,
  id: orUndefined(label, ""),
  tag: label,
  flags: u8,
  creates: flag(1),
  // This flag and the two times need feature level 3.
  isGrouped: flag(4),
  version: u32,
  inputChecksum: u32,
  parent: f64,
  delayMs: when(2, f64, 0),
  timeoutMs: when(2, f64, 0),
  // It needs feature level 6.
  group: optional(8, label),
  input: json,
});

/** The first needs feature level 3, and the second level 4. */
export const gracesLayout = trailingNumbers("maxMs", "defaultMs");

export const signalLayout = struct<SentSignal>({ name: label, data: json });

export const signalOrStartLayout = struct<SignalOrStart>({
  run: runNameLayout,
  creates: bool,
  start: startOfSignalLayout,
  signal: signalLayout,
});

/** The flags 2, 4 and 8 need feature level 3, and the higher ones level 4. */
export const runTurnLayout = struct<HeldId & { readonly turn: RunTurn }>({
  ...heldIdMembers,
  turn: struct<RunTurn>({
    seen: f64,
    next: oneOf(runTurnEnds),
    flags: u8,
    isFinal: flag(1),
    needsRules3: flag(16),
    version: u32,
    untilMs: f64,
    used: list(u16, f64),
    records: list(u16, bytes(u32)),
    running: when(2, text(u16), ""),
    handled: when(4, list(u16, runNameLayout), []),
    output: optional(8, outputLayout),
    attempts: optional(32, text(u32)),
    replies: when(128, text(u32), ""),
    data: json,
  }),
});

/** `error` is JSON text. */
export const lateFailureLayout = struct<SessionId & { readonly error: string }>({
  ...idMembers,
  error: text(rest),
});

export const receiptLayout = struct<Receipt>({
  key: bytes(u8),
  slot: u16,
  action: oneOf(receiptActions),
  untilMs: f64,
});

/** The pending signal that an operation of this moment adds. */
export function receivedSignal({ name, data }: SentSignal, { timestamp }: Moment): NewSignal {
  return { type: "signal", name, atMs: timestamp, ...present({ data }) };
}
