import { crc32 } from "node:zlib";

/** Keeps the zeros of an empty disk from passing as the checksum of no bytes, or of zeros. */
const mask = 0x5452_5542;

/** CRC-32 (ISO-HDLC) of the bytes, masked. 32 bits, unsigned. */
export function checksum(bytes: Uint8Array): number {
  return (crc32(bytes) ^ mask) >>> 0;
}

/** Extends the checksum `previous` by `bytes`. Start with {@link checksum} of the first piece. */
export function checksumNext(previous: number, bytes: Uint8Array): number {
  return (crc32(bytes, (previous ^ mask) >>> 0) ^ mask) >>> 0;
}
