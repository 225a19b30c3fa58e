/**
 * Encodes an exchange as arguments of the stored procedure (schema.ts), and decodes its result. A
 * stored batch begins with a checksum (u32, little-endian), because PostgreSQL's own data checksums
 * may be disabled.
 */
import { must } from "../base/assert.ts";
import { checksum } from "../base/checksum.ts";
import { TrubaError } from "../base/errors.ts";
import type { InboxAnswer } from "../log/database/inbox.ts";
import type {
  Exchange,
  ExchangeAnswer,
  LogAnswer,
  DatabaseEntry,
} from "../log/database/log-database.ts";
import { type Row, jsonOf } from "./session.ts";

export const sumBytes = 4;

type Head = [state: LogAnswer["cursor"], oldEnd: number, newEnd: number, stampMs: number];
/** `list` has five numbers per entry: the index of its request, position, mark, stamp, length. */
type Answer = [server: number, isStandby: boolean, wallMs: number, heads: Head[], list: number[]];
type Listed = [number, string, string, string, string, payload: string | null, boolean];
type InboxColumn = [
  positions: number[],
  first: number | null,
  Listed[] | null,
  isQuiet: boolean,
  open?: number[] | null,
  last?: number | null,
];

/**
 * Which exchange procedure is called. Version 1 has no inbox, and 2 does not track open
 * transactions. They serve a role that may not migrate its schema or use the later routines.
 */
export type ExchangeVersion = 1 | 2 | 3;

/** The CALL statement for the quoted schema `s`, and its parameters. */
export function exchangeCall(
  s: string,
  version: ExchangeVersion,
  exchange: Exchange,
): [text: string, values: unknown[]] {
  const values = exchangeArguments(exchange);
  if (version >= 2) values.push(...inboxArguments(exchange));
  const open = exchange.inbox?.read.open ?? [];
  if (version >= 3)
    values.push(
      open.map(([id]) => id),
      open.map(([, after]) => after),
    );
  const list = `${values.map((_, index) => `$${index + 1}`).join(", ")}, NULL, NULL`;
  const call = version === 1 ? `exchange(${list})` : `exchange_${version}(${list}, NULL)`;
  return [`CALL ${s}.${call}`, values];
}

function exchangeArguments({ node, mark, floorMs, isBarrier, logs }: Exchange): unknown[] {
  const { sent, lengths } = packed(logs.flatMap((request) => request.batches));
  const arrays = [
    logs.map(({ log }) => log),
    logs.map(({ cursor }) => cursor.position),
    logs.map(({ cursor }) => cursor.mark ?? "NULL"),
    logs.map(({ maxBytes }) => maxBytes),
    logs.map((request) => request.batches.length),
    lengths,
  ];
  return [node, mark, floorMs, isBarrier, ...arrays.map((items) => `{${items.join(",")}}`), sent];
}

function inboxArguments({ inbox }: Exchange): unknown[] {
  if (inbox === undefined) return [null, null, null, null, null, null, null];
  const { settlements, invalid, claims, read } = inbox;
  const appending = [...settlements, ...claims].filter(({ batch }) => batch !== undefined);
  const { sent } = packed(appending.map(({ batch }) => must(batch)));
  let end = 1;
  const place = (batch: Buffer | undefined): { start: number; length: number } => {
    const length = batch === undefined ? 0 : sumBytes + batch.length;
    end += length;
    return { start: end - length, length };
  };
  const settling = settlements.map(({ log, position, numbers, errors, batch }) => {
    const refused = new Set(errors.map(([number]) => number));
    return {
      log,
      position,
      numbers: numbers.filter((number) => !refused.has(number)),
      errors: errors.map(([number, error]) => ({ number, error })),
      ...place(batch),
    };
  });
  const claiming = claims.map(({ log, rows, batch }) => ({
    log,
    numbers: rows.map(({ number }) => number),
    ids: rows.map(({ id }) => id),
    ...place(batch),
  }));
  return [
    listOrNull(invalid),
    listOrNull([...settling, ...claiming]),
    `{${appending.map(({ log }) => log).join(",")}}`,
    sent,
    read.after,
    read.count,
    listOrNull(read.retries.map(([name, count]) => ({ name, count }))),
  ];
}

/** Throws TrubaError DATADAMAGED, or an Error if the response came from a standby. */
export function exchangeAnswer(
  exchange: Exchange,
  [answer, fetched, inbox]: Row,
  encoding: "hex" | "base64",
): ExchangeAnswer {
  const [server, isStandby, wallMs, heads, list] = jsonOf(answer) as Answer;
  // A pooler can switch a connection to another server.
  if (isStandby) throw new Error("the response came from a read-only standby");
  const entries = fetchedEntries(exchange, list, Buffer.from(fetched ?? "", encoding));
  const logs = exchange.logs.map(({ cursor, batches, maxBytes }, index): LogAnswer => {
    const [state, oldEnd, last, stampMs] = must(heads[index]);
    const read = must(entries[index]);
    // The database does not send this node's own batches back, so add them here.
    if (state === "found" && maxBytes > 0 && (read.at(-1) ?? cursor).position === oldEnd)
      for (const [n, batch] of batches.entries())
        read.push({ position: oldEnd + n + 1, mark: exchange.mark, stampMs, batch });
    return { cursor: state, last, entries: read };
  });
  return { server: String(server), wallMs, logs, inbox: inboxAnswer(inbox) };
}

/** NULL lets the procedure skip the statements for an empty list. */
function listOrNull(items: readonly object[]): string | null {
  return items.length === 0 ? null : JSON.stringify(items);
}

function packed(batches: readonly Buffer[]): { sent: Buffer; lengths: number[] } {
  const lengths = batches.map(({ length }) => sumBytes + length);
  const sent = Buffer.allocUnsafe(lengths.reduce((sum, length) => sum + length, 0));
  let at = 0;
  for (const batch of batches) {
    at = sent.writeUInt32LE(checksum(batch), at);
    at += batch.copy(sent, at);
  }
  return { sent, lengths };
}

function inboxAnswer(column: string | null | undefined): InboxAnswer | undefined {
  if (typeof column !== "string") return undefined;
  const [positions, first, listed, isQuiet, open, last] = jsonOf(column) as InboxColumn;
  const rows = (listed ?? []).map(([number, id, verb, target, options, bytes, wasRefused]) => {
    const payload = bytes === null ? undefined : Buffer.from(bytes, "base64");
    return { number, id, verb, target, options, payload, wasRefused };
  });
  return {
    positions,
    first: first ?? 0,
    rows,
    isQuiet,
    ...(open && { open }),
    ...(last && { last }),
  };
}

function fetchedEntries({ logs }: Exchange, list: number[], bytes: Buffer): DatabaseEntry[][] {
  const entries = logs.map((): DatabaseEntry[] => []);
  for (let i = 0, at = 0; i < list.length; i += 5) {
    const [index = 0, position = 0, mark = 0, stampMs = 0, length = 0] = list.slice(i, i + 5);
    const batch = bytes.subarray(at + sumBytes, at + length);
    if (length < sumBytes || checksum(batch) !== bytes.readUInt32LE(at)) {
      const text = `entry ${position} of partition ${logs[index]?.log} in the database has a wrong checksum`;
      throw new TrubaError("DATADAMAGED", text);
    }
    must(entries[index]).push({ position, mark, stampMs, batch });
    at += length;
  }
  return entries;
}
