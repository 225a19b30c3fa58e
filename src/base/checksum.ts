import { crc32 } from "node:zlib";
import { assert } from "./assert.ts";

/** XORed into every checksum, so that a zeroed disk region does not pass as a valid record. */
const mask = 0x5452_5542;
/** As in a CRC, the highest bit is the coefficient of x⁰. */
const polynomial = 0xedb8_8320;

/** CRC-32 (ISO-HDLC) of the bytes, masked. 32 bits, unsigned. */
export function checksum(bytes: Uint8Array): number {
  return (crc32(bytes) ^ mask) >>> 0;
}

/** Extends the checksum `previous` by `bytes`. Start with {@link checksum} of the first piece. */
export function checksumNext(previous: number, bytes: Uint8Array): number {
  return (crc32(bytes, (previous ^ mask) >>> 0) ^ mask) >>> 0;
}

/** Up to this length, computing the CRC in JavaScript is cheaper than a view and a native call. */
const shortMaxBytes = 256;
const remainders = makeRemainders();

/**
 * Like {@link checksum}, or {@link checksumNext} with `previous`, for the bytes from `start` up to
 * `end`. Faster for short ranges.
 */
export function checksumIn(view: DataView, start: number, end: number, previous = mask): number {
  if (end - start > shortMaxBytes)
    return checksumNext(
      previous,
      new Uint8Array(view.buffer, view.byteOffset + start, end - start),
    );
  const table = remainders;
  let crc = ~(previous ^ mask);
  let at = start;
  for (; at + 4 <= end; at += 4) {
    crc ^= view.getInt32(at, true);
    crc =
      (table[768 + (crc & 255)] as number) ^
      (table[512 + ((crc >>> 8) & 255)] as number) ^
      (table[256 + ((crc >>> 16) & 255)] as number) ^
      (table[crc >>> 24] as number);
  }
  for (; at < end; at++) crc = (table[(crc ^ view.getUint8(at)) & 255] as number) ^ (crc >>> 8);
  return (~crc ^ mask) >>> 0;
}

const shifts = makeShifts();

/**
 * Like {@link checksumNext}, for less than 16 MiB whose own checksum is known, without reading
 * them. A CRC is linear: appending n bytes multiplies it by x⁸ⁿ, and adds their CRC.
 */
export function checksumJoined(
  previous: number,
  next: { readonly checksum: number; readonly length: number },
): number {
  assert(next.length < 2 ** 24, "a joined checksum must cover less than 16 MiB");
  let crc = previous ^ mask;
  for (let rest = next.length, row = 0; rest > 0; rest >>>= 8, row += 256)
    crc = product(crc, shifts[row + (rest & 255)] as number);
  return (crc ^ next.checksum) >>> 0;
}

/** Multiplies modulo the polynomial. Masks replace branches, which could not be predicted. */
function product(a: number, b: number): number {
  let sum = 0;
  for (let bits = a, term = b; bits !== 0; bits <<= 1) {
    sum ^= term & (bits >> 31);
    term = (term >>> 1) ^ (polynomial & -(term & 1));
  }
  return sum;
}

/** Entry 256 × d + b is x⁸ⁿ for a length n of b × 256ᵈ. */
function makeShifts(): Int32Array {
  const one = 1 << 31;
  const table = new Int32Array(768);
  for (let row = 0, factor = one >>> 8; row < table.length; row += 256) {
    let power = one;
    for (let digit = 0; digit < 256; digit++) {
      table[row + digit] = power;
      power = product(power, factor);
    }
    factor = power;
  }
  return table;
}

/** Slicing-by-4 table: entry 256 × n + b is the remainder of byte b followed by n zero bytes. */
function makeRemainders(): Int32Array {
  return new Int32Array(1_024).map((_, index) => {
    let crc = index & 255;
    for (let bits = 8 + 8 * (index >> 8); bits > 0; bits--)
      crc = (crc >>> 1) ^ ((crc & 1) === 0 ? 0 : polynomial);
    return crc;
  });
}
