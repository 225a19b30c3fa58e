/**
 * Configuration changes, as proposed and as stored in an entry (thesis chapter 4). Little-endian.
 *
 *     u8 form: 1 = one change, 2 = several
 *     u8 transition: 0 auto, 1 implicit, 2 explicit
 *     u16 count
 *     count × { u8 kind, u8 zero ×3, u32 zero, u64 replica }
 *
 * An empty change (count 0, transition auto) leaves a joint configuration.
 */
import { readU64, writeU64 } from "../base/bytes.ts";
import { TrubaError } from "../base/errors.ts";
import type { ReplicaId } from "./vocabulary.ts";

/** These numbers are stored on disk and must not change. */
export const changeKinds = {
  addVoter: 1,
  addLearner: 2,
  /** Written by earlier versions, and treated as `addVoter`. */
  addWitness: 3,
  remove: 4,
  /** A change that is logged but has no effect. */
  touch: 5,
} as const;
export type ChangeKind = (typeof changeKinds)[keyof typeof changeKinds];

export interface MemberChange {
  readonly kind: ChangeKind;
  readonly replica: ReplicaId;
}

/**
 * How a change takes effect:
 * - `auto`: directly if it has a single part, otherwise like `implicit`.
 * - `implicit`: through a joint configuration that the leader leaves automatically.
 * - `explicit`: through a joint configuration that is left by proposing an empty change.
 */
export type Transition = "auto" | "implicit" | "explicit";

export interface ConfigurationChange {
  readonly transition: Transition;
  readonly changes: readonly MemberChange[];
}

export const leaveJoint: ConfigurationChange = { transition: "auto", changes: [] };

const transitions: readonly Transition[] = ["auto", "implicit", "explicit"];
const headerBytes = 4;
const changeBytes = 16;
/** More than any group has members. Used to reject a corrupt count. */
const changesMaxCount = 64;

/** Encodes a change. `form` 1 marks a single change that must not need a joint configuration. */
export function encodeChange(change: ConfigurationChange, form: 1 | 2 = 2): Buffer {
  const { changes, transition } = change;
  const bytes = Buffer.alloc(headerBytes + changes.length * changeBytes);
  bytes[0] = form;
  bytes[1] = transitions.indexOf(transition);
  bytes.writeUInt16LE(changes.length, 2);
  let at = headerBytes;
  for (const { kind, replica } of changes) {
    bytes[at] = kind;
    writeU64(bytes, replica, at + 8);
    at += changeBytes;
  }
  return bytes;
}

/** Throws TrubaError DATADAMAGED if the bytes are not the output of {@link encodeChange}. */
export function decodeChange(bytes: Buffer): ConfigurationChange & { readonly form: 1 | 2 } {
  const count = bytes.length >= headerBytes ? bytes.readUInt16LE(2) : -1;
  const form = bytes[0];
  const transition = transitions[bytes[1] ?? transitions.length];
  if (
    (form !== 1 && form !== 2) ||
    transition === undefined ||
    count > changesMaxCount ||
    bytes.length !== headerBytes + count * changeBytes
  ) {
    throw new TrubaError("DATADAMAGED", `malformed configuration change (${bytes.length} bytes)`);
  }
  const changes: MemberChange[] = [];
  for (let at = headerBytes; at < bytes.length; at += changeBytes) {
    const kind = bytes[at];
    if (!isChangeKind(kind)) {
      throw new TrubaError("DATADAMAGED", `unknown configuration change kind ${kind}`);
    }
    changes.push({ kind, replica: readU64(bytes, at + 8) });
  }
  return { form, transition, changes };
}

function isChangeKind(kind: number | undefined): kind is ChangeKind {
  return kind !== undefined && kind >= changeKinds.addVoter && kind <= changeKinds.touch;
}
