/** Completes the history of a delivered run: from the worker's cache, or by reading it. */
import { assert, must } from "../../../../base/assert.ts";
import { TrubaError } from "../../../../base/errors.ts";
import { limits } from "../../../../base/limits.ts";
import type { DeliveredSession, RequestOf } from "../../../../protocol/verbs/requests.ts";
import { type Caller, isTriedAgain } from "../../../caller.ts";
import type { HeldSession } from "../../../sessions/held-session.ts";
import { errorJson } from "./delivery-end.ts";
import type { DeliveryHost } from "./delivery-host.ts";
import { RunMemory } from "./run-memory.ts";
import type { TurnEnd } from "../history/turns.ts";

const readTriesCount = 3;

/** Never rejects. Without a result, the history is unreadable and the delivery has ended. */
export async function recall(
  host: DeliveryHost,
  held: HeldSession,
  delivered: DeliveredSession,
): Promise<RunMemory | undefined> {
  try {
    const cached = await host.cache.take(delivered.session);
    if (cached !== undefined) {
      const added = await recordsFrom(cached.records.all.length, host, delivered);
      if (await cached.maybeCatchUp(delivered, added)) return cached;
    }
    return new RunMemory(host, delivered, await recordsFrom(0, host, delivered));
  } catch (error) {
    await leaveUnread(error, host, held, delivered).catch((last: unknown) => {
      // The node stores the run when its silence timeout expires.
      host.keeper.lose(held, last as Error);
    });
    return undefined;
  }
}

async function recordsFrom(
  first: number,
  { keeper }: DeliveryHost,
  { session, epoch, records: tail, run }: DeliveredSession,
): Promise<Uint8Array[]> {
  const tailFrom = (must(run).history?.count ?? tail.length) - tail.length;
  if (first >= tailFrom) return tail.slice(first - tailFrom);
  const pages: (readonly Uint8Array[])[] = [];
  let from = first;
  while (from < tailFrom) {
    const { records } = await readPage(keeper.caller, { session, epoch, from });
    assert(records.length > 0, "a history has shrunk during its delivery");
    pages.push(records);
    from += records.length;
  }
  return [...pages, tail.slice(from - tailFrom)].flat();
}

/** It gives up long before the client's timeout, so that unreadable runs do not occupy the worker. */
function readPage(caller: Caller, request: RequestOf<"workflow.records">) {
  let tries = 0;
  return caller.retried(
    (options) => (tries++, caller.channel.call("workflow.records", request, options)),
    undefined,
    0,
    (error): error is TrubaError => tries < readTriesCount && isTriedAgain(error),
  );
}

/** Does what the node does if it cannot read a record of a delivery. */
async function leaveUnread(
  error: unknown,
  host: DeliveryHost,
  held: HeldSession,
  { session, epoch, run }: DeliveredSession,
): Promise<void> {
  const { keeper } = host;
  const { id, atMs, sent: seen } = must(run);
  const code = error instanceof TrubaError ? error.code : undefined;
  if (isTriedAgain(error))
    host.warnRarely("history", `run "${id}" waits until its history can be read: ${error.message}`);
  else if (code !== "NOSESSION") host.report(error, id);
  held.mustBeHeld();
  const end: Omit<TurnEnd, "handled"> =
    code === "DATADAMAGED"
      ? { next: "failed", data: errorJson(error) }
      : { next: "waiting", untilMs: atMs + limits.historyRereadMs };
  await keeper.caller.call("workflow.turn", { session, epoch, seen, ...end });
  keeper.end(held, "stored");
}
