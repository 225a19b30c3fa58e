/**
 * Converts checked session requests to operations. The bodies are:
 *
 *     id               see session-id.ts
 *     new              owner, u8 flags (1 data, 2 detached), u8 bytes of the tag, tag,
 *                      u8 bytes of the kind, kind, [data]
 *     open             as new, with u8 bytes and a traceparent after the owner;
 *                      with flag 4 it starts stored, and f64 after ms precedes the data
 *     append, replace  id, f64 epoch, data
 *     touch            id, f64 epoch, [u8 1: a provisional delivery begins]
 *     delete           id, f64 epoch
 *     reclaim          id, f64 epoch, owner
 *     store            id, f64 epoch, f64 after ms
 *                      (-1 = the kind's delay, -2 = immediately and uncounted), [reason]
 *     signal           id, u8 flags (1 data), [data]
 *     signal of kind   u8 bytes of the kind, kind, then as signal
 *     remove           u8 bytes of the kind (0 = any), kind, id
 *     turn             id, f64 epoch, then see turn-operation.ts
 *     create kind      u8 1 to alter, one kind: see kind-rows.ts
 *     take             owner, u16 count, u16 kinds, for each u8 bytes, name,
 *                      [u8 flags (1 isolates, 2 confirms)]
 *     revive           id
 *     name kinds       f64 node, kinds: see kind-rows.ts
 *     close kind       u8 bytes of the kind, kind
 *
 * The owner comes first in `new`, where `once` skips it: a retry may use another connection.
 */
import { assert } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { slotOf } from "../../slots/slots.ts";
import { truncateReason } from "../../protocol/reason.ts";
import type { RequestOf, SessionHandle, VerbOf } from "../../protocol/verbs/requests.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { type Owner, writeOwner } from "../owner.ts";
import { kindsLayout } from "./kind-rows.ts";
import { type KindSettings, checkKinds, kindOfClient } from "./kinds.ts";
import { useKindDelay, notHandled } from "./repeat-time.ts";
import { heldIdLayout, parseSessionId, sessionIdLayout } from "./session-id.ts";
import { checkedTurn, turnLayout } from "./turn-operation.ts";

export type SessionVerb = VerbOf<"session">;

/** A flag of `new`: the operation includes a first record. */
export const flagData = 1;
/** A flag of `new`: the session has no owner, regardless of the owner field. */
export const flagDetached = 2;
/** A flag of `new`: the session starts in the stored state. */
export const flagStored = 4;
/** A flag of `take`: a session that must run alone is delivered provisionally. */
export const takeIsolates = 1;
/** A flag of `take`: so is a session that a loss would make dead. */
export const takeConfirms = 2;

interface Context {
  readonly owner: Owner;
  readonly tag: string;
}

type Builders<Verbs extends SessionVerb> = {
  readonly [V in Verbs]: (request: RequestOf<V>, context: Context) => Operation;
};

const builders: Builders<Exclude<SessionVerb, VerbOf<"session", "read">>> = {
  "session.new": newOperation,
  "session.append": (request) => withData(operationCodes.sessionAppend, request),
  "session.replace": (request) => withData(operationCodes.sessionReplace, request),
  "session.touch": touchOperation,
  "session.reclaim": (request, { owner }) =>
    held(operationCodes.sessionReclaim, request, (writer) => writeOwner(writer, owner)),
  "session.delete": (request) => held(operationCodes.sessionDelete, request),
  "session.store": storeOperation,
  "session.turn": turnOperation,
  "session.remove": removeOperation,
  "session.createkind": createKindOperation,
  "session.signal": signalOperation,
  "session.take": takeOperation,
  "session.revive": reviveOperation,
  "session.closekind": closeKindOperation,
};

/**
 * Builds the operation for a write, take or admin verb. `tag` is the default tag for a new session.
 * Throws TrubaError BADVALUE or BADSESSION, or NOTSUPPORTED for a read.
 */
export function sessionOperation<V extends SessionVerb>(
  verb: V,
  request: RequestOf<V>,
  context: Context,
): Operation {
  const build = (builders as Partial<Builders<SessionVerb>>)[verb];
  if (build !== undefined) return build(request, context);
  throw new TrubaError("NOTSUPPORTED", `${verb} is a read and cannot be written to the log`);
}

/**
 * Releases a session that no handler has seen. It becomes due immediately, as if it had never been
 * taken. Throws the same errors as {@link sessionOperation}.
 */
export function giveBackOperation({ session, epoch }: SessionHandle): Operation {
  return storeOperation({ session, epoch, afterMs: notHandled });
}

function touchOperation(request: RequestOf<"session.touch">): Operation {
  if (request.begin !== true) return held(operationCodes.sessionTouch, request);
  return held(operationCodes.sessionTouch, request, (writer) => writer.u8(1));
}

function storeOperation(request: RequestOf<"session.store">): Operation {
  const { afterMs = useKindDelay, reason = "" } = request;
  return held(operationCodes.sessionStore, request, (writer) => {
    writer.f64(afterMs);
    writer.bytesOf(Buffer.from(truncateReason(reason)));
  });
}

