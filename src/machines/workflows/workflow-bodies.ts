/**
 * The body layouts of workflow operations. A *text* is a u8 length and UTF-8. *JSON* fills the rest
 * of the body, and is empty if there is no value.
 *
 *     define           text workflow, u8 1 to alter, f64 version, f64 keep ms, f64 keep bytes,
 *                      f64 maximum bytes, f64 silence ms, the later settings: [f64 events bytes,
 *                      [from feature level 4 on: f64 keep failed ms, [f64 keep failed count]]]
 *     start            text traceparent, text workflow, text id (empty = none), text tag,
 *                      u8 flags (1 create, 2 timed, 4 grouped by its tag), u32 version,
 *                      u32 checksum of the input, f64 parent, [f64 delay ms, f64 timeout ms], JSON
 *     delete           text workflow
 *     remove           text workflow, text id
 *     cancel           text workflow, text id, [f64 grace ms or Infinity, [f64 default grace ms]]
 *     retry            text workflow, text id, [u8 1 to force]
 *     rewind           text workflow, text id, text step
 *     reply            reply address (see reply-address.ts), JSON
 *     signal           text workflow, text id, text name, JSON
 *     signal or start  text workflow, text id, u8 1 to create, start (see run-notes.ts), text name,
 *                      JSON
 *     turn             text tag, f64 number, f64 epoch, f64 signals seen, u8 next,
 *                      u8 flags (1 final, 2 has running steps, 4 has handled children,
 *                      8 has output; from feature level 4 on: 16 needs rules 3, 32 has attempts,
 *                      128 has replies),
 *                      u32 version, f64 until, u16 used signals, each f64 index,
 *                      u16 records, each u32 bytes and record, [u16 bytes, running steps],
 *                      [u16 children, each text workflow and text id],
 *                      [output (see output-operation.ts)], [u32 bytes, attempts],
 *                      [u32 bytes, replies], JSON
 *     fail             text tag, f64 number, JSON
 *     receipt          text receipt, u16 slot, u8 action, f64 until
 *
 * The parts in brackets need feature level 3.
 * The traceparent comes first in `start`, where `once` skips it: a retry may have another trace.
 */
import type { Graces } from "../../protocol/graces.ts";
import { must } from "../../base/assert.ts";
import { present } from "../../base/present.ts";
import type { WorkflowSettings } from "../../protocol/results/workflow-results.ts";
import { runTurnEnds } from "../../protocol/verbs/workflow-fields.ts";
import type { Moment } from "../machine.ts";
import type { OperationReader, OperationWriter } from "../operation.ts";
import type { SessionId } from "../sessions/session-id.ts";
import { type SentOutput, readOutput, writeOutput } from "./output-operation.ts";
import { type Receipt, receiptActions } from "./receipts.ts";
import { type NewSignal, type SignalStart, decodeStart, encodeStart } from "./run-notes.ts";
import type { RunName } from "./run-errors.ts";

const turnFinal = 1;
const turnRunning = 2;
const turnHandled = 4;
const turnOutput = 8;
const turnRules3 = 16;
const turnAttempts = 32;
const turnReplies = 128;
const startCreates = 1;
const startTimed = 2;
const startGrouped = 4;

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
  /** Its tag is also its group. */
  readonly isGrouped: boolean;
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

export interface StartingSignal<Signal = NewSignal> {
  readonly name: RunName;
  readonly creates: boolean;
  readonly signal: Signal & { readonly start: SignalStart };
}

interface LateFailure extends SessionId {
  /** JSON text. */
  readonly error: string;
}

interface Definition {
  readonly workflow: string;
  readonly alters: boolean;
  readonly settings: WorkflowSettings;
}

interface HeldTurn extends SessionId {
  readonly epoch: number;
  readonly turn: RunTurn;
}

export function writeDefinition(writer: OperationWriter, definition: Definition): void {
  const { version, keepMs, keepBytes, maxBytes, silenceMs } = definition.settings;
  writer.shortAscii(definition.workflow);
  writer.u8(+definition.alters);
  for (const value of [version, keepMs, keepBytes, maxBytes, silenceMs]) writer.f64(value);
  for (const value of laterSettings(definition.settings)) writer.f64(value);
}

const laterNames = ["eventsBytes", "keepFailedMs", "keepFailedCount"] as const;

/** The optional settings up to the last one that is set. Infinity stands for an absent one. */
export function laterSettings(settings: WorkflowSettings): number[] {
  const values = laterNames.map((name) => settings[name] ?? Infinity);
  return values.slice(0, values.findLastIndex(Number.isFinite) + 1);
}

