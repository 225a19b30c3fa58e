/**
 * The Raft engine's token: the replica's id and the members as of one position. Checkpoints and the
 * WAL's reset records carry it. All little-endian.
 *
 *     0   u8   format (1)
 *     1   u8   1 = the leader leaves the joint configuration automatically
 *     2   u16  zero
 *     4   u16  voters   6 u16 outgoing   8 u16 learners   10 u16 learners next
 *     12  u16  further numbers   14 u16 term runs among them
 *     16  u64  replica: the replica that created the token
 *     24  u64  term of the entry at the position
 *     32  u64  index of the entry as of which the configuration holds
 *     40  u64  … the members, in the order of the counts
 *         u64  … the further numbers: witnesses of earlier versions, then { first entry, term } …
 *
 * A token needs no checksum: the records and manifests that contain it have their own.
 */
import { readU64, writeU64 } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";
import type { TermRun } from "../../raft/term-runs.ts";
import type { Configuration, Index, ReplicaId, Term } from "../../raft/vocabulary.ts";

export interface LogToken {
  readonly replica: ReplicaId;
  readonly term: Term;
  readonly configuration: Configuration;
  readonly configurationIndex: Index;
  /** The terms of the newest entries up to the position, oldest first. Absent if unknown. */
  readonly terms?: readonly TermRun[];
}

const format = 1;
const countsStart = 4;
const furtherCountStart = 12;
const runsCountStart = 14;
const headerBytes = 40;
const lists = ["voters", "outgoing", "learners", "learnersNext"] as const;

export function encodeToken(token: LogToken): Buffer {
  const { configuration, terms = [] } = token;
  const further = terms.flatMap(({ first, term }) => [first, term]);
  const numbers = [...lists.flatMap((list) => configuration[list]), ...further];
  const bytes = Buffer.alloc(headerBytes + numbers.length * 8);
  bytes[0] = format;
  bytes[1] = configuration.autoLeave ? 1 : 0;
  for (const [i, list] of lists.entries())
    bytes.writeUInt16LE(configuration[list].length, countsStart + 2 * i);
  bytes.writeUInt16LE(further.length, furtherCountStart);
  bytes.writeUInt16LE(terms.length, runsCountStart);
  writeU64(bytes, token.replica, 16);
  writeU64(bytes, token.term, 24);
  writeU64(bytes, token.configurationIndex, 32);
  for (const [i, number] of numbers.entries()) writeU64(bytes, number, headerBytes + i * 8);
  return bytes;
}

/** Throws TrubaError DATADAMAGED for a malformed token, or DATAVERSION for an unknown format. */
export function decodeToken(token: Uint8Array): LogToken {
  const bytes = Buffer.from(token);
  if (bytes.length > 0 && bytes[0] !== format) {
    throw new TrubaError(
      "DATAVERSION",
      `a log token has format ${bytes[0]}; this version supports format ${format}`,
    );
  }
  if (bytes.length < headerBytes) throw damaged(bytes);
  let at = headerBytes;
  const readList = (list: number): ReplicaId[] => {
    const members: ReplicaId[] = [];
    for (let left = bytes.readUInt16LE(countsStart + 2 * list); left > 0; left--) {
      if (at + 8 > bytes.length) throw damaged(bytes);
      members.push(readU64(bytes, at));
      at += 8;
    }
    return members;
  };
  const configuration: Configuration = {
    voters: readList(0),
    outgoing: readList(1),
    learners: readList(2),
    learnersNext: readList(3),
    autoLeave: bytes[1] === 1,
  };
  // Witnesses written by earlier versions can be ignored: they are also listed as voters.
  const further = readList(4);
  const runs = bytes.readUInt16LE(runsCountStart);
  if (at !== bytes.length || 2 * runs > further.length) throw damaged(bytes);
  const terms: TermRun[] = [];
  for (let start = at - 16 * runs; start < at; start += 16)
    terms.push({ first: readU64(bytes, start), term: readU64(bytes, start + 8) });
  const replica = readU64(bytes, 16);
  return {
    replica,
    term: readU64(bytes, 24),
    configuration,
    configurationIndex: readU64(bytes, 32),
    ...(runs > 0 && { terms }),
  };
}

function damaged(bytes: Buffer): TrubaError {
  return new TrubaError("DATADAMAGED", `malformed log token (${bytes.length} bytes)`);
}
