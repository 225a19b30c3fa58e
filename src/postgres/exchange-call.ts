/**
 * An exchange as the arguments of the procedure (schema.ts), and its answer. A stored batch begins
 * with its checksum (u32, little-endian), for PostgreSQL may run without checksums of its own.
 */
import { must } from "../base/assert.ts";
import { checksum } from "../base/checksum.ts";
import { TrubaError } from "../base/errors.ts";
import type { Exchange, ExchangeAnswer, LogAnswer, StoreEntry } from "../log/log-store.ts";
import { type Row, bytesOf, jsonOf } from "./session.ts";

const sumBytes = 4;

type Head = [state: LogAnswer["cursor"], oldEnd: number, newEnd: number, stampMs: number];
/** The list has five numbers per entry: index of its request, position, mark, stamp, length. */
type Answer = [server: number, isStandby: boolean, wallMs: number, heads: Head[], list: number[]];

export function exchangeArguments({ node, mark, floorMs, isBarrier, logs }: Exchange): unknown[] {
  const batches = logs.flatMap((request) => request.batches);
  const lengths = batches.map(({ length }) => sumBytes + length);
  const sent = Buffer.allocUnsafe(lengths.reduce((sum, length) => sum + length, 0));
  let at = 0;
  for (const batch of batches) {
    at = sent.writeUInt32LE(checksum(batch), at);
    at += batch.copy(sent, at);
  }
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

/** Throws TrubaError DATADAMAGED, or an Error when a standby has answered. */
export function exchangeAnswer(exchange: Exchange, [answer, fetched]: Row): ExchangeAnswer {
  const [server, isStandby, wallMs, heads, list] = jsonOf(answer) as Answer;
  // A pooler can change the server under a connection.
  if (isStandby) throw new Error("a read-only standby has answered");
  const entries = fetchedEntries(exchange, list, bytesOf(fetched));
  const logs = exchange.logs.map(({ cursor, batches, maxBytes }, index): LogAnswer => {
    const [state, oldEnd, last, stampMs] = must(heads[index]);
    const read = must(entries[index]);
    // The node's own batches do not travel back.
    if (state === "found" && maxBytes > 0 && (read.at(-1) ?? cursor).position === oldEnd)
      for (const [n, batch] of batches.entries())
        read.push({ position: oldEnd + n + 1, mark: exchange.mark, stampMs, batch });
    return { cursor: state, last, entries: read };
  });
  return { server: String(server), wallMs, logs };
}

function fetchedEntries({ logs }: Exchange, list: number[], bytes: Buffer): StoreEntry[][] {
  const entries = logs.map((): StoreEntry[] => []);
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