/** The inverse of {@link laterSettings}. It reads the values in order. */
export function laterSettingsOf(
  count: number,
  read: (at: number) => number,
): Partial<Record<(typeof laterNames)[number], number>> {
  const settings: ReturnType<typeof laterSettingsOf> = {};
  for (let at = 0; at < count; at++) {
    const value = read(at);
    if (value < Infinity) settings[must(laterNames[at])] = value;
  }
  return settings;
}

export function readDefinition(operation: OperationReader): Definition {
  return {
    workflow: text(operation),
    alters: operation.u8() === 1,
    settings: {
      version: operation.f64(),
      keepMs: operation.f64(),
      keepBytes: operation.f64(),
      maxBytes: operation.f64(),
      silenceMs: operation.f64(),
      ...laterSettingsOf((operation.end - operation.at) / 8, () => operation.f64()),
    },
  };
}

export function writeStart(writer: OperationWriter, start: Start): void {
  writer.shortAscii(start.traceparent);
  writeRunName(writer, { workflow: start.workflow, id: start.id ?? "" });
  writer.short(Buffer.from(start.tag));
  writer.u8(
    (start.creates ? startCreates : 0) |
      (isTimed(start) ? startTimed : 0) |
      (start.isGrouped ? startGrouped : 0),
  );
  writer.u32(start.version);
  writer.u32(start.inputChecksum);
  writer.f64(start.parent);
  if (isTimed(start)) for (const ms of [start.delayMs, start.timeoutMs]) writer.f64(ms);
  writeJson(writer, start.input);
}

export function isTimed({
  delayMs = 0,
  timeoutMs = 0,
}: Partial<Pick<Start, "delayMs" | "timeoutMs">>): boolean {
  return delayMs + timeoutMs > 0;
}

export function readStart(operation: OperationReader): Start {
  const traceparent = text(operation);
  const { workflow, id } = readRunName(operation);
  const tag = text(operation);
  const flags = operation.u8();
  return {
    traceparent,
    workflow,
    id: id || undefined,
    tag,
    creates: (flags & startCreates) !== 0,
    isGrouped: (flags & startGrouped) !== 0,
    version: operation.u32(),
    inputChecksum: operation.u32(),
    parent: operation.f64(),
    delayMs: (flags & startTimed) === 0 ? 0 : operation.f64(),
    timeoutMs: (flags & startTimed) === 0 ? 0 : operation.f64(),
    input: json(operation),
  };
}

/** Reads the name of a workflow or step. */
export function readName(operation: OperationReader): string {
  return text(operation);
}

export function writeGraces(writer: OperationWriter, { maxMs, defaultMs }: Graces): void {
  if ((maxMs ?? defaultMs) !== undefined) writer.f64(maxMs ?? Infinity);
  if (defaultMs !== undefined) writer.f64(defaultMs);
}

export function readGraces(reader: OperationReader): Graces {
  const maxMs = reader.at < reader.end ? reader.f64() : Infinity;
  const defaultMs = reader.at < reader.end ? reader.f64() : undefined;
  return { maxMs: maxMs === Infinity ? undefined : maxMs, defaultMs };
}

export function writeRunName(writer: OperationWriter, { workflow, id }: RunName): void {
  writer.shortAscii(workflow);
  writer.short(Buffer.from(id));
}

export function readRunName(operation: OperationReader): RunName {
  return { workflow: text(operation), id: text(operation) };
}

/** Writes the part of a signal operation that follows the run's name. */
export function writeSignal(
  writer: OperationWriter,
  signal: Pick<NewSignal, "name" | "data">,
): void {
  writer.short(Buffer.from(signal.name));
  writeJson(writer, signal.data);
}

export function readSignal(operation: OperationReader, { timestamp }: Moment): NewSignal {
  const name = text(operation);
  return { type: "signal", name, atMs: timestamp, ...present({ data: json(operation) }) };
}

export function writeStartingSignal(
  writer: OperationWriter,
  { name, creates, signal }: StartingSignal<Pick<NewSignal, "name" | "data">>,
): void {
  writeRunName(writer, name);
  writer.u8(+creates);
  writer.bytesOf(encodeStart(signal.start));
  writeSignal(writer, signal);
}

export function readStartingSignal(operation: OperationReader, moment: Moment): StartingSignal {
  const name = readRunName(operation);
  const creates = operation.u8() === 1;
  const start = decodeStart(operation.bytes(operation.buffer.readUInt32LE(operation.at)));
  return { name, creates, signal: { ...readSignal(operation, moment), start } };
}

