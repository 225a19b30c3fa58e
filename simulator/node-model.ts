/**
 * A reference model of one partition's state machines: records, request ids and groups, without
 * tables, slabs, undo lists or checkpoints. It is fed the logged batches, and a node's responses
 * and state must match it.
 */
import { must, unreachable } from "../src/base/assert.ts";
import { limits } from "../src/base/limits.ts";
import type { Outcome, RecordStatus } from "../src/machines/outcome.ts";
import { textOfOperation } from "./node-operations.ts";
import type {
  LoggedBatch,
  LoggedOperation,
  PlainDelete,
  PlainGroup,
  PlainRecordOperation,
  PlainSet,
} from "./node-operations.ts";

export interface ModelRecord {
  readonly version: number;
  /** Log time, 0 = never. */
  readonly expiry: number;
  readonly value: Buffer;
}

interface Remembered {
  readonly number: number;
  readonly text: string;
  readonly outcome: Outcome;
}

export class PartitionModel {
  number = 0;
  timestamp = 0;
  /** Position of the last entry fed. */
  position = 0;
  /** All rows, including expired ones that have not been removed yet. */
  #records = new Map<string, ModelRecord>();
  #once = new Map<string, Remembered>();
  #levelRows = 0;
  #pressureRows = 0;
  /** How often an operation took effect, by {@link idWithTarget}. */
  readonly effects: Map<string, number>;

  constructor(effects = new Map<string, number>()) {
    this.effects = effects;
  }

  clone(): PartitionModel {
    const copy = new PartitionModel(new Map(this.effects));
    copy.number = this.number;
    copy.timestamp = this.timestamp;
    copy.position = this.position;
    copy.#records = new Map(this.#records);
    copy.#levelRows = this.#levelRows;
    copy.#pressureRows = this.#pressureRows;
    copy.#once = new Map(this.#once);
    return copy;
  }

  get rows(): number {
    return this.#records.size + this.#once.size + this.#levelRows + this.#pressureRows;
  }

  /** Request ids that are known. */
  get requestIds(): number {
    return this.#once.size;
  }

  /** The records that can be seen. */
  visible(): Map<string, ModelRecord> {
    return new Map([...this.#records].filter(([key]) => this.#find(key) !== undefined));
  }

  /** Applies the entry at the next position; returns the outcomes of its operations. */
  feed(batch: LoggedBatch | undefined): Outcome[] {
    this.position++;
    if (batch === undefined) return [];
    this.timestamp = Math.max(this.timestamp, batch.timestamp);
    return batch.operations.map((logged) => this.#apply(logged));
  }

  #apply(logged: LoggedOperation): Outcome {
    if (logged.requestId === undefined) return this.#applyNew(logged);
    const requestId = idWithTarget(logged.requestId, logged.operation);
    const text = textOfOperation(logged.operation);
    const known = this.#once.get(requestId);
    const time = versionSevenMs(logged.requestId);
    if (known === undefined) {
      if (time !== undefined && time > this.timestamp + limits.requestAheadMaxMs)
        return this.#refuse("REQUESTAHEAD");
      if (time !== undefined && time <= this.timestamp - limits.onceWindowMs)
        return this.#refuse("REQUESTTOOOLD");
      const outcome = this.#applyNew(logged);
      this.effects.set(requestId, (this.effects.get(requestId) ?? 0) + 1);
      this.#once.set(requestId, { number: this.number, text, outcome });
      return outcome;
    }
    if (known.text !== text) return this.#refuse("REQUESTREUSED");
    this.number++;
    return this.#readAgain(known.outcome, logged);
  }

  #refuse(code: "REQUESTAHEAD" | "REQUESTTOOOLD" | "REQUESTREUSED"): Outcome {
    this.number++;
    return { kind: "error", code, text: "" };
  }

  /** A group's reads are not remembered. */
  #readAgain(outcome: Outcome, { operation }: LoggedOperation): Outcome {
    if (outcome.kind !== "group" || operation.kind !== "group") return outcome;
    const outcomes = outcome.outcomes.map((inner, index) => {
      const asked = must(operation.operations[index]);
      return inner.kind === "value" ? this.#applyRecord(asked) : inner;
    });
    return { kind: "group", outcomes };
  }

  #applyNew({ operation }: LoggedOperation): Outcome {
    if (operation.kind !== "level") this.number++;
    switch (operation.kind) {
      case "group":
        return this.#applyAtomic(operation);
      case "due":
        this.#handleDue();
        return { kind: "done" };
      case "forget":
        return { kind: "count", count: this.#forget(operation.upTo) };
      case "level":
        this.#levelRows = 1;
        return { kind: "done" };
      case "pressure":
        this.#pressureRows = operation.flags === 0 ? 0 : 1;
        return { kind: "done" };
      case "digest":
        return { kind: "done" };
      case "set":
      case "delete":
      case "get":
        return this.#applyRecord(operation);
      default:
        return unreachable(operation);
    }
  }

