/** Converts queue requests to log operations. Checks that need the state run at apply time. */
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { canonicalInt64 } from "../../protocol/int64.ts";
import { truncateReason } from "../../protocol/reason.ts";
import type { Lease, RequestOf, VerbOf } from "../../protocol/requests.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { type Owner, writeOwner } from "../owner.ts";
import { writeInt64 } from "./int64.ts";
import { PushOperation, checkedAt } from "./push-operation.ts";
import { pushAt, pushDelay, pushPriority } from "./push.ts";
import { EncodedQueueName } from "./queue-name.ts";
import { encodeRules, policyNames, rulesOf } from "./queue-rules.ts";
import { checkDeadLetter, checkedRules } from "./queue-settings-check.ts";
import { nackDead, nackReason, nackUncounted } from "./settle.ts";

export type QueueVerb = VerbOf<"queue">;
type WriteVerb = Exclude<QueueVerb, VerbOf<"queue", "read">>;

type Builders = {
  readonly [V in WriteVerb]: (request: RequestOf<V>, owner: Owner) => Operation;
};

const builders: Builders = {
  "queue.create": (request) => createOperation(request),
  "queue.alter": (request) => alterOperation(request),
  "queue.delete": ({ queue }) => named(queue, operationCodes.queueDelete, emptyBody),
  "queue.push": (request) => new PushOperation(request),
  "queue.pushmany": (request) => new PushOperation(request),
  "queue.pop": (request, owner) => new PopOperation(request, owner),
  "queue.ack": (request) => ackOperation(request),
  "queue.nack": (request) => nackOperation(request),
  "queue.extend": (request) => extendOperation(request),
  "queue.reclaim": ({ queue, leases }, owner) =>
    new SettleOperation(queue, operationCodes.queueReclaim, leases, (writer) =>
      writeOwner(writer, owner),
    ),
  "queue.check": ({ queue, leases }) =>
    new SettleOperation(queue, operationCodes.queueCheck, leases),
  "queue.progress": (request) => progressOperation(request),
  "queue.cancel": ({ queue, task }) =>
    named(queue, operationCodes.queueCancel, (writer) => writer.f64(task)),
  "queue.move": (request) => moveOperation(request),
  "queue.purge": (request) => purgeOperation(request, 0),
  "queue.pause": ({ queue }) => named(queue, operationCodes.queuePause, (writer) => writer.u8(1)),
  "queue.resume": ({ queue }) => named(queue, operationCodes.queuePause, (writer) => writer.u8(0)),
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
  if (!isWrite(verb))
    throw new TrubaError("NOTSUPPORTED", `${verb} is a read and cannot be written to the log`);
  return build(verb, request as RequestOf<typeof verb>, owner);
}

/**
 * Builds a pop for a consumer that can start only `startable` tasks immediately. If it requests
 * more tasks than that, the partition must be at feature level 2.
 */
export function popOperation(
  request: RequestOf<"queue.pop">,
  owner: Owner,
  startable: number,
): Operation {
  return new PopOperation(request, owner, startable);
}

/**
 * `upTo` is the highest task number to purge; 0 means the operation's own number. This bound lets a
 * purge of several operations finish, however fast clients push new tasks.
 */
export function purgeOperation(request: RequestOf<"queue.purge">, upTo: number): Operation {
  return named(request.queue, operationCodes.queuePurge, (writer) => {
    writer.u8(request.state === "dead" ? 1 : 0);
    writer.f64(upTo);
  });
}

/** `upTo` has the same meaning as in {@link purgeOperation}. */
export function reviveOperation(request: RequestOf<"queue.revive">, upTo: number): Operation {
  return named(request.queue, operationCodes.queueRevive, (writer) => {
    writer.f64(request.task ?? 0);
    writer.f64(upTo);
  });
}

function isWrite(verb: QueueVerb): verb is WriteVerb {
  return Object.hasOwn(builders, verb);
}

function build<V extends WriteVerb>(verb: V, request: RequestOf<V>, owner: Owner): Operation {
  return builders[verb](request, owner);
}

/** Builds an infrequent operation from the queue's name and the bytes that `body` writes. */
function named(queue: string, code: number, body: (writer: OperationWriter) => void): Operation {
  const name = new EncodedQueueName(queue);
  return {
    code,
    slot: name.slot,
    encode: (writer) => {
      name.write(writer);
      body(writer);
    },
  };
}

function emptyBody(): void {}

function writeDetail(writer: OperationWriter, detail: Buffer): void {
  writer.u32(detail.length);
  writer.bytesOf(detail);
}

function createOperation(request: RequestOf<"queue.create">): Operation {
  const rules = encodeRules(checkedRules(request));
  return named(request.queue, operationCodes.queueCreate, (writer) => {
    writer.u8(request.ifAbsent === true ? 1 : 0);
    writer.bytesOf(rules);
  });
}

