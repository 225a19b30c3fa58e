/**
 * The types of requests and responses, derived from the verb table (`verbs.ts`).
 *
 * Durations are in milliseconds, and fields named `…AtMs` are milliseconds since 1970. Ids, leases,
 * epochs and versions are operation numbers in their partition: positive integers below 2^53.
 */
import { TrubaError } from "../../base/errors.ts";
import type { TypesOf } from "./verb-facts.ts";
import { verbs } from "./verbs.ts";

export type { Int64 } from "./field.ts";

export type Verb = keyof typeof verbs;

// An interface is resolved once, so that generic code sees plain object types.
interface Requests extends TypesOf<typeof verbs> {}

export type RequestOf<V extends Verb> = Requests[V]["request"];
export type ResponseOf<V extends Verb> = Requests[V]["response"];

/** The verbs with this prefix and kind, for example `VerbOf<"queue", "read">`. */
export type VerbOf<Prefix extends string, Kind = string> = {
  [V in Verb]: [V, (typeof verbs)[V]["kind"]] extends [`${Prefix}.${string}`, Kind] ? V : never;
}[Verb];

/** The verbs whose response the node may delay. */
export type WaitingVerb = {
  [V in Verb]: (typeof verbs)[V]["traits"]["waits"] extends true ? V : never;
}[Verb];

/** A verb paired with its request, such as one operation of an atomic group. */
export type AnyRequest = {
  readonly [V in Verb]: { readonly verb: V; readonly request: RequestOf<V> };
}[Verb];

export type DocumentVerb = VerbOf<"doc">;
export type DocumentRequest = Extract<AnyRequest, { verb: DocumentVerb }>;

/** The result of a record write: its status, and the record's version (0 = no record). */
export type RecordStatusResponse = ResponseOf<"record.set">;

/** The settings that say which priorities a queue accepts, and in which order. */
export const priorityNames = ["implementation", "order", "priorityMin", "priorityMax"] as const;
export type PriorityName = (typeof priorityNames)[number];
/** The other settings of a queue. `undefined` keeps a setting, and `null` removes it. */
export type QueuePolicies = Omit<RequestOf<"queue.alter">, "queue" | PriorityName>;
/** Identifies one delivery of a task by its task number and lease number. */
export type Lease = RequestOf<"queue.check">["leases"][number];
export type DeliveredTask = ResponseOf<"queue.pop">["tasks"][number];
export type PeekedTask = ResponseOf<"queue.peek">["tasks"][number];
export type QueueEvent = ResponseOf<"queue.events">["events"][number];

/** The session id and epoch, which the owner passes with every write. */
export type SessionHandle = ResponseOf<"session.new">;
export type DeliveredSession = ResponseOf<"session.take">["sessions"][number];
/** A signal with a record, sent to an active session. */
export type WaitingSignal = NonNullable<ResponseOf<"session.get">["signals"]>[number];

/** Whether a task in this state is unfinished and not dead. */
export function isPending(state: ResponseOf<"queue.task">["state"]): boolean {
  return state === "waiting" || state === "delayed" || state === "leased";
}

/** Whether a peek examines only a part of the queue, and returns the cursor `next`. */
export function isSearch(request: RequestOf<"queue.peek">): boolean {
  const { match, newest, state } = request;
  if (request.offset !== undefined || request.hasPriority !== undefined) return true;
  return match !== undefined || newest === true || state === "done" || state === "any";
}

/** Returns the number or the key that names a task. Throws TrubaError BADVALUE. */
export function targetOf({ task, key }: { task?: number; key?: string }): number | string {
  if (task !== undefined && key !== undefined)
    throw new TrubaError("BADVALUE", "specify either a task number or a key, not both");
  const target = task ?? key;
  if (target !== undefined) return target;
  throw new TrubaError("BADVALUE", "task is missing; specify a task number or a key");
}

/** Throws TrubaError BADVALUE if a push of several tasks has an option for a single one. */
export function checkBulkPush(push: {
  key?: string | undefined;
  ifExists?: string | undefined;
  dedupRule?: object | undefined;
}): void {
  if (push.dedupRule !== undefined)
    throw new TrubaError(
      "BADVALUE",
      "a dedupRule follows one task, so pushMany has none; use pushEach",
    );
  if ((push.key ?? push.ifExists) === undefined) return;
  const text =
    "a key names one task, so pushMany has neither key nor ifExists; use pushEach, or push in an atomic group";
  throw new TrubaError("BADVALUE", text);
}

export function isDocumentVerb(verb: Verb): verb is DocumentVerb {
  return verbs[verb].group === "documents";
}

/** Whether the request makes its connection the holder of tasks or sessions. */
export function holdsWork(verb: Verb, request: object): boolean {
  const row = verbs[verb];
  if (row.kind !== "take" && !("detached" in row.request)) return false;
  return !("detached" in request && request.detached === true);
}

/** The request that returns tasks which reached no consumer, without counting their delivery. */
export function giveBackRequest(queue: string, tasks: readonly Lease[]): RequestOf<"queue.nack"> {
  return {
    queue,
    leases: tasks.map(({ task, lease }) => ({ task, lease })),
    unstarted: true,
  };
}

/** Whether a worker with an `onDead` hook has something to do, so that its wait ends. */
export function needsWorker({ tasks, onDead }: ResponseOf<"queue.deaths">): boolean {
  return tasks.length > 0 || !onDead;
}
