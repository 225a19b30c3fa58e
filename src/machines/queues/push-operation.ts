/** Encodes a push of one or several tasks. `push.ts` documents the layout. */
import { limits } from "../../base/limits.ts";
import type { Int64, RequestOf } from "../../protocol/requests.ts";
import { checkedTraceparent } from "../../protocol/traceparent.ts";
import { checkedMilliseconds } from "../checked-count.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { writeInt64 } from "./int64.ts";
import {
  pushAt,
  pushDedup,
  pushDelay,
  pushExpiry,
  pushGroup,
  pushMany,
  pushPriority,
} from "./push.ts";
import { EncodedQueueName } from "./queue-name.ts";
import {
  checkedAt,
  checkedDelay,
  checkedInt64,
  checkedPayload,
  checkedPayloads,
  checkedText,
} from "./queue-request-check.ts";

export class PushOperation implements Operation {
  readonly code: number;
  readonly slot: number;
  readonly #name: EncodedQueueName;
  readonly #payload: Buffer | Buffer[];
  readonly #priority: Int64;
  readonly #delayMs: number;
  readonly #expiryMs: number;
  readonly #atMs: number;
  readonly #dedup: Buffer | undefined;
  readonly #group: Buffer | undefined;
  readonly #traceparent: Buffer | undefined;

  constructor(request: RequestOf<"queue.push" | "queue.pushmany">) {
    const { queue, priority, delayMs, expiryMs, dedup, group, traceparent } = request;
    this.code =
      traceparent === undefined ? operationCodes.queuePush : operationCodes.queuePushTraced;
    this.#name = new EncodedQueueName(queue);
    this.slot = this.#name.slot;
    this.#payload =
      "payloads" in request
        ? checkedPayloads(queue, request.payloads)
        : checkedPayload(queue, request.payload);
    this.#priority = priority === undefined ? 0 : checkedInt64("priority", priority);
    this.#delayMs = delayMs === undefined ? 0 : checkedDelay("delayMs", delayMs);
    this.#expiryMs =
      expiryMs === undefined ? 0 : checkedMilliseconds("expiryMs", expiryMs, 1, limits.delayMaxMs);
    this.#atMs = checkedAt(request);
    this.#dedup = labelOf("dedup", dedup, limits.dedupIdMaxBytes);
    this.#group = labelOf("group", group, limits.taskGroupMaxBytes);
    this.#traceparent =
      traceparent === undefined ? undefined : Buffer.from(checkedTraceparent(traceparent));
  }

  encode(writer: OperationWriter): void {
    const priority = this.#priority;
    const dedup = this.#dedup;
    const payload = this.#payload;
    writeLabel(writer, this.#traceparent);
    this.#name.write(writer);
    writer.u8(
      (priority === 0 ? 0 : pushPriority) |
        (this.#delayMs === 0 ? 0 : pushDelay) |
        (this.#expiryMs === 0 ? 0 : pushExpiry) |
        (dedup === undefined ? 0 : pushDedup) |
        (this.#atMs === 0 ? 0 : pushAt) |
        (this.#group === undefined ? 0 : pushGroup) |
        (Array.isArray(payload) ? pushMany : 0),
    );
    if (priority !== 0) writeInt64(writer, priority);
    if (this.#delayMs !== 0) writer.f64(this.#delayMs);
    if (this.#expiryMs !== 0) writer.f64(this.#expiryMs);
    if (this.#atMs !== 0) writer.f64(this.#atMs);
    writeLabel(writer, this.#group);
    writeLabel(writer, dedup);
    if (Array.isArray(payload)) writePayloads(writer, payload);
    else writer.bytesOf(payload, 0, payload.length);
  }
}

function labelOf(field: string, text: string | undefined, maxBytes: number): Buffer | undefined {
  return text === undefined ? undefined : checkedText(field, text, maxBytes);
}

function writeLabel(writer: OperationWriter, label: Buffer | undefined): void {
  if (label !== undefined) writer.short(label);
}

function writePayloads(writer: OperationWriter, payloads: readonly Buffer[]): void {
  writer.u16(payloads.length);
  writer.u32(payloads.reduce((most, { length }) => Math.max(most, length), 0));
  for (const payload of payloads) {
    writer.u32(payload.length);
    writer.bytesOf(payload, 0, payload.length);
  }
}
