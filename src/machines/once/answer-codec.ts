/**
 * Compact encoding of the outcomes stored with request ids. A version or task number usually equals
 * the operation number, which the row already holds.
 *
 *     0x20 + status   a record, whose version is the operation's number
 *     0x30            a task was pushed, whose number is the operation's
 *     0x31            a group that was applied: u16 count, then each outcome
 *     0x3f            applied, but the outcome is too large to store
 *     else            encoded as in outcome-codec.ts
 */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { OperationReader } from "../operation.ts";
import { encodeOutcome, storedOutcome } from "../outcome-codec.ts";
import { type Outcome, recordStatuses } from "../outcome.ts";
import { supports } from "../rule-levels.ts";

const recordKind = 0x20;
const pushedKind = 0x30;
const atomicKind = 0x31;
const tooLargeKind = 0x3f;
const pushedMaxBytes = 10;

const recordAnswers = recordStatuses.map((_, status) => Buffer.of(recordKind + status));
const pushedAnswer = Buffer.of(pushedKind);
/** The answer of an operation that was applied, and whose outcome is not kept here. */
export const notStored = Buffer.of(tooLargeKind);

/** Encodes the outcome of the operation with the given number. */
export function encodeStoredOutcome(outcome: Outcome, number: number, level: number): Buffer {
  const answer = encodeAny(outcome, number);
  if (answer.length <= limits.requestAnswerMaxBytes) return answer;
  if (outcome.kind !== "group" || !supports(level, "pushEach")) return notStored;
  // The pushes of a group do not count, because the caller has no other way to learn their results.
  const pushes = outcome.outcomes.filter(({ kind }) => kind === "pushed").length;
  return answer.length <= limits.requestAnswerMaxBytes + pushes * pushedMaxBytes
    ? answer
    : notStored;
}

/** Returns `undefined` if the operation was applied but its outcome was too large to store. */
export function decodeStoredOutcome(answer: Buffer, number: number): Outcome | undefined {
  return answer[0] === tooLargeKind ? undefined : decodeAny(OperationReader.over(answer), number);
}

function encodeAny(outcome: Outcome, number: number): Buffer {
  if (outcome.kind === "record" && outcome.version === number)
    return must(recordAnswers[recordStatuses.indexOf(outcome.status)]);
  if (outcome.kind === "pushed" && outcome.task === number && !outcome.duplicate)
    return pushedAnswer;
  if (outcome.kind !== "group") return encodeOutcome(outcome);
  const head = Buffer.alloc(3, atomicKind);
  head.writeUInt16LE(outcome.outcomes.length, 1);
  const each = outcome.outcomes.map((inner, index) => encodeAny(inner, number + 1 + index));
  return Buffer.concat([head, ...each]);
}

function decodeAny(reader: OperationReader, number: number): Outcome {
  const kind = must(reader.buffer[reader.at], "a stored answer is truncated");
  if (kind < recordKind) return storedOutcome.read(reader);
  reader.skip(1);
  if (kind < pushedKind)
    return { kind: "record", status: must(recordStatuses[kind - recordKind]), version: number };
  if (kind === pushedKind) return { kind: "pushed", task: number, duplicate: false };
  const count = reader.u16();
  return {
    kind: "group",
    outcomes: Array.from({ length: count }, (_, index) => decodeAny(reader, number + 1 + index)),
  };
}
