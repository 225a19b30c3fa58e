/**
 * The token of a checkpoint whose log is in a database: the mark of its last entry.
 *
 *     0   u8   format (128; lower numbers are those of log-token.ts)
 *     1   u64  mark, little-endian
 */
import { readU64, writeU64 } from "../../base/bytes.ts";
import { TrubaError } from "../../base/errors.ts";

const format = 128;
const tokenBytes = 9;

export function isDatabaseToken(token: Uint8Array): boolean {
  return token[0] === format && token.length === tokenBytes;
}

export function tokenOfMark(mark: number): Buffer {
  const token = Buffer.alloc(tokenBytes, format);
  writeU64(token, mark, 1);
  return token;
}

/** Throws TrubaError DATADAMAGED for a token of another engine. */
export function markOfToken(token: Uint8Array): number {
  if (isDatabaseToken(token)) return readU64(Buffer.from(token), 1);
  throw new TrubaError("DATADAMAGED", "the checkpoint does not belong to a log in a database");
}