export function writeLateFailure(writer: OperationWriter, failure: LateFailure): void {
  writer.short(failure.tag);
  writer.f64(failure.number);
  writeJson(writer, failure.error);
}

export function readLateFailure(operation: OperationReader): LateFailure {
  const tag = operation.bytes(operation.u8());
  return { tag, number: operation.f64(), error: must(json(operation)) };
}

export function writeRunTurn(writer: OperationWriter, held: HeldTurn): void {
  const { turn } = held;
  writer.short(held.tag);
  writer.f64(held.number);
  writer.f64(held.epoch);
  writer.f64(turn.seen);
  writer.u8(runTurnEnds.indexOf(turn.next));
  writer.u8(
    (turn.isFinal ? turnFinal : 0) |
      (turn.needsRules3 ? turnRules3 : 0) |
      (turn.attempts === undefined ? 0 : turnAttempts) |
      (turn.replies === "" ? 0 : turnReplies) |
      (turn.running === "" ? 0 : turnRunning) |
      (turn.handled.length === 0 ? 0 : turnHandled) |
      (turn.output === undefined ? 0 : turnOutput),
  );
  writer.u32(turn.version);
  writer.f64(turn.untilMs);
  writer.u16(turn.used.length);
  for (const index of turn.used) writer.f64(index);
  writer.u16(turn.records.length);
  for (const record of turn.records) {
    writer.u32(record.length);
    writer.bytesOf(record);
  }
  if (turn.running !== "") {
    writer.u16(Buffer.byteLength(turn.running));
    writeJson(writer, turn.running);
  }
  if (turn.handled.length > 0) writer.u16(turn.handled.length);
  for (const child of turn.handled) writeRunName(writer, child);
  if (turn.output !== undefined) writeOutput(writer, turn.output);
  if (turn.attempts !== undefined) {
    writer.u32(Buffer.byteLength(turn.attempts));
    writeJson(writer, turn.attempts);
  }
  if (turn.replies !== "") {
    writer.u32(Buffer.byteLength(turn.replies));
    writer.bytesOf(Buffer.from(turn.replies));
  }
  writeJson(writer, turn.data);
}

/** The tag and the records share the operation's buffer. */
export function readRunTurn(operation: OperationReader): HeldTurn {
  const tag = operation.bytes(operation.u8());
  const number = operation.f64();
  const epoch = operation.f64();
  const seen = operation.f64();
  const next = must(runTurnEnds[operation.u8()]);
  const flags = operation.u8();
  return {
    tag,
    number,
    epoch,
    turn: {
      seen,
      next,
      isFinal: (flags & turnFinal) !== 0,
      needsRules3: (flags & turnRules3) !== 0,
      version: operation.u32(),
      untilMs: operation.f64(),
      used: readList(operation, () => operation.f64()),
      records: readList(operation, () => operation.bytes(operation.u32())),
      running: (flags & turnRunning) === 0 ? "" : operation.bytes(operation.u16()).toString(),
      handled: (flags & turnHandled) === 0 ? [] : readList(operation, () => readRunName(operation)),
      output: (flags & turnOutput) === 0 ? undefined : readOutput(operation),
      attempts:
        (flags & turnAttempts) === 0 ? undefined : operation.bytes(operation.u32()).toString(),
      replies: (flags & turnReplies) === 0 ? "" : operation.bytes(operation.u32()).toString(),
      data: json(operation),
    },
  };
}

export function writeReceipt(writer: OperationWriter, receipt: Receipt): void {
  writer.short(receipt.key);
  writer.u16(receipt.slot);
  writer.u8(receiptActions.indexOf(receipt.action));
  writer.f64(receipt.untilMs);
}

export function readReceipt(operation: OperationReader): Receipt {
  return {
    key: operation.bytes(operation.u8()),
    slot: operation.u16(),
    action: receiptActions[operation.u8()] ?? "create",
    untilMs: operation.f64(),
  };
}

function writeJson(writer: OperationWriter, value: string | undefined): void {
  if (value !== undefined) writer.bytesOf(Buffer.from(value));
}

function readList<Item>(operation: OperationReader, read: () => Item): Item[] {
  const items: Item[] = [];
  for (let left = operation.u16(); left > 0; left--) items.push(read());
  return items;
}

function text(operation: OperationReader): string {
  return operation.buffer.toString("utf8", operation.skip(operation.u8()), operation.at);
}

function json({ buffer, at, end }: OperationReader): string | undefined {
  return at === end ? undefined : buffer.toString("utf8", at, end);
}