  #applyAtomic(group: PlainGroup): Outcome {
    const before = new Map(this.#records);
    const outcomes: Outcome[] = [];
    for (const [index, operation] of group.operations.entries()) {
      this.number++;
      const outcome = this.#applyRecord(operation);
      const code = outcome.kind === "record" ? abortCodes[outcome.status] : undefined;
      if (code !== undefined) {
        this.#records = before;
        return { kind: "aborted", index, code, text: "" };
      }
      outcomes.push(outcome);
    }
    return { kind: "group", outcomes };
  }

  #applyRecord(operation: PlainRecordOperation): Outcome {
    const existing = this.#find(operation.key);
    if (operation.kind === "get")
      return { kind: "value", version: existing?.version ?? 0, value: existing?.value };
    const refused = refusal(operation, existing);
    if (refused !== undefined)
      return { kind: "record", status: refused, version: existing?.version ?? 0 };
    if (operation.kind === "delete") {
      if (existing === undefined) return { kind: "record", status: "missing", version: 0 };
      this.#records.delete(operation.key);
      return { kind: "record", status: "deleted", version: existing.version };
    }
    const { key, value, expiryMs } = operation;
    const expiry = expiryMs === 0 ? 0 : this.timestamp + expiryMs;
    this.#records.set(key, { version: this.number, expiry, value });
    const status = existing === undefined ? "created" : "updated";
    return { kind: "record", status, version: this.number };
  }

  #find(key: string): ModelRecord | undefined {
    const record = this.#records.get(key);
    const gone = record === undefined || (record.expiry !== 0 && record.expiry <= this.timestamp);
    return gone ? undefined : record;
  }

  #handleDue(): void {
    const due = [...this.#records]
      .filter(([, { expiry }]) => expiry !== 0 && expiry <= this.timestamp)
      .sort(([, a], [, b]) => a.expiry - b.expiry || a.version - b.version);
    for (const [key] of due.slice(0, limits.dueMaxRows)) this.#records.delete(key);
  }

  #forget(upTo: number): number {
    const old = [...this.#once]
      .filter(([, { number }]) => number <= upTo)
      .sort(([, a], [, b]) => a.number - b.number)
      .slice(0, limits.dueMaxRows);
    for (const [id] of old) this.#once.delete(id);
    return old.length;
  }
}

/** A request id belongs to the records that its operation writes, or else to those that it reads. */
export function idWithTarget(requestId: string, operation: LoggedOperation["operation"]): string {
  const all = operation.kind === "group" ? operation.operations : [operation];
  const writes = all.filter(({ kind }) => kind !== "get");
  const keys = (writes.length > 0 ? writes : all).map((each) => ("key" in each ? each.key : ""));
  return `${requestId} of ${[...new Set(keys)].sort().join()}`;
}

const abortCodes: Partial<Record<RecordStatus, "EXISTS" | "NOTFOUND" | "VERSIONCONFLICT">> = {
  exists: "EXISTS",
  notfound: "NOTFOUND",
  conflict: "VERSIONCONFLICT",
};

/** The failure status if the operation's condition does not hold. */
function refusal(
  operation: PlainSet | PlainDelete,
  existing: ModelRecord | undefined,
): RecordStatus | undefined {
  const condition =
    operation.kind === "set"
      ? operation.condition
      : operation.version === undefined
        ? "none"
        : "version";
  if (condition === "nx") return existing === undefined ? undefined : "exists";
  if (condition === "xx") return existing === undefined ? "notfound" : undefined;
  if (condition === "none" || (existing?.version ?? 0) === operation.version) return undefined;
  return existing === undefined ? "notfound" : "conflict";
}

/** Time of a version 7 UUID's text, `undefined` for any other id. */
function versionSevenMs(id: string): number | undefined {
  const match = /^([0-9a-f]{8})-([0-9a-f]{4})-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/i.exec(
    id,
  );
  return match === null ? undefined : Number.parseInt(must(match[1]) + must(match[2]), 16);
}

/** Formats an outcome for comparison, omitting human-readable error texts. */
export function textOfOutcome(outcome: Outcome): string {
  switch (outcome.kind) {
    case "record":
      return `${outcome.status} ${outcome.version}`;
    case "value":
      return `value ${outcome.version} ${outcome.value?.toString("latin1") ?? "none"}`;
    case "group":
      return `group [${outcome.outcomes.map(textOfOutcome).join("; ")}]`;
    case "aborted":
      return `aborted ${outcome.index} ${outcome.code}`;
    case "error":
      return `error ${outcome.code}`;
    case "integer":
      return `integer ${outcome.value}`;
    case "done":
      return "done";
    // Outcomes of queues and sessions, which this simulation does not exercise.
    case "queue":
    case "pushed":
    case "batch":
    case "tasks":
    case "settled":
    case "count":
    case "session":
    case "sessions":
    case "run":
    case "inbox":
      return JSON.stringify(outcome);
    default:
      return unreachable(outcome);
  }
}
