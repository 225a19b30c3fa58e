/**
 * Converts checked session requests to operations. The bodies are:
 *
 *     id               u8 bytes of the tag, tag, f64 number
 *     new              owner, u8 flags (1 data, 2 detached), u8 bytes of the tag, tag,
 *                      u8 bytes of the kind, kind, [data]
 *     open             as new, with u8 bytes and a traceparent after the owner;
 *                      with flag 4 it starts stored, and f64 after ms precedes the data
 *     append, replace  id, f64 epoch, data
 *     touch, delete    id, f64 epoch
 *     reclaim          id, f64 epoch, owner
 *     store            id, f64 epoch, f64 after ms
 *                      (-1 = the kind's delay, -2 = immediately and uncounted), [reason]
 *     signal           id, u8 flags (1 data), [data]
 *     signal of kind   u8 bytes of the kind, kind, then as signal
 *     remove           u8 bytes of the kind (0 = any), kind, id
 *     turn             id, f64 epoch, then see turn-operation.ts
 *     create kind      u8 1 to alter, one kind: see kind-rows.ts
 *     take             owner, u16 count, u16 kinds, for each u8 bytes, name
 *     revive           id
 *     name kinds       f64 node, kinds: see kind-rows.ts
 *     close kind       u8 bytes of the kind, kind
 *
 * The owner comes first in `new`, where `once` skips it: a retry may use another connection.
 */
import { assert } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import { slotOf } from "../../placement/slots.ts";
import { truncateReason } from "../../protocol/reason.ts";
import type { AnyRequest, RequestOf, SessionHandle, Verb } from "../../protocol/requests.ts";
import { type Operation, type OperationWriter, operationCodes } from "../operation.ts";
import { type Owner, writeOwner } from "../owner.ts";
import { encodeKinds } from "./kind-rows.ts";
import { type KindSettings, checkKinds, kindOfClient } from "./kinds.ts";
import { useKindDelay, notHandled } from "./repeat-time.ts";
import { type SessionId, parseSessionId } from "./session-id.ts";
import type { Turn } from "./session-lifecycle.ts";
import { checkedTurn, writeTurn } from "./turn-operation.ts";

export type SessionVerb = Extract<Verb, `session.${string}`>;

/** A flag of {@link NewSession}: the operation includes a first record. */
export const flagData = 1;
/** A flag of {@link NewSession}: the session has no owner, regardless of the owner field. */
export const flagDetached = 2;
/** A flag of {@link NewSession}: the session starts in the stored state. */
export const flagStored = 4;

/**
 * Builds the operation for a write, take or admin verb. `tag` is the default tag for a new session.
 * Throws TrubaError BADVALUE or BADSESSION, or NOTSUPPORTED for a read.
 */
export function sessionOperation<V extends SessionVerb>(
  verb: V,
  request: RequestOf<V>,
  context: { readonly owner: Owner; readonly tag: string },
): Operation {
  const asked = { verb, request } as Extract<AnyRequest, { verb: SessionVerb }>;
  switch (asked.verb) {
    case "session.new":
      return new NewSession(asked.request, context);
    case "session.append":
      return new DataOperation(operationCodes.sessionAppend, asked.request);
    case "session.replace":
      return new DataOperation(operationCodes.sessionReplace, asked.request);
    case "session.touch":
      return new HeldOperation(operationCodes.sessionTouch, asked.request);
    case "session.reclaim":
      return new ReclaimOperation(asked.request, context.owner);
    case "session.delete":
      return new HeldOperation(operationCodes.sessionDelete, asked.request);
    case "session.store":
      return storeOperation(asked.request);
    case "session.turn":
      return new TurnOperation(asked.request);
    case "session.remove":
      return removeOperation(asked.request);
    case "session.createkind":
      return createKindOperation(asked.request);
    case "session.signal":
      return signalOperation(asked.request);
    case "session.take":
      return new TakeOperation(asked.request, context.owner);
    case "session.revive":
      return reviveOperation(asked.request);
    case "session.closekind":
      return closeKindOperation(asked.request);
    case "session.get":
    case "session.list":
    case "session.kinds":
      throw new TrubaError("NOTSUPPORTED", `${verb} is a read and cannot be written to the log`);
    default:
      return asked satisfies never;
  }
}

/**
 * Releases a session that no handler has seen. It becomes due immediately, as if it had never been
 * taken. Throws the same errors as {@link sessionOperation}.
 */
export function giveBackOperation(handle: SessionHandle): Operation {
  return new StoreOperation(handle, notHandled);
}

function storeOperation(request: RequestOf<"session.store">): Operation {
  const { afterMs = useKindDelay, reason = "" } = request;
  return new StoreOperation(request, afterMs, truncateReason(reason));
}

function signalOperation(request: RequestOf<"session.signal">): Operation {
  const id = parseSessionId(request.session);
  const data = request.data === undefined ? undefined : asBuffer(request.data);
  const { kind } = request;
  const encode = (writer: OperationWriter): void => {
    if (kind !== undefined) writer.shortAscii(kind);
    encodeId(writer, id);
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
    encodeId(writer, id);
  };
  return { code: operationCodes.sessionRemove, slot: slotOf(id.tag), encode };
}

/** Each partition stores all kinds, so the operation must be sent to every partition. */
function createKindOperation(request: RequestOf<"session.createkind">): Operation {
  const { kind: name, alter, ...settings } = request;
  const kind = kindOfClient(name, settings);
  const encode = (writer: OperationWriter): void => {
    writer.u8(alter === true ? 1 : 0);
    encodeKinds(writer, [kind]);
  };
  return { code: operationCodes.sessionCreateKind, slot: 0, encode };
}

