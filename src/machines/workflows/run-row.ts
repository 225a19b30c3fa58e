/**
 * The table of runs. A run's row is keyed by its session's number, and outlives that session.
 *
 *     key of a run     f64 number of its session
 *     body of a run     0  f64 created at             48  u32 signals sent
 *                       8  f64 ended at, or 0         52  u32 unused signals of users
 *                      16  f64 expires at, or 0       56  u32 bytes of those
 *                      24  f64 parent's number, or 0  60  u32 bytes of unused ends of children
 *                      32  u32 parent's restarts      64  u32 records of a finished history
 *                      36  u32 number of the kind     68  u32 bytes of those
 *                      40  u32 version                72  u32 checksum of the first input
 *                      44  u32 restarts               76  u8  state
 *                      77  u8  flags (1 cancel requested, 2 final; from feature level 3 on:
 *                              4 has a deadline, 8 timed out, 16 must consume, 32 handled,
 *                              64 has an extension; from level 4 on: 128 spared)
 *                      78      id, [group, u8 its bytes], [extension], [f64 deadline]
 *     an extension      0  u8  flags (1 has gone back, 2 awaited; from feature level 4 on:
 *                              4 needs rules 3, 8 replaceable, 16 follows a cancel,
 *                              32 follows a timeout, 64 cancelled from outside,
 *                              128 has lost work)
 *                       1  u8  place in its group (from level 6 on: + 128 the row has the group)
 *                       2  f64 end of its delay       18  u32 children awaited before going back
 *                      10  f64 key of its events      22  u32 place to go back to
 *
 *     key of a name    u32 number of the kind, id
 *     body of a name   f64 number of the run
 */
import { must } from "../../base/assert.ts";
import type { Steps } from "../../base/time/steps.ts";
import { slotOf } from "../../slots/slots.ts";
import { tagOfRun } from "../../protocol/workflow-names.ts";
import type { RunState } from "../../protocol/results/workflow-results.ts";
import { runStates } from "../../protocol/verbs/workflow-fields.ts";
import type { State } from "../../state/state.ts";
import type { ChangeHook, Table } from "../../state/table.ts";
import type { TableSlots } from "../row-slots.ts";

const runsTableId = 33;
const namesTableId = 34;
const keyBytes = 8;
const idAt = 78;
const flags = {
  cancelRequested: 1,
  final: 2,
  deadline: 4,
  timedOut: 8,
  mustConsume: 16,
  handled: 32,
  extension: 64,
  spared: 128,
} as const;
const extensionBytes = 26;
/** In the byte of the place in a group. */
const hasGroupFlag = 128;

/**
 * A run without a group has `none`. The next three execute in this order. From feature level 5 on,
 * `exhausted` marks a failed run that keeps its turn. A row stores the index.
 */
export const groupPlaces = ["none", "current", "retried", "new", "exhausted"] as const;

/** The fields that most runs do not need. */
export interface RunExtension {
  readonly groupPlace: (typeof groupPlaces)[number];
  /** For a new run of a group: when its delay ends. */
  readonly delayEndsAtMs: number;
  /** The key of its rows in `run-output.ts`, or 0. A run inherits it from the one it replaces. */
  readonly outputKey: number;
  /** The run goes back to `rewindPlace` (`released-retry/`) when this many cancelled children have ended. */
  readonly awaitedCount: number;
  readonly rewindPlace: number;
  /** Its parent counts it in `awaitedCount`. */
  readonly isAwaited: boolean;
  /** It has gone back at feature level 3, which makes all its children replaceable. */
  readonly hasGoneBack: boolean;
  /** Its history has an event of rules 3, so only workers that know them may take it. */
  readonly needsRules3: boolean;
  /** Its parent has gone back past its start, and may start it again with another input. */
  readonly isReplaceable: boolean;
  /** It has replaced a cancelled run, whose end a waiting client may not have read yet. */
  readonly followsCancel: boolean;
  /** That run had timed out. */
  readonly followsTimeout: boolean;
  /** It is a child, and its cancel is certainly not part of a stop of its parent. */
  readonly isCancelledFromOutside: boolean;
  /** One of its children was cancelled or removed with effects that are not undone. */
  readonly hasLostWork: boolean;
}

