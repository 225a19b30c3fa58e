/** An estimate of the heap that a document takes. */
import type { Document } from "./document.ts";

/** JSON as objects, with its cached text, takes several times its size as text. */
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
