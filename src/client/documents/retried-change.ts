/**
 * Retries a document change under its request id (P3). Documents have no leader, so a node knows
 * the id only after the change has reached it. After a lost response the client therefore asks for
 * the id first, and resends the change only to the node that got the lost attempt.
 */
import { TrubaError } from "../../base/errors.ts";
import type { JsonObject } from "../../base/json.ts";
import type { Clock } from "../../base/time/clock.ts";
import { type Accepted, type HistoryPage, requestIdMember } from "../../protocol/documents.ts";
import type { AnyRequest } from "../../protocol/verbs/requests.ts";
import type { CallOptions, Channel } from "../../protocol/channel.ts";
import { repeatMaxMs } from "../request-ids.ts";

export type Change = Extract<AnyRequest, { verb: "doc.put" | "doc.patch" }>;

interface ChangeParts {
  readonly channel: Channel;
  readonly clock: Clock;
  readonly verb: Change["verb"];
  readonly change: Change["request"] & { readonly requestId: string };
  /** Whether an error proves that the attempt changed nothing. */
  readonly isRefusal: (error: unknown) => boolean;
}

type Outcome = Omit<Accepted, "vclock">;

/** A stored id that the library generated. Only version 0.4.0 stored it without a checksum. */
const libraryId = /^(?:[\da-f]{16})?(~[\w-]{16}~\d+~\d+)$/;
const searchedCount = 1_000;

/** Returns a function that makes one attempt, and rejects as the channel does. */
export function changeAttempts(parts: ChangeParts): (options: CallOptions) => Promise<Accepted> {
  const { channel, clock, verb, change, isRefusal } = parts;
  const [startMs, startLogMs] = [clock.wallMs(), channel.serverNowMs()];
  /** `channel.moves` of the first attempt with an unknown outcome. */
  let lostAt: number | undefined;

  const send = (options: CallOptions): Promise<Accepted> => {
    const { moves = 0 } = channel;
    return channel.call(verb, change, options).catch((error: unknown) => {
      if (!isRefusal(error)) lostAt ??= moves;
      throw error;
    });
  };

  const find = async (options: CallOptions): Promise<Outcome | undefined> => {
    // A dry run under a known id returns the first transaction.
    const dryRun = channel.call(verb, { ...change, dryRun: true }, options);
    const known = await dryRun.catch(ignoring("PATCHFAILED", "HASHCONFLICT"));
    if (known?.id !== undefined) return known;
    const ageMs = Math.max(clock.wallMs() - startMs, channel.serverNowMs() - startLogMs);
    return ageMs > repeatMaxMs ? findExpired(parts, startLogMs, options) : undefined;
  };

  return async (options) => {
    if (lostAt === undefined) return send(options);
    let outcome = await find(options);
    if (outcome === undefined && (lostAt !== (channel.moves ?? 0) || channel.isMoving === true))
      throw unknown(
        "the node that received it does not respond, and a retry on another node could apply it twice, even with its request id; check the document once that node is back",
      );
    outcome ??= await send(options);
    if (outcome.hash !== undefined) return outcome as Accepted;
    const { view } = await channel.call("doc.status", { document: change.document }, options);
    return { ...outcome, vclock: view.vclock, hash: view.hash };
  };
}

/** Searches the history for an id that the node may have dropped while the client was offline. */
async function findExpired(
  { channel, change: { document, requestId } }: ChangeParts,
  sentMs: number,
  options: CallOptions,
): Promise<Outcome | undefined> {
  const query = { document, from: -searchedCount, count: searchedCount };
  const page = await channel.call("doc.history", query, options).catch(ignoring("NODOCUMENT"));
  const { transactions = [], total = 0, next } = page ?? {};
  for (const { operations, source, id, verdict, final } of transactions)
    if (libraryIdOf(operations[0], requestIdMember) === requestId)
      return { source, id, verdict, final };
  const reachesBack = total <= searchedCount || (transactions[0]?.stamp?.ms ?? Infinity) < sentMs;
  if (reachesBack && next === undefined && libraryId.test(requestId)) return undefined;
  throw unknown("its request id has expired");
}

/** Removes the request ids that the library added. Ids that users chose remain. */
export function withoutLibraryIds(page: HistoryPage): HistoryPage {
  const transactions = page.transactions.map((one) => {
    const [first, ...rest] = one.operations;
    // Version 0.4.0 of the library stores its ids as `request`.
    const member = [requestIdMember, "request"].find((name) => libraryIdOf(first, name));
    if (member === undefined) return one;
    const { [member]: _, ...operation } = first as JsonObject;
    return { ...one, operations: [operation, ...rest] };
  });
  return { ...page, transactions };
}

function libraryIdOf(operation: unknown, member: string): string | undefined {
  const stored = (operation as JsonObject | undefined)?.[member];
  return typeof stored === "string" ? libraryId.exec(stored)?.[1] : undefined;
}

function ignoring(...codes: readonly string[]): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof TrubaError && codes.includes(error.code))) throw error;
  };
}

function unknown(reason: string): TrubaError {
  return new TrubaError("UNKNOWNOUTCOME", `the change may have been applied; ${reason}`);
}