export const noExtension: RunExtension = {
  groupPlace: "none",
  delayEndsAtMs: 0,
  outputKey: 0,
  awaitedCount: 0,
  rewindPlace: 0,
  isAwaited: false,
  hasGoneBack: false,
  needsRules3: false,
  isReplaceable: false,
  followsCancel: false,
  followsTimeout: false,
  isCancelledFromOutside: false,
  hasLostWork: false,
};

export interface RunRow {
  readonly number: number;
  readonly createdAtMs: number;
  readonly endedAtMs: number;
  readonly expiresAtMs: number;
  /** When the run is cancelled if it is still open, or 0. */
  readonly deadlineAtMs: number;
  readonly parent: number;
  /** The parent's restart count when this run started. A restarted parent is not notified. */
  readonly parentRestarts: number;
  readonly kind: number;
  readonly version: number;
  readonly restarts: number;
  readonly sent: number;
  /** For a finished run: the signals that it has dropped. */
  readonly signalsCount: number;
  readonly signalsBytes: number;
  readonly endsBytes: number;
  /** The history length of a finished run. For an unfinished run, the session holds the counts. */
  readonly recordsCount: number;
  /** The size of that history, and of the run's events. */
  readonly bytes: number;
  readonly inputChecksum: number;
  readonly state: RunState;
  readonly cancelRequested: boolean;
  /** A worker up to 0.8.0 has failed the run, and has ruled out a retry without `only` or `from`. */
  readonly isFinal: boolean;
  /** Its deadline has requested the cancellation. */
  readonly hasTimedOut: boolean;
  /** A signal has started the run, which has consumed no signal since. */
  readonly mustConsume: boolean;
  /** The run has failed, and its parent's code has received the error. */
  readonly isHandled: boolean;
  /** The run has failed, and `keepFailed` has passed it over (`failed-runs.ts`). */
  readonly isSpared: boolean;
  readonly id: string;
  /** The name of its group, unless that is the run's tag. See {@link groupOfRun}. */
  readonly group?: string | undefined;
  readonly extension: RunExtension;
}

/** The name of the group of a run that has one. */
export function groupOfRun({ id, group }: Pick<RunRow, "id" | "group">): string {
  return group ?? tagOfRun(id);
}

export function extended(run: RunRow, changes: Partial<RunExtension>): RunRow {
  return { ...run, extension: { ...run.extension, ...changes } };
}

/** What keeps an open run from its workers, whatever signals it receives. */
export function obstacleOf({
  extension: { awaitedCount, groupPlace },
}: RunRow): "children" | "group" | undefined {
  if (awaitedCount > 0) return "children";
  return groupPlace === "retried" || groupPlace === "new" ? "group" : undefined;
}

/** The part of a row that indexes need. */
export type IndexedRun = Pick<
  RunRow,
  | "number"
  | "kind"
  | "state"
  | "endedAtMs"
  | "expiresAtMs"
  | "deadlineAtMs"
  | "bytes"
  | "parent"
  | "isHandled"
  | "isSpared"
  | "extension"
>;

/** The part of a row that each of its events needs. */
export interface OutputOwner extends Pick<RunRow, "number" | "kind" | "state"> {
  readonly extension: Pick<RunExtension, "outputKey">;
}

export class RunRows {
  readonly #runs: Table;
  readonly #names: Table;
  readonly #key = Buffer.alloc(keyBytes);

  constructor(state: State, onChange: ChangeHook) {
    this.#runs = state.addMovableTable(runsTableId);
    this.#runs.onChange = onChange;
    this.#names = state.addMovableTable(namesTableId);
  }