/** Declares a node's kinds (see `kind-rows.ts`). They must have passed {@link checkKinds}. */
export function kindsOperation(kinds: readonly KindSettings[], node: number): Operation {
  assert(checkKinds(kinds).length === 0, "the session kinds were not validated");
  const encode = (writer: OperationWriter): void => {
    writer.f64(node);
    encodeKinds(writer, kinds);
  };
  return { code: operationCodes.sessionNameKinds, slot: 0, encode };
}

/** Like a create, this operation must be sent to every partition. */
function closeKindOperation({ kind }: RequestOf<"session.closekind">): Operation {
  const encode = (writer: OperationWriter): void => writer.shortAscii(kind);
  return { code: operationCodes.sessionCloseKind, slot: 0, encode };
}

class NewSession implements Operation {
  readonly code: number;
  readonly slot: number;
  readonly #owner: Owner;
  readonly #tag: Buffer;
  readonly #kind: string;
  readonly #data: Buffer | undefined;
  readonly #detached: boolean;
  readonly #afterMs: number | undefined;
  readonly #traceparent: string;

  constructor(request: RequestOf<"session.new">, context: { owner: Owner; tag: string }) {
    const { kind, data, tag, detached, afterMs, traceparent } = request;
    const isPlain = afterMs === undefined && traceparent === undefined;
    this.code = isPlain ? operationCodes.sessionNew : operationCodes.sessionOpen;
    this.#afterMs = afterMs;
    this.#traceparent = traceparent ?? "";
    this.#kind = kind;
    this.#data = data === undefined ? undefined : asBuffer(data);
    this.#tag = Buffer.from(tag ?? context.tag);
    this.#detached = detached === true;
    this.#owner = context.owner;
    this.slot = slotOf(this.#tag);
  }

  encode(writer: OperationWriter): void {
    writeOwner(writer, this.#owner);
    if (this.code === operationCodes.sessionOpen) writer.short(Buffer.from(this.#traceparent));
    writer.u8(
      (this.#data === undefined ? 0 : flagData) |
        (this.#detached ? flagDetached : 0) |
        (this.#afterMs === undefined ? 0 : flagStored),
    );
    writer.short(this.#tag);
    writer.shortAscii(this.#kind);
    if (this.#afterMs !== undefined) writer.f64(this.#afterMs);
    if (this.#data !== undefined) writer.bytesOf(this.#data, 0, this.#data.length);
  }
}

/** An operation by the session's owner. */
class HeldOperation implements Operation {
  readonly code: number;
  readonly slot: number;
  readonly #id: SessionId;
  readonly #epoch: number;

  constructor(code: number, { session, epoch }: { session: string; epoch: number }) {
    this.code = code;
    this.#id = parseSessionId(session);
    this.#epoch = epoch;
    this.slot = slotOf(this.#id.tag);
  }

  encode(writer: OperationWriter): void {
    encodeId(writer, this.#id);
    writer.f64(this.#epoch);
  }
}

class DataOperation extends HeldOperation {
  readonly #data: Buffer;

  constructor(code: number, request: RequestOf<"session.append">) {
    super(code, request);
    this.#data = asBuffer(request.data);
  }

  override encode(writer: OperationWriter): void {
    super.encode(writer);
    writer.bytesOf(this.#data, 0, this.#data.length);
  }
}

class ReclaimOperation extends HeldOperation {
  readonly #owner: Owner;

  constructor(handle: SessionHandle, owner: Owner) {
    super(operationCodes.sessionReclaim, handle);
    this.#owner = owner;
  }

  override encode(writer: OperationWriter): void {
    super.encode(writer);
    writeOwner(writer, this.#owner);
  }
}

class StoreOperation extends HeldOperation {
  readonly #afterMs: number;
  readonly #reason: Buffer;

  /** `afterMs`: a checked duration, or a special value from repeat-time.ts. */
  constructor(handle: { session: string; epoch: number }, afterMs: number, reason = "") {
    super(operationCodes.sessionStore, handle);
    this.#afterMs = afterMs;
    this.#reason = Buffer.from(reason);
  }

  override encode(writer: OperationWriter): void {
    super.encode(writer);
    writer.f64(this.#afterMs);
    writer.bytesOf(this.#reason, 0, this.#reason.length);
  }
}

class TurnOperation extends HeldOperation {
  readonly growth: 0 | undefined;
  readonly #turn: Turn;

  constructor(request: RequestOf<"session.turn">) {
    super(operationCodes.sessionTurn, request);
    this.#turn = checkedTurn(request);
    this.growth = this.#turn.records.length === 0 ? 0 : undefined;
  }

  override encode(writer: OperationWriter): void {
    super.encode(writer);
    writeTurn(writer, this.#turn);
  }
}

class TakeOperation implements Operation {
  readonly code = operationCodes.sessionTake;
  /** Unused for routing: a take applies to whichever partition it is sent to. */
  readonly slot = 0;
  readonly #owner: Owner;
  readonly #count: number;
  readonly #kinds: readonly string[];

  constructor({ kinds, count }: RequestOf<"session.take">, owner: Owner) {
    this.#owner = owner;
    this.#count = count ?? 1;
    this.#kinds = [...new Set(kinds)];
  }

  encode(writer: OperationWriter): void {
    writeOwner(writer, this.#owner);
    writer.u16(this.#count);
    writer.u16(this.#kinds.length);
    for (const kind of this.#kinds) writer.shortAscii(kind);
  }
}

function reviveOperation({ session }: RequestOf<"session.revive">): Operation {
  const id = parseSessionId(session);
  const encode = (writer: OperationWriter): void => encodeId(writer, id);
  return { code: operationCodes.sessionRevive, slot: slotOf(id.tag), encode };
}

function encodeId(writer: OperationWriter, { number, tag }: SessionId): void {
  writer.short(tag);
  writer.f64(number);
}
