/** Keeps a damaged value from affecting the other items of its pop, take or list. */
import { truncateReason } from "../protocol/reason.ts";
import type { DamageOf } from "../values/answer-reads.ts";
import { type Operation, operationCodes } from "./operation.ts";
import type { SessionsOutcome, TasksOutcome } from "./outcome.ts";
import { parseSessionId } from "./sessions/session-id.ts";

export type Delivery = TasksOutcome | SessionsOutcome;

interface ListedItem {
  readonly payload?: Uint8Array;
  readonly result?: Uint8Array;
  readonly records?: readonly Uint8Array[];
  readonly signals?: readonly { readonly record: Uint8Array }[];
}

/**
 * Omits the damaged items, and proposes an operation that makes each of them dead. Its body:
 * f64 number of the task or session, f64 lease or epoch, reason.
 */
export function withoutDamaged(
  delivery: Delivery,
  damageOf: DamageOf,
  propose: (operation: Pick<Operation, "code" | "encode">) => void,
): Delivery {
  const isSound = (item: ListedItem, code: number, held: readonly number[]): boolean => {
    const reason = damageOf(valuesOf(item));
    if (reason === undefined) return true;
    const encode: Operation["encode"] = (writer) => {
      for (const number of held) writer.f64(number);
      writer.bytesOf(Buffer.from(truncateReason(reason)));
    };
    propose({ code, encode });
    return false;
  };
  const { queueDamaged, sessionDamaged } = operationCodes;
  if (delivery.kind === "tasks") {
    const tasks = delivery.tasks.filter((it) => isSound(it, queueDamaged, [it.task, it.lease]));
    return { kind: "tasks", tasks };
  }
  const sessions = delivery.sessions.filter((it) =>
    isSound(it, sessionDamaged, [parseSessionId(it.session).number, it.epoch]),
  );
  return { kind: "sessions", sessions };
}

/** Replaces the values of each damaged item with the field `damaged`, in place. */
export function markDamaged(items: readonly ListedItem[], damageOf: DamageOf): void {
  for (const item of items) {
    const damaged = damageOf(valuesOf(item));
    if (damaged === undefined) continue;
    for (const name of ["payload", "result", "signals"]) Reflect.deleteProperty(item, name);
    // The library of 0.5.0 reads absent records as an empty list. With null, reading them throws.
    Object.assign(item, { damaged }, item.records && { records: null });
  }
}

function valuesOf({ payload, result, records = [], signals = [] }: ListedItem) {
  return [payload, result, ...records, ...signals.map(({ record }) => record)];
}
