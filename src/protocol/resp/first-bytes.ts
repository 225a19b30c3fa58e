/**
 * Detects a client's protocol from its first bytes, so that one port serves all protocols. The
 * first matching pattern decides; the decision waits while a pattern could still match.
 */

import { limits } from "../../base/limits.ts";

/**
 * - `resp`: RESP commands as arrays.
 * - `inline`: RESP commands as lines, as health checks send them.
 * - `line`: the line protocol.
 * - `peer`: another node of the cluster.
 * - `tls`: a TLS handshake.
 * - `http`: possibly a browser's cross-site request; the connection is closed without a response.
 * - `more`: more bytes are needed to decide.
 */
export type ClientProtocol = "resp" | "inline" | "line" | "peer" | "tls" | "http" | "more";

interface Pattern {
  readonly start: Uint8Array;
  readonly protocol: ClientProtocol;
}

/**
 * HTTP methods are upper case (RFC 9110 §9.1). `GET` and `DELETE` are also verbs of the line
 * protocol, but no key starts with a slash.
 */
const httpStarts = [
  "GET /",
  "HEAD /",
  "POST ",
  "PUT /",
  "DELETE /",
  "PATCH /",
  "TRACE /",
  "OPTIONS ",
  "CONNECT ",
  "PRI * HTTP/",
  "Host:",
  "host:",
];

const patterns: readonly Pattern[] = [
  { start: Uint8Array.of(0x2a), protocol: "resp" },
  { start: Uint8Array.of(0x16), protocol: "tls" },
  { start: Buffer.from("PEER 1 "), protocol: "peer" },
  ...httpStarts.map((start): Pattern => ({ start: Buffer.from(start), protocol: "http" })),
];

/** A first line that starts with one of these verbs and ends in CRLF is an inline RESP command. */
const connectionVerbs = ["AUTH", "PING", "QUIT", "INFO", "ECHO", "HELLO", "COMMAND", "CLIENT"];
const verbMaxBytes = Math.max(...connectionVerbs.map((verb) => verb.length));

const space = 0x20;
const carriageReturn = 0x0d;
const lineFeed = 0x0a;

/** `bytes` is all input so far. Never returns `more` after an LF or `firstBytesMaxBytes` bytes. */
export function protocolOf(bytes: Uint8Array): ClientProtocol {
  let mayMatchLater = false;
  for (const { start, protocol } of patterns) {
    const shared = Math.min(bytes.length, start.length);
    if (!hasSamePrefix(bytes, start, shared)) continue;
    if (shared === start.length) return protocol;
    mayMatchLater = true;
  }
  return mayMatchLater ? "more" : lineProtocolOf(bytes);
}

/** Returns the first line's length if it is an AUTH command (valid in both protocols), else 0. */
export function authLineBytes(bytes: Buffer): number {
  return /^auth /i.test(bytes.toString("latin1", 0, 5)) ? bytes.indexOf(lineFeed) + 1 : 0;
}

/** Returns `inline`, `line` or `more` for input that matches none of the patterns. */
function lineProtocolOf(bytes: Uint8Array): ClientProtocol {
  let verbEnd = 0;
  while (verbEnd < bytes.length && verbEnd <= verbMaxBytes && !endsVerb(bytes[verbEnd])) verbEnd++;
  const verb = String.fromCharCode(...bytes.subarray(0, verbEnd)).toUpperCase();
  if (verbEnd === bytes.length) {
    return connectionVerbs.some((name) => name.startsWith(verb)) ? "more" : "line";
  }
  if (!connectionVerbs.includes(verb)) return "line";
  const newline = bytes.subarray(0, limits.firstBytesMaxBytes).indexOf(lineFeed);
  if (newline > 0) return bytes[newline - 1] === carriageReturn ? "inline" : "line";
  return bytes.length < limits.firstBytesMaxBytes ? "more" : "line";
}

function endsVerb(byte: number | undefined): boolean {
  return byte === space || byte === carriageReturn || byte === lineFeed;
}

function hasSamePrefix(bytes: Uint8Array, start: Uint8Array, count: number): boolean {
  for (let i = 0; i < count; i++) {
    if (bytes[i] !== start[i]) return false;
  }
  return true;
}
