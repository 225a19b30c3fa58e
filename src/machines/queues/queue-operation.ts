/** Converts queue requests to log operations. Checks that need the state run at apply time. */
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { slotOfAscii } from "../../slots/slots.ts";
import { canonicalInt64 } from "../../protocol/int64.ts";
import { oneOfText } from "../../protocol/matched-texts.ts";
import { checkedAt } from "../../protocol/push-rules.ts";
import { truncateReason } from "../../protocol/reason.ts";
import { type RequestOf, type VerbOf, targetOf } from "../../protocol/verbs/requests.ts";
import { listedStates, reportSteps } from "../../protocol/verbs/queue-fields.ts";
import { checkedStack } from "../../protocol/stack.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { type Owner, writeOwner } from "../owner.ts";
import { popConfirms, popIsolates, popNamed, popOutlasts } from "./operations/pop.ts";
import { purgeDead, purgeWaitingOnly } from "./operations/sweep.ts";
import { writeInt64 } from "./rows/int64.ts";
import { writeLabel } from "./rows/short-text.ts";
import { pushBatchOperation, pushOperation } from "./push-operation.ts";
import { pushAt, pushDelay, pushPriority } from "./operations/push.ts";
import { rulesLayout } from "./rows/queue-rules.ts";
import { changesLayout } from "./rows/rule-changes.ts";
import { checkedRules } from "./queue-settings-check.ts";
import {
  nackAtOnce,
  nackDead,
  nackReason,
  nackUncounted,
  nackUnstarted,
  nackStack,
  nackTraits,
} from "./operations/settle.ts";
import { updatesMetadata, updatesPayload } from "./operations/update.ts";

export type QueueVerb = VerbOf<"queue">;

type Builders<Verbs extends QueueVerb> = {
  readonly [V in Verbs]: (request: RequestOf<V>, owner: Owner) => Operation;
};

const builders: Builders<Exclude<QueueVerb, VerbOf<"queue", "read">>> = {
  "queue.create": createOperation,
  "queue.alter": alterOperation,
  "queue.delete": ({ queue }) => named(queue, operationCodes.queueDelete),
  "queue.push": (request) => pushOperation(request, asBuffer(request.payload)),
  "queue.pushmany": (request) => pushOperation(request, request.payloads.map(asBuffer)),
  "queue.pushbatch": (request) => pushBatchOperation(request, request.payloads.map(asBuffer)),
  "queue.pop": popOperation,
  "queue.ack": ackOperation,
  "queue.ackmany": ackManyOperation,
  "queue.nack": nackOperation,
  "queue.extend": extendOperation,
  "queue.reclaim": (request, owner) =>
    onLeases(request, operationCodes.queueReclaim, (writer) => writeOwner(writer, owner)),
  "queue.check": (request) => onLeases(request, operationCodes.queueCheck),
  "queue.progress": progressOperation,
  "queue.update": updateOperation,
  "queue.cancel": cancelOperation,
  "queue.move": moveOperation,
  "queue.purge": (request) => purgeOperation(request, 0),
  "queue.pause": ({ queue }) => named(queue, operationCodes.queuePause, (writer) => writer.u8(1)),
  "queue.resume": ({ queue }) => named(queue, operationCodes.queuePause, (writer) => writer.u8(0)),
  "queue.ondead": ({ queue }) => named(queue, operationCodes.queueOnDead),
  "queue.report": (request) =>
    onLeases(request, operationCodes.queueReport, (writer) =>
      writer.u8(reportSteps.indexOf(request.step)),
    ),
  "queue.retry": (request) => retryOperation(request, 0, 0),
  "queue.revive": (request) => reviveOperation(request, 0),
};

/**
 * The operation for a checked request; `owner` gets the tasks of a pop or reclaim. Throws
 * TrubaError if fields contradict each other, or NOTSUPPORTED for a read.
 */
