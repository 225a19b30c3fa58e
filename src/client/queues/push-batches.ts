/**
 * Sends consecutive pushes with the same queue and options as one request, which has one request
 * id. Each push gets its own outcome. Their groups may differ.
 *
 * A batch leaves in the next microtask, so it never waits for the event loop. Any other request of
 * the client sends it first, which keeps the order of the calls.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present, without } from "../../base/present.ts";
import type { Pushed } from "../../protocol/results/queue-results.ts";
import type { RequestOf, ResponseOf } from "../../protocol/verbs/requests.ts";
import { verbs } from "../../protocol/verbs/verbs.ts";
import { payloadTooLarge } from "./push-limits.ts";

type Push = RequestOf<"queue.push">;

/** Sends checked requests at once, and retries them. */
interface PushSender {
  sendOne(push: Push): Promise<Pushed>;
  sendBatch(batch: RequestOf<"queue.pushbatch">): Promise<ResponseOf<"queue.pushbatch">>;
}

interface PendingPush {
  readonly push: Push;
  readonly resolve: (pushed: Pushed) => void;
  readonly reject: (error: unknown) => void;
}

const batchedFields: ReadonlySet<string> = new Set([
  "payload",
  ...Object.keys(verbs["queue.pushbatch"].request),
]);

export class PushBatches {
  readonly #sender: PushSender;
  #open: PendingPush[] = [];
  #openBytes = 0;

  constructor(sender: PushSender) {
    this.#sender = sender;
  }

  /** False for a large payload, and for what belongs to one task: a key, a dedup id or a trace. */
  accepts(push: Push): boolean {
    if (push.payload.length > limits.batchedPushMaxBytes) return false;
    for (const name in push) if (!batchedFields.has(name)) return false;
    return true;
  }

  /** The payload must not change any more. */
  add(push: Push): Promise<Pushed> {
    if (!this.#fits(push)) this.flush();
    if (this.#open.length === 0) void Promise.resolve().then(() => this.flush());
    this.#openBytes += push.payload.length;
    return new Promise((resolve, reject) => void this.#open.push({ push, resolve, reject }));
  }

  /** Sends the open batch, if there is one. */
  flush(): void {
    const batch = this.#open;
    if (batch.length === 0) return;
    this.#open = [];
    this.#openBytes = 0;
    if (batch.length === 1) {
      const { push, resolve, reject } = must(batch[0]);
      this.#sender.sendOne(push).then(resolve, reject);
      return;
    }
    const request = requestOf(batch.map(({ push }) => push));
    this.#sender
      .sendBatch(request)
      .then((response) => answer(batch, response))
      .catch((error: unknown) => {
        for (const { reject } of batch) reject(error instanceof TrubaError ? copyOf(error) : error);
      });
  }

  #fits(push: Push): boolean {
    const first = this.#open[0]?.push;
    if (first === undefined) return true;
    return (
      this.#open.length < limits.pushBatchMaxCount &&
      this.#openBytes + push.payload.length <= limits.pushBatchMaxBytes &&
      hasOptionsOf(push, first) &&
      hasOptionsOf(first, push) &&
      (push.group === first.group || (isOneLine(push.group) && isOneLine(first.group)))
    );
  }
}

function hasOptionsOf(
  push: Readonly<Record<string, unknown>>,
  other: Readonly<Record<string, unknown>>,
): boolean {
  for (const name in other)
    if (name !== "payload" && name !== "group" && push[name] !== other[name]) return false;
  return true;
}

function isOneLine(group: string | undefined): boolean {
  return group?.includes("\n") === false;
}

function requestOf(pushes: readonly Push[]): RequestOf<"queue.pushbatch"> {
  const { payload: _, ...fields } = must(pushes[0]);
  const payloads = pushes.map(({ payload }) => payload);
  if (pushes.every(({ group }) => group === fields.group)) return { ...fields, payloads };
  const groups = pushes.map(({ group }) => group).join("\n");
  return { ...without(fields, "group"), payloads, groups };
}

function answer(batch: readonly PendingPush[], response: ResponseOf<"queue.pushbatch">): void {
  const { task, count, maxPayloadBytes = Infinity, full } = response;
  let added = 0;
  for (const { push, resolve, reject } of batch) {
    const { queue, payload } = push;
    if (payload.length > maxPayloadBytes) reject(payloadTooLarge(queue, payload, maxPayloadBytes));
    else if (added < count) resolve({ task: task + added++, duplicate: false });
    else reject(new TrubaError("QUEUEFULL", must(full, "a refused push must have a reason")));
  }
}

/** Each call gets an error of its own, since it adds its stack. */
function copyOf({ code, message, cause, retryable, retryAfterMs }: TrubaError): TrubaError {
  return new TrubaError(code, message, present({ cause, retryable, retryAfterMs }));
}