function alterOperation(request: RequestOf<"queue.alter">): Operation {
  checkDeadLetter(request);
  let mask = 0;
  for (const [bit, policy] of policyNames.entries())
    if (request[policy] !== undefined) mask |= 1 << bit;
  const rules = encodeRules(rulesOf(request));
  return named(request.queue, operationCodes.queueAlter, (writer) => {
    writer.u8(mask < 0x80 ? mask : 0x80 | (mask & 0x7f));
    if (mask >= 0x80) writer.u8(mask >> 7);
    writer.bytesOf(rules);
  });
}

function moveOperation(request: RequestOf<"queue.move">): Operation {
  const { queue, task, to = queue, delayMs } = request;
  const { slot } = new EncodedQueueName(queue);
  const target = new EncodedQueueName(to);
  if (target.slot !== slot)
    throw new TrubaError(
      "CROSSSLOT",
      `queues "${queue}" and "${to}" must have the same {tag} for a task to move between them`,
    );
  const priority = canonicalInt64(request.priority ?? 0);
  const atMs = checkedAt(request);
  const timeMs = atMs || (delayMs ?? 0);
  const flags =
    (request.priority === undefined ? 0 : pushPriority) |
    (delayMs === undefined ? 0 : pushDelay) |
    (atMs === 0 ? 0 : pushAt);
  return named(queue, operationCodes.queueMove, (writer) => {
    target.write(writer);
    writer.f64(task);
    writer.u8(flags);
    writeInt64(writer, priority);
    writer.f64(timeMs);
  });
}

function ackOperation({ queue, leases, result }: RequestOf<"queue.ack">): Operation {
  if (result === undefined) return new SettleOperation(queue, operationCodes.queueAck, leases);
  if (leases.length > 1)
    throw new TrubaError("BADVALUE", `a result requires exactly one lease; got ${leases.length}`);
  return new SettleOperation(queue, operationCodes.queueResult, leases, (writer) =>
    writeDetail(writer, asBuffer(result)),
  );
}

function progressOperation(request: RequestOf<"queue.progress">): Operation {
  const { queue, task, lease } = request;
  const progress = Buffer.from(request.progress);
  return new SettleOperation(queue, operationCodes.queueProgress, [{ task, lease }], (writer) =>
    writeDetail(writer, progress),
  );
}

function nackOperation(request: RequestOf<"queue.nack">): Operation {
  const { queue, leases, uncounted, dead, delayMs = 0 } = request;
  const reason =
    request.reason === undefined ? undefined : Buffer.from(truncateReason(request.reason));
  return new SettleOperation(queue, operationCodes.queueNack, leases, (writer) => {
    writer.u8(
      (uncounted === true ? nackUncounted : 0) |
        (dead === true ? nackDead : 0) |
        (reason === undefined ? 0 : nackReason),
    );
    writer.f64(delayMs);
    if (reason !== undefined) writeDetail(writer, reason);
  });
}

function extendOperation({ queue, leases, leaseMs = 0 }: RequestOf<"queue.extend">): Operation {
  return new SettleOperation(queue, operationCodes.queueExtend, leases, (writer) =>
    writer.f64(leaseMs),
  );
}

class PopOperation implements Operation {
  readonly code = operationCodes.queuePop;
  readonly slot: number;
  readonly #name: EncodedQueueName;
  readonly #count: number;
  readonly #leaseMs: number;
  readonly #owner: Owner;
  readonly #startable: number;

  constructor(request: RequestOf<"queue.pop">, owner: Owner, startable = Infinity) {
    const { queue, count = 1, leaseMs = 0 } = request;
    this.#name = new EncodedQueueName(queue);
    this.slot = this.#name.slot;
    this.#count = count;
    this.#leaseMs = leaseMs;
    this.#owner = owner;
    this.#startable = startable;
  }

  encode(writer: OperationWriter): void {
    this.#name.write(writer);
    writer.u16(this.#count);
    writer.f64(this.#leaseMs);
    writeOwner(writer, this.#owner);
    if (this.#startable < this.#count) writer.u16(this.#startable);
  }
}

/** An ack, nack, extend or check, encoded as the queue's name, the options and the leases. */
class SettleOperation implements Operation {
  readonly code: number;
  readonly slot: number;
  readonly #name: EncodedQueueName;
  readonly #leases: readonly Lease[];
  readonly #options: ((writer: OperationWriter) => void) | undefined;

  constructor(
    queue: string,
    code: number,
    leases: readonly Lease[],
    options?: (writer: OperationWriter) => void,
  ) {
    this.code = code;
    this.#name = new EncodedQueueName(queue);
    this.slot = this.#name.slot;
    this.#leases = leases;
    this.#options = options;
  }

  encode(writer: OperationWriter): void {
    this.#name.write(writer);
    this.#options?.(writer);
    writer.u16(this.#leases.length);
    for (const { task, lease } of this.#leases) {
      writer.f64(task);
      writer.f64(lease);
    }
  }
}
