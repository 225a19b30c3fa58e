/** Encodes and decodes payloads. Decoding is pure, so all nodes agree on malformed payloads. */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Json, JsonObject } from "../../base/json.ts";
import { parseJson } from "../../patch/json-text.ts";
import { type Patch, decodePatch } from "../../patch/patch.ts";
import {
  type OrderMetadata,
  decodeMetadata,
  isRecord,
  metadataJson,
  metadataName,
} from "./order-metadata.ts";

/** The empty patch of a skipped Id. The space distinguishes it from one that a peer has written. */
export const fillerPayload = "[ ]";

export interface DecodedPayload {
  /** Empty for a record or a malformed payload. */
  readonly patch: Patch;
  /** `undefined` if the payload is from a plain peer or its metadata is unreadable. */
  readonly metadata: OrderMetadata | undefined;
  /** Why the payload is not a valid patch. This text is stored in the rejection's verdict. */
  readonly malformed: string | undefined;
}

const emptyPatch: Patch = [];

/** Never throws on bad input. */
export function decodePayload(payload: string): DecodedPayload {
  let metadata: OrderMetadata | undefined;
  try {
    if (
      payload.length * 3 > limits.documentPatchMaxBytes &&
      Buffer.byteLength(payload) > limits.documentPatchMaxBytes
    )
      return malformed(undefined, `it is over ${limits.documentPatchMaxBytes} bytes`);
    const json = parseJson(payload, "payload");
    const member = memberOf(json, 0);
    if (member !== undefined) {
      metadata = decodeMetadata(member);
      if (metadata === undefined) return malformed(undefined, `its member "~" cannot be read`);
      // A record's operations are only for plain peers.
      if (isRecord(metadata)) return { patch: emptyPatch, metadata, malformed: undefined };
    }
    const patch = decodePatch(json);
    // JSON.parse turns 1e400 into Infinity, which JSON cannot represent.
    if (!patch.every(({ value }) => value === undefined || isFinite(value)))
      return malformed(metadata, "a number is too large for a double");
    return { patch, metadata, malformed: undefined };
  } catch (error) {
    if (!(error instanceof TrubaError)) throw error;
    return malformed(metadata, error.message);
  }
}

/** The payload of a transaction: the operations as given, with the metadata in the first. */
export function payloadText(operations: readonly Json[], metadata: OrderMetadata): string {
  const [first, ...rest] = operations as readonly JsonObject[];
  return JSON.stringify([{ ...first, [metadataName]: metadataJson(metadata) }, ...rest]);
}

/** The payload of a record. To plain peers it looks like a patch that changes nothing. */
export function recordText(metadata: OrderMetadata): string {
  return payloadText(
    [
      { op: "add", path: "/_truba", value: 0 },
      { op: "remove", path: "/_truba" },
    ],
    metadata,
  );
}

/** The author's operations without metadata; none for a record or a malformed payload. */
export function visibleOperations(payload: string): readonly Json[] {
  const { malformed: reason, metadata } = decodePayload(payload);
  if (reason !== undefined || (metadata !== undefined && isRecord(metadata))) return [];
  const operations = parseJson(payload, "payload");
  if (!Array.isArray(operations)) return [];
  return (operations as readonly JsonObject[]).map((operation) =>
    Object.hasOwn(operation, metadataName)
      ? Object.fromEntries(Object.entries(operation).filter(([name]) => name !== metadataName))
      : operation,
  );
}

/** Throws BADPATCH if an operation contains the reserved metadata member. */
export function refuseMetadata(operations: readonly Json[]): void {
  for (let at = 0; at < operations.length; at++) {
    if (memberOf(operations, at) === undefined) continue;
    throw new TrubaError(
      "BADPATCH",
      `operation ${at} has a member "${metadataName}", which is reserved for Truba's ordering metadata`,
    );
  }
}

function malformed(metadata: OrderMetadata | undefined, reason: string): DecodedPayload {
  return { patch: emptyPatch, metadata, malformed: reason };
}

function isFinite(value: Json): boolean {
  if (typeof value === "number") return Number.isFinite(value);
  if (typeof value !== "object" || value === null) return true;
  return Object.values(value as Readonly<Record<string, Json>>).every(isFinite);
}

function memberOf(json: Json, at: number): Json | undefined {
  if (!Array.isArray(json)) return undefined;
  const operation = (json as readonly Json[])[at];
  if (typeof operation !== "object" || operation === null || Array.isArray(operation))
    return undefined;
  return Object.hasOwn(operation, metadataName)
    ? (operation as JsonObject)[metadataName]
    : undefined;
}
