/**
 * RESP protocol errors, in Redis' familiar wording where it exists. After such an error the start
 * of the next command is unknown, so the server sends the error and closes the connection.
 */
export const respErrors = {
  invalidArgumentsCount: "Protocol error: invalid multibulk length",
  invalidBulkLength: "Protocol error: invalid bulk length",
  missingBulkEnd: "Protocol error: expected CRLF after bulk",
  inlineTooBig: "Protocol error: too big inline request",
  inlineUnbalanced: "Protocol error: unbalanced quotes in request",
} as const;

/** Returns the error for an argument that does not start with `$`. */
export function expectedBulkError(byte: number): string {
  const printable = byte >= 0x20 && byte <= 0x7e;
  const got = printable ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, "0")}`;
  return `Protocol error: expected '$', got '${got}'`;
}

/** Returns a client's error for a reply that is not RESP. */
export function unknownTypeError(quotedByte: string): string {
  return `unknown type byte: no reply starts with ${quotedByte}`;
}

/** Matches the {@link unknownTypeError} for the reply of an HTTP server. */
export const httpReplyError = /no reply starts with "H"/;