export function queueOperation<V extends QueueVerb>(
  verb: V,
  request: RequestOf<V>,
  owner: Owner,
): Operation {
  const build = (builders as Partial<Builders<QueueVerb>>)[verb];
  if (build !== undefined) return build(request, owner);
  throw new TrubaError("NOTSUPPORTED", `${verb} is a read and cannot be written to the log`);
}

/**
 * Builds a pop for a consumer that can start only `startable` tasks immediately. If it requests
 * more tasks than that, the partition must be at feature level 2, and at level 4 for
 * `cautiousBytes`.
 */
export function popOperation(
  {
    queue,
    count = 1,
    leaseMs = 0,
    worker,
    isolates,
    outlastsOwner,
    confirms,
  }: RequestOf<"queue.pop"> & {
    worker?: Buffer | undefined;
    isolates?: boolean;
    outlastsOwner?: boolean;
    confirms?: boolean;
  },
  owner: Owner,
  startable = Infinity,
  cautiousBytes?: number,
): Operation {
  return named(queue, operationCodes.queuePop, (writer) => {
    writer.u16(
      count |
        (worker === undefined ? 0 : popNamed) |
        (isolates === true ? popIsolates : 0) |
        (outlastsOwner === true ? popOutlasts : 0) |
        (confirms === true ? popConfirms : 0),
    );
    writer.f64(leaseMs);
    writeOwner(writer, owner);
    if (worker !== undefined) {
      writer.u16(worker.length);
      writer.bytesOf(worker);
    }
    if (startable >= count) return;
    writer.u16(startable);
    if (cautiousBytes !== undefined) writer.u32(cautiousBytes);
  });
}

/**
 * `upTo` is the highest task number to purge; 0 means the operation's own number. This bound lets a
 * purge of several operations finish, however fast clients push new tasks. `lastEvent` is such
 * a bound for the state `done`.
 */
export function purgeOperation(
  request: RequestOf<"queue.purge">,
  upTo: number,
  lastEvent = 0,
): Operation {
  const { state = "waiting", keepDelayed = false } = request;
  if (keepDelayed && state !== "waiting")
    throw new TrubaError(
      "BADVALUE",
      `keepDelayed does not apply to a purge of ${state} tasks; leave it out`,
    );
  if (state === "done")
    return named(request.queue, operationCodes.queuePurgeDone, (writer) => {
      writer.f64(upTo);
      writer.f64(lastEvent);
    });
  return named(request.queue, operationCodes.queuePurge, (writer) => {
    writer.u8((state === "dead" ? purgeDead : 0) | (keepDelayed ? purgeWaitingOnly : 0));
    writer.f64(upTo);
  });
}

/** `upTo` and `after` have the same meaning as in {@link reviveOperation}. */
export function retryOperation(
  { queue }: RequestOf<"queue.retry">,
  upTo: number,
  after: number,
): Operation {
  return named(queue, operationCodes.queueRetry, (writer) => {
    writer.f64(upTo);
    writer.f64(after);
  });
}

/**
 * `upTo` has the same meaning as in {@link purgeOperation}. `after` is the last cursor that an
 * operation of the sweep has returned. With `match`, this operation only begins the sweep.
 */
export function reviveOperation(
  request: RequestOf<"queue.revive">,
  upTo: number,
  after = 0,
): Operation {
  const { queue, task, key, match } = request;
  if ([task, key, match].filter((given) => given !== undefined).length > 1)
    throw new TrubaError(
      "BADVALUE",
      oneOfText("revive", "takes at most", ["task", "key", "match"]),
    );
  if (match !== undefined) return reviveFoundOperation(request, [], 0);
  const hasTail = after > 0 || key !== undefined;
  const keeps = request.keepDeliveries === true;
  const code = keeps ? operationCodes.queueReviveCounted : operationCodes.queueRevive;
  return named(queue, code, (writer) => {
    writer.f64(task ?? 0);
    writer.f64(upTo);
    if (hasTail) writer.f64(after);
    writeLabel(writer, key);
  });
}

