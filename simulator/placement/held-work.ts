/** Finds out by a read whether work is held. A write with its lease or epoch would resume it. */
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import type { DeliveredTask, SessionHandle } from "../../src/protocol/verbs/requests.ts";
import type { Connection } from "./connection.ts";

export type HeldWork =
  | SessionHandle
  | { readonly queue: string; readonly task: number; readonly leasedAtMs: number };

export function heldTask(queue: string, { task, leaseEndsAtMs, leaseMs }: DeliveredTask): HeldWork {
  return { queue, task, leasedAtMs: leaseEndsAtMs - must(leaseMs) };
}

/** Whether the delivery goes on, also under a reservation; `undefined` if the read has failed. */
export async function isHeld(connection: Connection, work: HeldWork): Promise<boolean | undefined> {
  if ("session" in work) {
    const { session, epoch } = work;
    const found = await connection.call("session.get", { session }, { expected: ["NOSESSION"] });
    if (found instanceof TrubaError) return found.code === "NOSESSION" ? false : undefined;
    return found.state === "active" && found.epoch === epoch;
  }
  const request = { queue: work.queue, state: "leased", holders: true, count: 1_000 } as const;
  const page = await connection.call("queue.peek", request);
  if (page instanceof TrubaError) return undefined;
  return page.tasks.some((one) => one.task === work.task && one.leasedAtMs === work.leasedAtMs);
}
