/** Reads records from local or remote replicas, with one query per partition for a whole batch. */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import {
  type ErrorOutcome,
  type ValueOutcome,
  errorOf,
  errorOutcome,
  outcomeOf,
} from "../machines/outcome.ts";
import type { Node } from "../node/node.ts";
import type { FoundRecord } from "../node/routing/record-queries.ts";
import type { PartitionRoute } from "../node/routing/route.ts";

/** One request's read of records. */
export interface RecordRead {
  /** Valid keys, in buffers that do not change. */
  readonly keys: readonly { readonly key: Buffer; readonly slot: number }[];
  /** If false, only versions and expiry times are read. */
  readonly withValues: boolean;
  /** Skips the read barrier unless a record is missing. */
  readonly isLocal: boolean;
}

/** A record for each key, or the first error. */
export type RecordAnswer = readonly ValueOutcome[] | ErrorOutcome;

/** Like {@link RecordAnswer}, but values may be omitted. */
type Found = readonly FoundRecord[] | ErrorOutcome;

/** The error for a read whose values do not fit in one reply. */
export function valuesTooLarge(bytes: number): ErrorOutcome {
  const text = `the values are ${bytes} bytes; the reply limit is ${limits.answerMaxBytes}`;
  return errorOutcome("TOOLARGE", text);
}

/** Performs a single read. Rejects with TrubaError. */
export async function queryRecords(node: Node, read: RecordRead): Promise<readonly ValueOutcome[]> {
  const answer = must((await queryTogether(node, [read]))[0]);
  if ("kind" in answer) throw errorOf(answer);
  return answer;
}

/**
 * Returns results for the first read and as many later reads as fit `limits.recordQueryMaxBytes`.
 * The rest must be queried again, since a cached result could be older than the preceding one. All
 * reads must have the same `isLocal`.
 */
export async function queryTogether(
  node: Node,
  reads: readonly RecordRead[],
): Promise<RecordAnswer[]> {
  const first = must(reads[0]);
  let found = await ask(node, reads, first.isLocal, equalShare);
  // A damaged value fails its whole query, but must fail only the read that wants it.
  if (reads.length > 1 && found.some((each) => "kind" in each && each.code === "DATADAMAGED"))
    return queryTogether(node, reads.slice(0, reads.length >> 1));
  if (first.isLocal && hasMiss(must(found[0]))) {
    // A failed barrier must not fail the later reads, which may need none.
    found = until(await ask(node, reads, false, equalShare), (each, i) => i > 0 && "kind" in each);
  } else if (first.isLocal) found = until(found, hasMiss);
  const whole = until(found, (each, i) => lacksValues(must(reads[i]), each));
  if (whole.length === 0) return [await queryLarge(node, first, must(found[0]))];
  return whole.map(answerOf);
}

function equalShare(_route: PartitionRoute, count: number): number {
  return limits.recordQueryMaxBytes / count;
}

/** Refetches omitted values, using their known lengths to set each partition's byte budget. */
async function queryLarge(node: Node, read: RecordRead, known: Found): Promise<RecordAnswer> {
  let found = known;
  while (!("kind" in found) && lacksValues(read, found)) {
    const bytesOf = new Map<PartitionRoute, number>();
    let total = 0;
    for (const [i, [, , value]] of found.entries()) {
      const route = node.routeOf(must(read.keys[i]).slot);
      const bytes = typeof value === "number" ? value : value.length;
      bytesOf.set(route, (bytesOf.get(route) ?? 0) + bytes);
      total += bytes;
    }
    if (total > limits.answerMaxBytes) return valuesTooLarge(total);
    // Divide the remaining budget among the partitions, since values may have grown.
    const share = (route: PartitionRoute, count: number): number =>
      must(bytesOf.get(route)) + (limits.answerMaxBytes - total) / count;
    found = must((await ask(node, [read], read.isLocal && !hasMiss(found), share))[0]);
    if (read.isLocal && hasMiss(found)) found = must((await ask(node, [read], false, share))[0]);
  }
  return answerOf(found);
}

/** `share` returns the byte budget for values from one of `count` partitions. */
async function ask(
  node: Node,
  reads: readonly RecordRead[],
  isLocal: boolean,
  share: (route: PartitionRoute, count: number) => number,
): Promise<Found[]> {
  const questions = new Map<PartitionRoute, [key: Buffer, withValue: boolean][]>();
  const places = reads.map(({ keys, withValues }) =>
    keys.map(({ key, slot }) => {
      const route = node.routeOf(slot);
      const wanted = questions.get(route) ?? [];
      questions.set(route, wanted);
      return { route, index: wanted.push([key, withValues]) - 1 };
    }),
  );
  const answers = new Map<PartitionRoute, Found>();
  await Promise.all(
    [...questions].map(async ([route, wanted]) => {
      const input = { wanted, maxBytes: Math.floor(share(route, questions.size)) };
      answers.set(route, await route.query("records.get", input, { isLocal }).catch(outcomeOf));
    }),
  );
  return places.map((ofRead) => {
    const records: FoundRecord[] = [];
    for (const { route, index } of ofRead) {
      const answer = must(answers.get(route));
      if ("kind" in answer) return answer;
      records.push(must(answer[index]));
    }
    return records;
  });
}

/** The results before the first one that matches `ends`. */
function until(found: Found[], ends: (each: Found, index: number) => boolean): Found[] {
  const end = found.findIndex(ends);
  return end < 0 ? found : found.slice(0, end);
}

function hasMiss(found: Found): boolean {
  return !("kind" in found) && found.some(([version]) => version === 0);
}

function lacksValues({ withValues }: RecordRead, found: Found): boolean {
  if (!withValues || "kind" in found) return false;
  return found.some(([version, , value]) => version > 0 && typeof value === "number");
}

function answerOf(found: Found): RecordAnswer {
  if ("kind" in found) return found;
  return found.map(([version, expiresAtMs, sent]) => {
    const value = typeof sent === "number" ? undefined : sent;
    const record = { kind: "value", version, value } as const;
    return expiresAtMs === 0 ? record : { ...record, expiresAtMs };
  });
}
