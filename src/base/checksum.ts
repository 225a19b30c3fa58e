import { crc32 } from "node:zlib";

/** XORed into every checksum, so that a zeroed disk region does not pass as a valid record. */
const mask = 0x5452_5542;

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

/** Like {@link checksum}, for the bytes from `start` up to `end`. Faster for short ranges. */
export function checksumIn(view: DataView, start: number, end: number): number {
  if (end - start > shortMaxBytes)
    return checksum(new Uint8Array(view.buffer, view.byteOffset + start, end - start));
  const table = remainders;
  let crc = -1;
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

/** Slicing-by-4 table: entry 256 × n + b is the remainder of byte b followed by n zero bytes. */
function makeRemainders(): Int32Array {
  return new Int32Array(1_024).map((_, index) => {
    let crc = index & 255;
    for (let bits = 8 + 8 * (index >> 8); bits > 0; bits--)
      crc = (crc >>> 1) ^ ((crc & 1) === 0 ? 0 : 0xedb8_8320);
    return crc;
  });
}
