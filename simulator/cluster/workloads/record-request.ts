/** One request for records, and its history for the checkers. */
import { must, unreachable } from "../../../src/base/assert.ts";
import { asBuffer } from "../../../src/base/bytes.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { formatUuid, uuidBytes } from "../../../src/base/uuid.ts";
import type { OperationWriter } from "../../../src/machines/operation.ts";
import { type Outcome, errorOutcome } from "../../../src/machines/outcome.ts";
import type { Node } from "../../../src/node/node.ts";
import type { OutcomeSink } from "../../../src/partition/answer.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import type { AnyRequest } from "../../../src/protocol/verbs/requests.ts";
import { encodeOperation } from "../../node-operations.ts";
import type { PlainRecordOperation } from "../../node-operations.ts";
import { SimulationError } from "../../node-state.ts";
import type { Connection, PartitionRequest } from "./request.ts";
import type {
  ActionAnswer,
  CallAnswer,
  DeleteAction,
  Fate,
  GetAction,
  RecordCall,
  SetAction,
  TimedAnswer,
} from "../checkers/history.ts";
import { stampOf, stampedValue } from "./stamped-value.ts";

/** A SET, with details that the checkers do not need. */
export interface PlannedSet extends SetAction {
  readonly valueBytes: number;
  readonly expiryMs: number;
}

export type PlannedAction = PlannedSet | DeleteAction | GetAction;

export interface RecordPlan {
  readonly client: number;
  readonly partition: number;
  readonly way: RecordCall["way"];
  readonly requestId: string | undefined;
  readonly actions: readonly PlannedAction[];
  readonly group: boolean;
}

/** Called with a request's outcome, and again if a late response changes it. */
export type RequestListener = (request: RecordRequest) => void;

export class RecordRequest implements PartitionRequest, RecordCall {
  readonly client: number;
  readonly partition: number;
  readonly way: RecordCall["way"];
  readonly requestId: string | undefined;
  readonly actions: readonly PlannedAction[];
  readonly group: boolean;
  invoked = Infinity;
  fate: Fate = "open";
  attempts = 0;
  readonly answers: TimedAnswer[] = [];
  readonly #listener: RequestListener;

  constructor(plan: RecordPlan, listener: RequestListener) {
    this.client = plan.client;
    this.partition = plan.partition;
    this.way = plan.way;
    this.requestId = plan.requestId;
    this.actions = plan.actions;
    this.group = plan.group;
    this.#listener = listener;
  }

  get isRead(): boolean {
    return this.actions.every(({ kind }) => kind === "get");
  }

  get repeatable(): boolean {
    return this.requestId !== undefined || this.isRead;
  }

  encode(writer: OperationWriter): void {
    const operations = this.actions.map(operationOf);
    const [first] = operations;
    if (this.group) encodeOperation(writer, { kind: "group", operations }, this.requestId);
    else if (first !== undefined) encodeOperation(writer, first, this.requestId);
  }

  submit({ requests }: Node, { owner }: Connection, sink: OutcomeSink): undefined {
    const steps = this.actions.map(requestOf);
    const { verb, request } = must(steps[0]);
    const context = { owner, requestId: this.requestId };
    if (this.group) requests.submitAtomic(steps, context, sink, 0);
    else if (this.way === "log") requests.submit(verb, request, context, sink, 0);
    else {
      const key = textOfKey(must(this.actions[0]).key);
      const consistency = this.way === "local" ? "local" : "linearizable";
      requests.call("record.get", { key }, { owner, consistency }).then(
        ({ version, value }) =>
          sink.settle(0, { kind: "value", version, value: value ? asBuffer(value) : undefined }),
        (error: unknown) => {
          if (!(error instanceof TrubaError)) throw error;
          sink.settle(0, errorOutcome(error.code, error.message));
        },
      );
    }
    return undefined;
  }

  read(partition: Partition): Outcome {
    const { records } = partition.stack;
    const key = Buffer.from(this.actions[0]?.key ?? "", "hex");
    const address = records.find(key, 0, key.length);
    if (address === 0) return { kind: "value", version: 0, value: undefined };
    const value = partition.answers.copy(records.value(address), "record", key.toString("hex"));
    return { kind: "value", version: records.version(address), value };
  }

  sent(moment: number): void {
    this.invoked = Math.min(this.invoked, moment);
    if (this.answers.length === 0) this.attempts++;
  }

  answered(outcome: Outcome, moment: number, place: string): void {
    this.answers.push({ answer: this.#answerOf(outcome), moment, place });
  }

  ended(fate: Fate): void {
    if (fate === this.fate) return;
    this.fate = fate;
    this.#listener(this);
  }

  #answerOf(outcome: Outcome): CallAnswer {
    if (outcome.kind === "aborted") {
      const { index, code } = outcome;
      return { kind: "aborted", index, code };
    }
    const outcomes = outcome.kind === "group" ? outcome.outcomes : [outcome];
    if (outcomes.length !== this.actions.length || (outcome.kind === "group") !== this.group)
      throw new SimulationError(
        `${this.actions.length} actions were answered by ${outcomes.length} outcomes, the first of kind ${outcome.kind}`,
      );
    return { kind: "done", answers: outcomes.map(answerOf) };
  }
}

/** Converts a hexadecimal row key (a UUID and an optional tag) to the form that clients use. */
export function textOfKey(key: string): string {
  const bytes = Buffer.from(key, "hex");
  const tag = bytes.toString("latin1", uuidBytes);
  return `${tag === "" ? "" : `{${tag}}`}${formatUuid(bytes.subarray(0, uuidBytes))}`;
}

function requestOf(action: PlannedAction): AnyRequest {
  const key = textOfKey(action.key);
  if (action.kind === "get") return { verb: "record.get", request: { key } };
  if (action.kind === "delete") {
    const condition = action.version === undefined ? {} : { ifVersion: action.version };
    return { verb: "record.delete", request: { key, ...condition } };
  }
  const { condition, version, expires, expiryMs, stamp, valueBytes } = action;
  const request = {
    key,
    value: stampedValue(stamp, valueBytes),
    ifAbsent: condition === "nx",
    ifPresent: condition === "xx",
    ...(condition === "version" ? { ifVersion: version } : {}),
    ...(expires ? { expiryMs } : {}),
  };
  return { verb: "record.set", request };
}

function answerOf(outcome: Outcome): ActionAnswer {
  if (outcome.kind === "record")
    return { kind: "record", status: outcome.status, version: outcome.version };
  if (outcome.kind !== "value")
    throw new SimulationError(`an action on a record was answered ${outcome.kind}`);
  const { version, value } = outcome;
  return { kind: "value", version, stamp: value === undefined ? 0 : stampOf(value) };
}

function operationOf(action: PlannedAction): PlainRecordOperation {
  switch (action.kind) {
    case "set": {
      const { key, condition, version, expiryMs, stamp, valueBytes } = action;
      const value = stampedValue(stamp, valueBytes);
      return { kind: "set", key, condition, version, expiryMs, value };
    }
    case "delete":
      return { kind: "delete", key: action.key, version: action.version };
    case "get":
      return { kind: "get", key: action.key };
    default:
      return unreachable(action);
  }
}
