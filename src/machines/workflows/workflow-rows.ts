/**
 * Workflow definitions. Each is a session kind, plus a row for the settings that kinds lack.
 *
 *     key of a row     u32 number of the kind
 *     body of a row    f64 version, f64 keep ms, f64 keep bytes,
 *                      [f64 number of the last operation that altered it, the later settings]
 *
 * The part in brackets needs feature level 3. The later settings are in `workflow-bodies.ts`.
 */
import { limits } from "../../base/limits.ts";
import { kindOfWorkflow, workflowOfKind } from "../../protocol/workflow-names.ts";
import type { WorkflowSettings } from "../../protocol/results/workflow-results.ts";
import { workflowDefaults } from "../../protocol/verbs/workflow-fields.ts";
import { must } from "../../base/assert.ts";
import type { State } from "../../state/state.ts";
import type { Table } from "../../state/table.ts";
import { decode, encode } from "../layout.ts";
import type { Outcome } from "../outcome.ts";
import { type TableSlots, sharedSettings } from "../row-slots.ts";
import { supports } from "../rule-levels.ts";
import { kindOfClient } from "../sessions/kinds.ts";
import type { SessionTables } from "../sessions/session-read.ts";
import { laterSettingsLayout } from "./workflow-bodies.ts";

const tableId = 36;
const keyBytes = 4;

/** From feature level 4 on, a `keepBytes` that depends on where the histories are. */
export const defaultKeepBytes = -1;

/** The settings that a definition stores at this feature level, unless it has its own. */
export function defaultsAt(level: number): WorkflowSettings {
  return supports(level, "keptHistories")
    ? { ...workflowDefaults, keepBytes: defaultKeepBytes }
    : workflowDefaults;
}

export class WorkflowRows {
  readonly #table: Table;
  readonly #sessions: SessionTables;
  readonly #key = Buffer.alloc(keyBytes);

  constructor(state: State, sessions: SessionTables) {
    this.#table = state.addMovableTable(tableId);
    this.#sessions = sessions;
  }

  set onChange(hook: () => void) {
    this.#table.onChange = hook;
  }

