/**
 * The types of requests and responses, derived from the table of verbs (`verbs.ts`).
 *
 * Times are milliseconds; `…AtMs` is a moment in milliseconds since 1970. Ids, leases, epochs and
 * versions are numbers of operations of their partition: whole, positive, below 2^53.
 */
import { limits } from "../base/limits.ts";
import type { TypesOf } from "./verb-facts.ts";
import type { verbs } from "./verbs.ts";

export type { Int64 } from "./field.ts";

export type Verb = keyof typeof verbs;

// An interface is resolved once, so that generic code sees plain object types.
interface Requests extends TypesOf<typeof verbs> {}

export type RequestOf<V extends Verb> = Requests[V]["request"];
export type ResponseOf<V extends Verb> = Requests[V]["response"];

/** The verbs of a group that have one of these kinds: `VerbOf<"queue", "read">`. */
export type VerbOf<Prefix extends string, Kind = string> = {
  [V in Verb]: [V, (typeof verbs)[V]["kind"]] extends [`${Prefix}.${string}`, Kind] ? V : never;
}[Verb];

/** A verb with its request: one operation of a group. */
export type AnyRequest = {
  readonly [V in Verb]: { readonly verb: V; readonly request: RequestOf<V> };
}[Verb];

/** Done or not, and the version that stands now (0 = no record). */
export type RecordStatusResponse = ResponseOf<"record.set">;

/** Settings and counts of a queue. */
export type QueueStats = ResponseOf<"queue.stats">;
export type QueueImplementation = QueueStats["implementation"];
export type QueueOrder = QueueStats["order"];
export type QueueSettings = Omit<RequestOf<"queue.create">, "queue" | "ifAbsent">;
/** The settings that may be altered. `undefined` leaves one as it is, `null` takes it away. */
export type QueuePolicies = Omit<RequestOf<"queue.alter">, "queue">;
/** One delivery of a task. */
export type Lease = RequestOf<"queue.check">["leases"][number];
export type DeliveredTask = ResponseOf<"queue.pop">["tasks"][number];
export type PeekedTask = ResponseOf<"queue.peek">["tasks"][number];
/** Handed out next; not before its time; in somebody's hands; dead after its last delivery. */
export type TaskState = PeekedTask["state"];
/** A delivery that ended without an acknowledgement. */
export type TaskFailure = NonNullable<PeekedTask["failures"]>[number];
export type QueueEvent = ResponseOf<"queue.events">["events"][number];

/** A session as its owner has it: writes name the id and the epoch. */
export type SessionHandle = ResponseOf<"session.new">;
export type DeliveredSession = ResponseOf<"session.take">["sessions"][number];
/** A session without its records. */
export type SessionInfo = Omit<ResponseOf<"session.get">, "records" | "signals">;
/** A signal with a record, sent to an active session. */
export type WaitingSignal = NonNullable<ResponseOf<"session.get">["signals"]>[number];
/** In somebody's hands; stored until it is due; dead after its last repeat. */
export type SessionState = SessionInfo["state"];
/** When a stored session comes back, or that it is dead. */
export type StoredResponse = ResponseOf<"session.store">;
/** A kind of sessions, with its settings. */
export type KindInfo = ResponseOf<"session.kinds">["kinds"][number];

/** The policies of a queue created without options. */
export const policyDefaults: Required<QueuePolicies> = {
  maxSize: null,
  maxPayloadBytes: null,
  leaseMs: limits.leaseDefaultMs,
  maxDeliveries: limits.deliveriesDefaultCount,
  deadLetter: null,
  dedupMs: limits.dedupDefaultMs,
  concurrency: null,
  rate: null,
  ratePeriodMs: 1_000,
  keepMs: null,
};

/** Whether a task is still to be done. */
export function isPending(state: ResponseOf<"queue.task">["state"]): boolean {
  return state === "waiting" || state === "delayed" || state === "leased";
}
