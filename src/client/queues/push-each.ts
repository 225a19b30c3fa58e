/**
 * Pushes a list of any length as atomic groups. Each is sent after the one before it has succeeded,
 * so the stored items are always the first ones. Later writes to the queue wait for the last part.
 */
import { type ErrorCode, TrubaError, errorText } from "../../base/errors.ts";
import { partsOf } from "../../protocol/push-parts.ts";
import { canonicalRequestId } from "../../protocol/request-id-spelling.ts";
import { slotOfName } from "../../slots/slots.ts";
import type { Caller, TurnOptions, WriteOptions } from "../caller.ts";
import { refusalOf } from "../group.ts";
import { whenReady } from "../values.ts";
import { PushEachError } from "./push-each-error.ts";
import type { PushRequest } from "./push-items.ts";
import { checkItems } from "./push-limits.ts";
import type { Pushed } from "../../protocol/results/queue-results.ts";

const unknownCodes: ReadonlySet<ErrorCode> = new Set(["UNKNOWNOUTCOME", "STOPPED", "BADANSWER"]);

/** Rejects with PushEachError, or with the signal's reason if nothing has been sent. */
export function pushInParts(
  caller: Caller,
  { queue, requests }: { queue: string; requests: PushRequest[] | Promise<PushRequest[]> },
  options: WriteOptions,
): Promise<Pushed[]> {
  const parts = whenReady(requests, partsOf);
  if (!(parts instanceof Promise) && !isLong(parts))
    return pushParts(caller, { queue, parts }, options);
  return caller.unready.inTurn(
    [slotOfName(queue)],
    caller.unready.checked(parts, options.signal),
    options,
    (ready, turn) => pushParts(caller, { queue, parts: ready }, turn),
    isLong,
  );
}

function isLong(parts: readonly unknown[]): boolean {
  return parts.length > 1;
}

async function pushParts(
  caller: Caller,
  { queue, parts }: { readonly queue: string; readonly parts: readonly (readonly PushRequest[])[] },
  { requestId, signal, hasTurn }: TurnOptions,
): Promise<Pushed[]> {
  if (isLong(parts)) {
    const settings = await caller
      .call("queue.stats", { queue }, { signal })
      .catch((error: unknown) => {
        throw error instanceof TrubaError
          ? new PushEachError(error, { hasRequestId: requestId !== undefined })
          : error;
      });
    checkItems(parts.flat(), settings, caller.clock.wallMs());
  }
  signal?.throwIfAborted();
  const pushed: Pushed[] = [];
  for (const [index, part] of parts.entries()) {
    const group = part.map((request) => ({ verb: "queue.push", request }) as const);
    const options = { requestId: partId(requestId, index), signal, hasTurn };
    try {
      pushed.push(...((await caller.pushPart(group, options)) as Pushed[]));
    } catch (error) {
      throw partError(error, { pushed, count: part.length }, options);
    }
  }
  return pushed;
}

/** The id may have no room for a suffix, so it is hashed: FNV-1a of 128 bits also runs in browsers. */
function partId(requestId: string | undefined, index: number): string | undefined {
  if (requestId === undefined || index === 0) return requestId;
  let hash = 0x6c62272e07bb014262b821756295c58dn;
  for (const letter of canonicalRequestId(requestId))
    hash = BigInt.asUintN(128, (hash ^ BigInt(letter.charCodeAt(0))) * (2n ** 88n + 0x13bn));
  return `part-${index}-${hash.toString(16)}`;
}

function partError(
  error: unknown,
  { pushed, count }: { readonly pushed: readonly Pushed[]; readonly count: number },
  { requestId, signal }: WriteOptions,
): PushEachError {
  const progress = { pushed, hasRequestId: requestId !== undefined };
  const refusal = refusalOf(error);
  if (refusal !== undefined) {
    const cause = new TrubaError(refusal.code as ErrorCode, refusal.text);
    return new PushEachError(cause, { ...progress, index: pushed.length + refusal.index });
  }
  // The reason of a signal may be a TrubaError too, such as the LEASELOST of a handler's task.
  const cause =
    error instanceof TrubaError && error !== signal?.reason
      ? error
      : new TrubaError("UNKNOWNOUTCOME", errorText(error), {
          cause: error,
          retryable: progress.hasRequestId,
        });
  const unknownCount = unknownCodes.has(cause.code) ? count : 0;
  return new PushEachError(cause, { ...progress, unknownCount });
}