  get count(): number {
    return this.#runs.count;
  }

  each(visit: (address: number) => void): void {
    this.#runs.each(visit);
  }

  eachInSteps(visit: (address: number) => void): Steps {
    return this.#runs.eachInSteps(visit);
  }

  get(number: number): RunRow | undefined {
    const address = this.#runs.find(this.#keyOf(number), 0, keyBytes);
    return address === 0 ? undefined : this.read(address);
  }

  /** Several times as fast as {@link get}. `undefined` also for a run that has never had events. */
  outputOwner(number: number): OutputOwner | undefined {
    const address = this.#runs.find(this.#keyOf(number), 0, keyBytes);
    if (address === 0) return undefined;
    const view = this.#runs.slab.view(address);
    const body = this.#runs.bodyStart(address);
    const set = view.getUint8(body + 77);
    const outputKey =
      (set & flags.extension) === 0
        ? 0
        : view.getFloat64(this.#extensionAt(address, set) + 10, true);
    if (outputKey === 0) return undefined;
    const state = must(runStates[view.getUint8(body + 76)]);
    return { number, kind: view.getUint32(body + 36, true), state, extension: { outputKey } };
  }

  /** Whether the id of an existing run begins with these bytes. It does not decode the row. */
  hasPrefix(number: number, prefix: Buffer): boolean {
    const address = this.#runs.find(this.#keyOf(number), 0, keyBytes);
    const buffer = this.#runs.slab.buffer(address);
    const body = this.#runs.bodyStart(address);
    for (let at = 0; at < prefix.length; at++)
      if (buffer[body + idAt + at] !== prefix[at]) return false;
    return body + idAt + prefix.length <= this.#idEnd(address, buffer.readUInt8(body + 77));
  }

  named(kind: number, id: string): RunRow | undefined {
    const key = nameKey({ kind, id });
    const address = this.#names.find(key, 0, key.length);
    return address === 0 ? undefined : this.get(this.#names.f64(address, 0));
  }

  slots(): TableSlots[] {
    const ofName = (address: number): number => this.slotOf(this.#names.f64(address, 0));
    return [
      { table: this.#runs, slotOf: (address) => slotOfRun(this.read(address).id) },
      { table: this.#names, slotOf: ofName },
    ];
  }

  slotOf(number: number): number {
    return slotOfRun(must(this.get(number), "a row refers to an unknown run").id);
  }

  add(run: RunRow): void {
    const key = nameKey(run);
    const address = this.#names.prepare(key, 0, key.length, 8);
    this.#names.slab.buffer(address).writeDoubleLE(run.number, this.#names.bodyStart(address));
    this.#names.put(address);
    this.put(run);
  }

  /** Replaces the row of an existing run. */
  put(run: RunRow): void {
    const table = this.#runs;
    const idEnd = idAt + Buffer.byteLength(run.id);
    const isExtended = run.extension !== noExtension;
    const extensionAt = run.group === undefined ? idEnd : idEnd + Buffer.byteLength(run.group) + 1;
    const deadlineAt = extensionAt + (isExtended ? extensionBytes : 0);
    const bytes = deadlineAt + (run.deadlineAtMs === 0 ? 0 : 8);
    const address = table.prepare(this.#keyOf(run.number), 0, keyBytes, bytes);
    const buffer = table.slab.buffer(address);
    const body = table.bodyStart(address);
    buffer.writeDoubleLE(run.createdAtMs, body);
    buffer.writeDoubleLE(run.endedAtMs, body + 8);
    buffer.writeDoubleLE(run.expiresAtMs, body + 16);
    buffer.writeDoubleLE(run.parent, body + 24);
    buffer.writeUInt32LE(run.parentRestarts, body + 32);
    buffer.writeUInt32LE(run.kind, body + 36);
    buffer.writeUInt32LE(run.version, body + 40);
    buffer.writeUInt32LE(run.restarts, body + 44);
    buffer.writeUInt32LE(run.sent, body + 48);
    buffer.writeUInt32LE(run.signalsCount, body + 52);
    buffer.writeUInt32LE(run.signalsBytes, body + 56);
    buffer.writeUInt32LE(run.endsBytes, body + 60);
    buffer.writeUInt32LE(run.recordsCount, body + 64);
    buffer.writeUInt32LE(run.bytes, body + 68);
    buffer.writeUInt32LE(run.inputChecksum, body + 72);
    buffer[body + 76] = runStates.indexOf(run.state);
    buffer[body + 77] =
      (run.cancelRequested ? flags.cancelRequested : 0) |
      (run.isSpared ? flags.spared : 0) |
      (run.isFinal ? flags.final : 0) |
      (run.deadlineAtMs === 0 ? 0 : flags.deadline) |
      (run.hasTimedOut ? flags.timedOut : 0) |
      (run.mustConsume ? flags.mustConsume : 0) |
      (run.isHandled ? flags.handled : 0) |
      (isExtended ? flags.extension : 0);
    buffer.write(run.id, body + idAt, idEnd - idAt);
    if (run.group !== undefined)
      buffer[body + extensionAt - 1] = buffer.write(run.group, body + idEnd);
    if (isExtended) writeExtension(buffer, body + extensionAt, run);
    if (run.deadlineAtMs !== 0) buffer.writeDoubleLE(run.deadlineAtMs, body + deadlineAt);
    table.put(address);
  }

  remove(run: RunRow): void {
    const key = nameKey(run);
    this.#names.remove(key, 0, key.length);
    this.#runs.remove(this.#keyOf(run.number), 0, keyBytes);
  }

  indexed(address: number): IndexedRun {
    const buffer = this.#runs.slab.buffer(address);
    const body = this.#runs.bodyStart(address);
    const set = buffer.readUInt8(body + 77);
    const hasDeadline = (set & flags.deadline) !== 0;
    return {
      number: buffer.readDoubleLE(this.#runs.keyStart(address)),
      endedAtMs: buffer.readDoubleLE(body + 8),
      expiresAtMs: buffer.readDoubleLE(body + 16),
      deadlineAtMs: hasDeadline ? buffer.readDoubleLE(this.#runs.bodyEnd(address) - 8) : 0,
      parent: buffer.readDoubleLE(body + 24),
      isSpared: (set & flags.spared) !== 0,
      isHandled: (set & flags.handled) !== 0,
      kind: buffer.readUInt32LE(body + 36),
      bytes: buffer.readUInt32LE(body + 68),
      state: must(runStates[buffer.readUInt8(body + 76)]),
      extension:
        (set & flags.extension) === 0
          ? noExtension
          : readExtension(buffer, this.#extensionAt(address, set)),
    };
  }

  #idEnd(address: number, set: number): number {
    const at = this.#extensionAt(address, set);
    if ((set & flags.extension) === 0) return at;
    const buffer = this.#runs.slab.buffer(address);
    return (buffer.readUInt8(at + 1) & hasGroupFlag) === 0 ? at : at - 1 - buffer.readUInt8(at - 1);
  }

  /** Where the extension is, or would be. */
  #extensionAt(address: number, set: number): number {
    const end = this.#runs.bodyEnd(address) - ((set & flags.deadline) === 0 ? 0 : 8);
    return (set & flags.extension) === 0 ? end : end - extensionBytes;
  }

  read(address: number): RunRow {
    const buffer = this.#runs.slab.buffer(address);
    const body = this.#runs.bodyStart(address);
    const set = buffer.readUInt8(body + 77);
    const {
      number,
      endedAtMs,
      expiresAtMs,
      deadlineAtMs,
      parent,
      isHandled,
      kind,
      bytes,
      state,
      extension,
    } = this.indexed(address);
    const idEnd = this.#idEnd(address, set);
    const extensionAt = this.#extensionAt(address, set);
    return {
      number,
      createdAtMs: buffer.readDoubleLE(body),
      endedAtMs,
      expiresAtMs,
      deadlineAtMs,
      parent,
      parentRestarts: buffer.readUInt32LE(body + 32),
      kind,
      version: buffer.readUInt32LE(body + 40),
      restarts: buffer.readUInt32LE(body + 44),
      sent: buffer.readUInt32LE(body + 48),
      signalsCount: buffer.readUInt32LE(body + 52),
      signalsBytes: buffer.readUInt32LE(body + 56),
      endsBytes: buffer.readUInt32LE(body + 60),
      recordsCount: buffer.readUInt32LE(body + 64),
      bytes,
      inputChecksum: buffer.readUInt32LE(body + 72),
      state,
      cancelRequested: (set & flags.cancelRequested) !== 0,
      isSpared: (set & flags.spared) !== 0,
      isFinal: (set & flags.final) !== 0,
      hasTimedOut: (set & flags.timedOut) !== 0,
      mustConsume: (set & flags.mustConsume) !== 0,
      isHandled,
      id: buffer.toString("utf8", body + idAt, idEnd),
      group: idEnd === extensionAt ? undefined : buffer.toString("utf8", idEnd, extensionAt - 1),
      extension,
    };
  }

  #keyOf(number: number): Buffer {
    this.#key.writeDoubleLE(number);
    return this.#key;
  }
}

export function slotOfRun(id: string): number {
  return slotOf(Buffer.from(tagOfRun(id)));
}

function writeExtension(buffer: Buffer, at: number, { extension, group }: RunRow): void {
  buffer[at] =
    (extension.hasGoneBack ? 1 : 0) |
    (extension.isAwaited ? 2 : 0) |
    (extension.needsRules3 ? 4 : 0) |
    (extension.isReplaceable ? 8 : 0) |
    (extension.followsCancel ? 16 : 0) |
    (extension.followsTimeout ? 32 : 0) |
    (extension.isCancelledFromOutside ? 64 : 0) |
    (extension.hasLostWork ? 128 : 0);
  buffer[at + 1] =
    groupPlaces.indexOf(extension.groupPlace) | (group === undefined ? 0 : hasGroupFlag);
  buffer.writeDoubleLE(extension.delayEndsAtMs, at + 2);
  buffer.writeDoubleLE(extension.outputKey, at + 10);
  buffer.writeUInt32LE(extension.awaitedCount, at + 18);
  buffer.writeUInt32LE(extension.rewindPlace, at + 22);
}

function readExtension(buffer: Buffer, at: number): RunExtension {
  return {
    groupPlace: must(groupPlaces[buffer.readUInt8(at + 1) & ~hasGroupFlag]),
    delayEndsAtMs: buffer.readDoubleLE(at + 2),
    outputKey: buffer.readDoubleLE(at + 10),
    awaitedCount: buffer.readUInt32LE(at + 18),
    rewindPlace: buffer.readUInt32LE(at + 22),
    isAwaited: (buffer.readUInt8(at) & 2) !== 0,
    hasGoneBack: (buffer.readUInt8(at) & 1) !== 0,
    needsRules3: (buffer.readUInt8(at) & 4) !== 0,
    isReplaceable: (buffer.readUInt8(at) & 8) !== 0,
    followsCancel: (buffer.readUInt8(at) & 16) !== 0,
    followsTimeout: (buffer.readUInt8(at) & 32) !== 0,
    isCancelledFromOutside: (buffer.readUInt8(at) & 64) !== 0,
    hasLostWork: (buffer.readUInt8(at) & 128) !== 0,
  };
}

function nameKey({ kind, id }: Pick<RunRow, "kind" | "id">): Buffer {
  const key = Buffer.from(`kind${id}`);
  key.writeUInt32LE(kind);
  return key;
}