  slots(): TableSlots {
    return sharedSettings(this.#table);
  }

  /** Whether finished runs move to disk. */
  get offloads(): boolean {
    const { context } = this.#sessions;
    return context.values.minBytes < Infinity && supports(context.level(), "keptHistories");
  }

  /** The kind numbers of all workflows. */
  get kinds(): number[] {
    const all = this.#sessions.kinds.all();
    return all.filter(({ name }) => workflowOfKind(name) !== undefined).map(({ number }) => number);
  }

  /** Returns the workflow's kind number, or `undefined` if the workflow is not defined. */
  kindOf(workflow: string): number | undefined {
    return this.#sessions.kinds.numbersOf(kindOfWorkflow(workflow))[0];
  }

  nameOf(kind: number): string {
    return must(workflowOfKind(this.#sessions.kinds.of(kind).name));
  }

  settings(kind: number): WorkflowSettings {
    const { maxBytes, silenceMs } = this.#sessions.kinds.of(kind);
    const address = this.#table.find(this.#keyOf(kind), 0, keyBytes);
    return {
      version: this.#table.f64(address, 0),
      keepMs: this.#table.f64(address, 8),
      keepBytes: this.#keepBytesAt(address),
      maxBytes: maxBytes - limits.historyReserveBytes,
      silenceMs,
      ...this.#laterSettingsAt(address),
    };
  }

  eventsBytes(kind: number): number {
    const address = this.#table.find(this.#keyOf(kind), 0, keyBytes);
    const stored = this.#bytesOf(address) > 32 ? this.#table.f64(address, 32) : Infinity;
    return stored < Infinity ? stored : limits.runEventsDefaultBytes;
  }

  /** The number of the operation with which a worker last started, or 0. */
  alteredBy(kind: number): number {
    const address = this.#table.find(this.#keyOf(kind), 0, keyBytes);
    return this.#bytesOf(address) > 24 ? this.#table.f64(address, 24) : 0;
  }

  /** The workflow must have no runs. */
  remove(kind: number): void {
    this.#sessions.kinds.remove(kind);
    this.#sessions.pacing.forget(kind);
    this.#sessions.breakers.forget(kind);
    this.#table.remove(this.#keyOf(kind), 0, keyBytes);
  }

  /**
   * Defines a workflow, or alters it if `alteredBy` is an operation's number. The outcome's count
   * is 1 if the workflow is new.
   */
  define(workflow: string, settings: WorkflowSettings, alteredBy?: number): Outcome {
    const alters = alteredBy !== undefined;
    if (!alters && this.kindOf(workflow) !== undefined) return { kind: "count", count: 0 };
    const { kinds, index, context } = this.#sessions;
    const kind = kindOfClient(kindOfWorkflow(workflow), {
      delayMs: 0,
      spreadMs: 0,
      // Workers stop at `maxBytes`. The reserve holds a final failure, or a cancel and its undos.
      maxBytes: settings.maxBytes + limits.historyReserveBytes,
      silenceMs: settings.silenceMs,
    });
    const outcome = kinds.create(kind, true, (number) => index.isUsed(number));
    if (outcome.kind === "error") return outcome;
    const { version, keepMs, keepBytes } = settings;
    const later = encode(laterSettingsLayout, settings);
    const values = [version, keepMs, keepBytes];
    if (later.length > 0) values.push(alteredBy ?? 0);
    else if (alters && supports(context.level(), "lastWorkerStart")) values.push(alteredBy);
    const bytes = 8 * values.length + later.length;
    const address = this.#table.prepare(this.#keyOf(kind.number), 0, keyBytes, bytes);
    const buffer = this.#table.slab.buffer(address);
    const body = this.#table.bodyStart(address);
    for (const [at, value] of values.entries()) buffer.writeDoubleLE(value, body + 8 * at);
    later.copy(buffer, body + 8 * values.length);
    this.#table.put(address);
    return outcome;
  }

  /**
   * Changes the settings that a definition has declared; `null` removes one. A missing workflow is
   * created with `version`. `workerNumber` is the operation's number if a worker is starting.
   */
  applyDeclared(
    workflow: string,
    changes: object,
    { version, workerNumber }: { version: number; workerNumber: number | undefined },
  ): Outcome {
    const kind = this.kindOf(workflow);
    const defaults = { ...defaultsAt(this.#sessions.context.level()), version };
    const stored = kind === undefined ? defaults : this.#storedSettings(kind);
    const alteredBy = workerNumber ?? (kind === undefined ? 0 : this.alteredBy(kind));
    return this.define(workflow, { ...stored, ...changes }, alteredBy);
  }

  /** As {@link settings}, but a default `keepBytes` stays open. */
  #storedSettings(kind: number): WorkflowSettings {
    const address = this.#table.find(this.#keyOf(kind), 0, keyBytes);
    return { ...this.settings(kind), keepBytes: this.#table.f64(address, 16) };
  }

  #laterSettingsAt(address: number): Partial<WorkflowSettings> | undefined {
    const table = this.#table;
    if (this.#bytesOf(address) <= 32) return undefined;
    const start = table.bodyStart(address) + 32;
    return decode(laterSettingsLayout, table.slab.buffer(address), start, table.bodyEnd(address));
  }

  #keepBytesAt(address: number): number {
    const stored = this.#table.f64(address, 16);
    if (stored !== defaultKeepBytes) return stored;
    return this.#sessions.context.shareOf(
      this.offloads ? limits.historiesOnDiskDefaultBytes : limits.historiesKeepDefaultBytes,
    );
  }

  #bytesOf(address: number): number {
    return this.#table.bodyEnd(address) - this.#table.bodyStart(address);
  }

  #keyOf(kind: number): Buffer {
    this.#key.writeUInt32LE(kind);
    return this.#key;
  }
}
