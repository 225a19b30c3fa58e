/** Builds requests in the Standard Webhooks format: https://www.standardwebhooks.com/ */
import { isUtf8 } from "node:buffer";
import { createHmac } from "node:crypto";
import { sha256Hex } from "../base/sha256.ts";
import type { Post } from "./endpoint.ts";

export interface WebhookEvent {
  readonly type: "session.due" | "task.due";
  /** Uniquely identifies the event. `webhook-id` is derived from it. */
  readonly identity: readonly (string | number)[];
  /** When the task was pushed or the session opened. The header has the time of each attempt. */
  readonly atMs: number;
  readonly data: object;
  readonly traceparent: string | undefined;
}

/** The request for an event, with one signature for each key. */
export function webhookPost(event: WebhookEvent, keys: readonly Buffer[], nowMs: number): Post {
  const { type, identity, atMs, data, traceparent } = event;
  // Hashed, because names may have characters that neither a header nor the signed text allows.
  const id = `msg_${sha256Hex(JSON.stringify([type, ...identity])).slice(0, 32)}`;
  const seconds = String(Math.floor(nowMs / 1_000));
  const timestamp = new Date(atMs).toISOString();
  const body = Buffer.from(JSON.stringify({ type, timestamp, data }));
  const headers: Record<string, string> = {
    "content-type": "application/json",
    "webhook-id": id,
    "webhook-timestamp": seconds,
  };
  const sign = (key: Buffer): string =>
    `v1,${createHmac("sha256", key).update(`${id}.${seconds}.`).update(body).digest("base64")}`;
  if (keys.length > 0) headers["webhook-signature"] = keys.map(sign).join(" ");
  if (traceparent !== undefined) headers["traceparent"] = traceparent;
  return { headers, body };
}

/** Encodes a record or payload for JSON: as text if it is valid UTF-8, otherwise as Base64. */
export function jsonBytes(bytes: Uint8Array): { text: string } | { base64: string } {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return isUtf8(buffer) ? { text: buffer.toString("utf8") } : { base64: buffer.toString("base64") };
}

/** Decodes Base64, with or without padding. Returns `undefined` for invalid input. */
export function base64Bytes(text: string): Buffer | undefined {
  const bytes = Buffer.from(text, "base64");
  const padded = text.padEnd(Math.ceil(text.length / 4) * 4, "=");
  return bytes.toString("base64") === padded ? bytes : undefined;
}
