/** Estimates the heap memory that a document uses. */
import type { Document } from "./document.ts";

/** Parsed JSON, with its cached text, uses several times the size of the text. */
const treeFactor = 4;
/** A payload is held as text, as a parsed patch, and in the records that undo it. */
const payloadFactor = 3;
const transactionBytes = 600;

export function memoryOf(document: Document): number {
  const { tail } = document;
  if (!document.isLoaded) return tail.bytes + tail.length * transactionBytes;
  const { weight, transactions, firstPlaced } = document.replica;
  const held = transactions - firstPlaced + 1;
  return weight * treeFactor + tail.bytes * payloadFactor + held * transactionBytes;
}
