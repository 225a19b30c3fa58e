/** Reads the fields of a RESP3 map by name. */
import type { RespReply } from "../../protocol/resp/resp-reply.ts";

export type ReplyFields = ReadonlyMap<string, RespReply>;

/** Returns the fields of a map reply, or an empty map for any other reply. */
export function fieldsOf(reply: RespReply): ReplyFields {
  if (!(reply instanceof Map)) return new Map();
  return new Map([...reply].map(([name, value]) => [textOf(name), value]));
}

/** Returns the text of a bulk or simple string, or "" for any other reply. */
export function textOf(reply: RespReply | undefined): string {
  if (Buffer.isBuffer(reply)) return reply.toString("utf8");
  return typeof reply === "string" ? reply : "";
}
