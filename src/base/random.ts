/** Randomness: `SystemRandom`, or `SeededRandom` for repeatable tests and simulations. */
export interface Random {
  /** A uniformly distributed integer from 0 to 2^32 - 1. */
  u32(): number;
}

/** An integer from 0 to `below - 1`; `below` is at most 2^32. */
export function randomBelow(random: Random, below: number): number {
  return Math.floor((random.u32() / 0x1_0000_0000) * below);
}

/** An integer from 0 to 2^53 - 1. */
export function randomSafeInteger(random: Random): number {
  return (random.u32() >>> 11) * 0x1_0000_0000 + random.u32();
}

/** `true` with the given probability, 0 to 1. */
export function chance(random: Random, probability: number): boolean {
  return random.u32() < probability * 0x1_0000_0000;
}

const hexOfByte = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

/** `bytes` random bytes as lowercase hexadecimal. */
export function randomHex(random: Random, bytes: number): string {
  let text = "";
  for (let i = 0; i < bytes; i++) text += hexOfByte[random.u32() & 0xff];
  return text;
}

/** A version 4 UUID. */
export function randomUuid(random: Random): string {
  return uuidOfHex(randomHex(random, 16));
}

/** Formats 32 random hexadecimal digits as a version 4 UUID. */
export function uuidOfHex(digits: string): string {
  return digits.replace(/^(.{8})(.{4}).(.{3}).(.{3})/, "$1-$2-4$3-8$4-");
}