function signalOperation(request: RequestOf<"session.signal">): Operation {
  const id = parseSessionId(request.session);
  const data = request.data === undefined ? undefined : asBuffer(request.data);
  const { kind } = request;
  const encode = (writer: OperationWriter): void => {
    if (kind !== undefined) writer.shortAscii(kind);
    sessionIdLayout.write(writer, id);
    writer.u8(data === undefined ? 0 : flagData);
    if (data !== undefined) writer.bytesOf(data, 0, data.length);
  };
  const { sessionSignal, sessionSignalOfKind } = operationCodes;
  const code = kind === undefined ? sessionSignal : sessionSignalOfKind;
  return { code, slot: slotOf(id.tag), encode };
}

function removeOperation(request: RequestOf<"session.remove">): Operation {
  const id = parseSessionId(request.session);
  const encode = (writer: OperationWriter): void => {
    writer.shortAscii(request.kind ?? "");
    sessionIdLayout.write(writer, id);
  };
  return { code: operationCodes.sessionRemove, slot: slotOf(id.tag), encode };
}

/** Each partition stores all kinds, so the operation must be sent to every partition. */
function createKindOperation(request: RequestOf<"session.createkind">): Operation {
  const { kind: name, alter, ...settings } = request;
  const kind = kindOfClient(name, settings);
  const encode = (writer: OperationWriter): void => {
    writer.u8(alter === true ? 1 : 0);
    kindsLayout.write(writer, [kind]);
  };
  return { code: operationCodes.sessionCreateKind, slot: 0, encode };
}

/** Declares a node's kinds (see `kind-rows.ts`). They must have passed {@link checkKinds}. */
export function kindsOperation(kinds: readonly KindSettings[], node: number): Operation {
  assert(checkKinds(kinds).length === 0, "the session kinds were not validated");
  const encode = (writer: OperationWriter): void => {
    writer.f64(node);
    kindsLayout.write(writer, kinds);
  };
  return { code: operationCodes.sessionNameKinds, slot: 0, encode };
}

/** Like a create, this operation must be sent to every partition. */
function closeKindOperation({ kind }: RequestOf<"session.closekind">): Operation {
  const encode = (writer: OperationWriter): void => writer.shortAscii(kind);
  return { code: operationCodes.sessionCloseKind, slot: 0, encode };
}

function newOperation(request: RequestOf<"session.new">, context: Context): Operation {
  const { kind, data, detached, afterMs, traceparent } = request;
  const tag = Buffer.from(request.tag ?? context.tag);
  const isPlain = afterMs === undefined && traceparent === undefined;
  const encode = (writer: OperationWriter): void => {
    writeOwner(writer, context.owner);
    if (!isPlain) writer.shortAscii(traceparent ?? "");
    writer.u8(
      (data === undefined ? 0 : flagData) |
        (detached === true ? flagDetached : 0) |
        (afterMs === undefined ? 0 : flagStored),
    );
    writer.short(tag);
    writer.shortAscii(kind);
    if (afterMs !== undefined) writer.f64(afterMs);
    if (data !== undefined) writer.bytesOf(asBuffer(data));
  };
  const code = isPlain ? operationCodes.sessionNew : operationCodes.sessionOpen;
  return { code, slot: slotOf(tag), encode };
}

/** An operation by the session's owner: the id, the epoch, and the bytes that `body` writes. */
function held(code: number, handle: SessionHandle, body?: Operation["encode"]): Operation {
  const id = parseSessionId(handle.session);
  const encode = (writer: OperationWriter): void => {
    heldIdLayout.write(writer, { tag: id.tag, number: id.number, epoch: handle.epoch });
    body?.(writer);
  };
  return { code, slot: slotOf(id.tag), encode };
}

function withData(code: number, request: RequestOf<"session.append">): Operation {
  return held(code, request, (writer) => writer.bytesOf(asBuffer(request.data)));
}

function turnOperation(request: RequestOf<"session.turn">): Operation {
  const turn = checkedTurn(request);
  const operation = held(operationCodes.sessionTurn, request, (writer) =>
    turnLayout.write(writer, turn),
  );
  return {
    ...operation,
    growth: turn.records.length === 0 ? 0 : undefined,
  };
}

/** Its slot is unused: a take applies to whichever partition it is sent to. */
export function takeOperation(
  request: RequestOf<"session.take">,
  taker: { readonly owner: Owner; readonly isolates?: boolean; readonly confirms?: boolean },
): Operation {
  const flags = (taker.isolates ? takeIsolates : 0) | (taker.confirms ? takeConfirms : 0);
  const kinds = new Set(request.kinds);
  const encode = (writer: OperationWriter): void => {
    writeOwner(writer, taker.owner);
    writer.u16(request.count ?? 1);
    writer.u16(kinds.size);
    for (const kind of kinds) writer.shortAscii(kind);
    if (flags !== 0) writer.u8(flags);
  };
  return { code: operationCodes.sessionTake, slot: 0, encode };
}

function reviveOperation({ session }: RequestOf<"session.revive">): Operation {
  const id = parseSessionId(session);
  const encode = (writer: OperationWriter): void => sessionIdLayout.write(writer, id);
  return { code: operationCodes.sessionRevive, slot: slotOf(id.tag), encode };
}