/** `next` is the cursor of the search that found the tasks, unless it has ended. */
export function reviveFoundOperation(
  { queue, match, keepDeliveries = false }: RequestOf<"queue.revive">,
  tasks: readonly number[],
  next: number | undefined,
): Operation {
  const encode = (writer: OperationWriter): void => {
    writer.f64(next ?? Infinity);
    writer.u16(tasks.length);
    for (const task of tasks) writer.f64(task);
    writer.shortAscii(queue);
    writeLabel(writer, match);
  };
  const { queueReviveFound, queueReviveFoundCounted } = operationCodes;
  const code = keepDeliveries ? queueReviveFoundCounted : queueReviveFound;
  return { code, slot: slotOfAscii(queue), encode };
}

/** Builds an operation from the queue's name and the bytes that `body` writes. */
function named(queue: string, code: number, body?: Operation["encode"]): Operation {
  const encode = (writer: OperationWriter): void => {
    writer.shortAscii(queue);
    body?.(writer);
  };
  return { code, slot: slotOfAscii(queue), encode };
}

/** Builds an operation on leased tasks: the queue's name, the options, and the leases. */
function onLeases(
  { queue, leases }: RequestOf<"queue.check">,
  code: number,
  options?: Operation["encode"],
): Operation {
  return named(queue, code, (writer) => {
    options?.(writer);
    writer.u16(leases.length);
    for (const { task, lease } of leases) {
      writer.f64(task);
      writer.f64(lease);
    }
  });
}

function extendOperation(request: RequestOf<"queue.extend">): Operation {
  const plain = onLeases(request, operationCodes.queueExtend, (writer) =>
    writer.f64(request.leaseMs ?? 0),
  );
  if (request.begin !== true) return plain;
  const encode = (writer: OperationWriter): void => {
    plain.encode(writer);
    writer.u8(1);
  };
  return { ...plain, encode };
}

function writeDetail(writer: OperationWriter, detail: Buffer): void {
  writer.u32(detail.length);
  writer.bytesOf(detail);
}

function createOperation(request: RequestOf<"queue.create">): Operation {
  const rules = checkedRules(request);
  return named(request.queue, operationCodes.queueCreate, (writer) => {
    writer.u8(request.ifAbsent === true ? 1 : 0);
    rulesLayout.write(writer, rules);
  });
}

function alterOperation(request: RequestOf<"queue.alter">): Operation {
  const { implementation, order, priorityMin, priorityMax } = request;
  const setsPriorities = (implementation ?? priorityMin ?? priorityMax) !== undefined;
  if (order !== undefined && !setsPriorities)
    throw new TrubaError(
      "BADVALUE",
      "order can be altered only while a fifo queue gains priorities; give those too",
    );
  const rules = checkedRules({ ...request, implementation: implementation ?? "priority" });
  const code = setsPriorities ? operationCodes.queueAlterPriorities : operationCodes.queueAlter;
  return named(request.queue, code, (writer) => {
    if (setsPriorities) writer.u8(order === undefined ? 0 : 1);
    changesLayout.write(writer, { changed: request, rules });
  });
}

function cancelOperation(request: RequestOf<"queue.cancel">): Operation {
  const target = targetOf(request);
  return named(request.queue, operationCodes.queueCancel, (writer) =>
    writeTarget(writer, target, request.state),
  );
}

function writeTarget(
  writer: OperationWriter,
  target: number | string,
  state: RequestOf<"queue.cancel">["state"],
): void {
  if (state !== undefined) writer.f64(-1 - listedStates.indexOf(state));
  writer.f64(typeof target === "number" ? target : 0);
  if (typeof target === "string") writeLabel(writer, target);
}

function moveOperation(request: RequestOf<"queue.move">): Operation {
  const { queue, to = queue, delayMs } = request;
  const target = targetOf(request);
  const priority = canonicalInt64(request.priority ?? 0);
  const atMs = checkedAt(request);
  const timeMs = atMs || (delayMs ?? 0);
  const flags =
    (request.priority === undefined ? 0 : pushPriority) |
    (delayMs === undefined ? 0 : pushDelay) |
    (atMs === 0 ? 0 : pushAt);
  return named(queue, operationCodes.queueMove, (writer) => {
    writer.shortAscii(to);
    writeTarget(writer, target, request.state);
    writer.u8(flags);
    writeInt64(writer, priority);
    writer.f64(timeMs);
  });
}

function ackOperation(request: RequestOf<"queue.ack">): Operation {
  const { leases, result } = request;
  if (result === undefined) return onLeases(request, operationCodes.queueAck);
  if (leases.length > 1)
    throw new TrubaError("BADVALUE", `a result requires exactly one lease; got ${leases.length}`);
  return onLeases(request, operationCodes.queueResult, (writer) =>
    writeDetail(writer, asBuffer(result)),
  );
}

function ackManyOperation(request: RequestOf<"queue.ackmany">): Operation {
  const { leases, results = [] } = request;
  if (results.length !== leases.length) {
    const text = `results has ${results.length} items; it must have one for each lease, which is ${leases.length}`;
    throw new TrubaError("BADVALUE", text);
  }
  return named(request.queue, operationCodes.queueResults, (writer) => {
    writer.u16(leases.length);
    leases.forEach(({ task, lease }, index) => {
      writer.f64(task);
      writer.f64(lease);
      writeDetail(writer, asBuffer(results[index] as Uint8Array));
    });
  });
}

function progressOperation(request: RequestOf<"queue.progress">): Operation {
  const { queue, task, lease } = request;
  const progress = Buffer.from(request.progress);
  return onLeases({ queue, leases: [{ task, lease }] }, operationCodes.queueProgress, (writer) =>
    writeDetail(writer, progress),
  );
}

function updateOperation(request: RequestOf<"queue.update">): Operation {
  const { queue, task, lease, payload, metadata } = request;
  const flags =
    (metadata === undefined ? 0 : updatesMetadata) | (payload === undefined ? 0 : updatesPayload);
  if (flags === 0) throw new TrubaError("BADVALUE", "an update needs a payload or metadata");
  return named(queue, operationCodes.queueUpdate, (writer) => {
    writer.f64(task);
    writer.f64(lease);
    writer.u8(flags);
    if (metadata !== undefined) writeDetail(writer, Buffer.from(metadata));
    if (payload !== undefined) writeDetail(writer, asBuffer(payload));
  });
}

function unstartedOperation(request: RequestOf<"queue.nack">): Operation {
  for (const name of ["delayMs", "dead", "reason", "stack", "traits"] as const)
    if (request[name])
      throw new TrubaError(
        "BADVALUE",
        `unstarted cannot be combined with ${name}; use uncounted instead`,
      );
  return onLeases(request, operationCodes.queueNack, (writer) => {
    writer.u8(nackUnstarted);
    writer.f64(0);
  });
}

function nackOperation(request: RequestOf<"queue.nack">): Operation {
  if (request.unstarted === true) return unstartedOperation(request);
  const { uncounted, dead, delayMs = 0, traits } = request;
  const reason =
    request.reason === undefined ? undefined : Buffer.from(truncateReason(request.reason));
  const stack = checkedStack(request);
  return onLeases(request, operationCodes.queueNack, (writer) => {
    writer.u8(
      (uncounted === true ? nackUncounted : 0) |
        (dead === true ? nackDead : 0) |
        (reason === undefined ? 0 : nackReason) |
        (stack === "" ? 0 : nackStack) |
        (traits === undefined ? 0 : nackTraits) |
        (request.delayMs === 0 ? nackAtOnce : 0),
    );
    writer.f64(delayMs);
    if (reason !== undefined) writeDetail(writer, reason);
    if (stack !== "") writeDetail(writer, Buffer.from(stack));
    if (traits !== undefined) writeDetail(writer, Buffer.from(traits));
  });
}
