/**
 * Reads request bodies within individual and total limits, and parses their JSON.
 *
 * JSON needs exactly `application/json`, optionally with `charset=utf-8`. A looser check could
 * accept a body that a foreign page may send without a preflight. The same holds for JSON Patch.
 */
import type { IncomingMessage } from "node:http";
import type { Readable } from "node:stream";
import { TrubaError, errorText } from "../../base/errors.ts";
import { readText } from "../../base/files/user-text.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { inexactNumber, refuseInexact, repeatedName } from "../../patch/json-text.ts";
import type { ServerContext } from "../server-context.ts";
import { Refusal } from "./problem.ts";
import type { RouteBody } from "./route.ts";

/** RFC 6902 §6. */
export const patchMediaType = "application/json-patch+json";

/** Sent with a document, and when a PATCH has the wrong media type (RFC 5789 §3.1). */
export const acceptPatch = { "accept-patch": patchMediaType } as const;

const mediaTypeForm = /^([\w.+-]+\/[\w.+-]+)(?: *; *charset=(?:utf-8|"utf-8"))? *$/i;

export function isMediaType(contentType: string | undefined, wanted: string): boolean {
  return mediaTypeForm.exec(contentType ?? "")?.[1]?.toLowerCase() === wanted;
}

/** Checks the headers before the body is read. Throws TrubaError BADCONTENTTYPE or TOOLARGE. */
export function checkBodyHeaders(
  request: Pick<IncomingMessage, "headers">,
  route: RouteBody | undefined,
): void {
  if (!hasBody(request)) return;
  const {
    "content-type": type,
    "content-length": length = "0",
    "content-encoding": encoding,
  } = request.headers;
  if (encoding !== undefined && encoding !== "identity")
    throw new Refusal(
      "BADCONTENTTYPE",
      `the body is encoded as ${JSON.stringify(encoding)}; only the identity encoding is supported`,
      // RFC 9110 §15.5.16.
      { headers: { "accept-encoding": "identity" } },
    );
  if (route === undefined) {
    // The route takes no body, so the body is not read.
    return;
  }
  const wanted = route.raw === undefined ? "application/json" : route.mediaType;
  if (wanted !== undefined && !route.ignoredWithout && !isMediaType(type, wanted))
    throw new Refusal(
      "BADCONTENTTYPE",
      `the content type is ${type === undefined ? "missing" : JSON.stringify(type)}; it must be ${wanted}`,
      wanted === patchMediaType ? { headers: acceptPatch } : {},
    );
  if (Number(length) > route.maxBytes) throw tooLarge(length, route.maxBytes);
}

/** Keeps Fastify from rejecting a malformed content type (RFC 9110 §8.3.1) where any is allowed. */
export function forgetMediaType({ headers }: IncomingMessage, route: RouteBody | undefined): void {
  if (route?.raw === undefined || route.json !== undefined || route.mediaType !== undefined) return;
  if (headers["content-type"] !== undefined) headers["content-type"] = "application/octet-stream";
}

/** Whether the message says that a body follows (RFC 9112 §6.3). */
export function hasBody({ headers }: Pick<IncomingMessage, "headers">): boolean {
  const length = headers["content-length"];
  return headers["transfer-encoding"] !== undefined || (length !== undefined && length !== "0");
}

/**
 * Reads a whole body, which counts as held until the response is sent. Rejects with TrubaError
 * TOOLARGE, OVERLOADED (the node's bodies and partial requests together are too large) or ERR (the
 * client disconnected).
 */
export function readBody(
  request: Readable,
  maxBytes: number,
  context: Pick<ServerContext, "heldBytes" | "heldMaxBytes">,
  onHeld: (bytes: number) => void,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let length = 0;
    const refuse = (error: TrubaError): void => {
      request.off("data", take);
      // Discard the rest; the connection closes after the response.
      request.resume();
      reject(error);
    };
    const take = (chunk: Buffer): void => {
      length += chunk.length;
      context.heldBytes += chunk.length;
      onHeld(chunk.length);
      if (length > maxBytes) refuse(tooLarge(`more than ${maxBytes}`, maxBytes));
      else if (context.heldBytes > context.heldMaxBytes)
        refuse(
          new TrubaError(
            "OVERLOADED",
            `requests hold ${context.heldBytes} bytes; the limit is ${context.heldMaxBytes}`,
            { retryAfterMs: limits.overloadedRetryAfterMs },
          ),
        );
      else chunks.push(chunk);
    };
    request.on("data", take);
    request.once("end", () => resolve(Buffer.concat(chunks, length)));
    request.once("error", (error) => reject(new TrubaError("ERR", errorText(error))));
    request.once("close", () => {
      // Every request closes, and an error's stack trace is expensive.
      if (!request.readableEnded)
        reject(new TrubaError("ERR", "the client disconnected while sending the body"));
    });
  });
}

/** Throws TrubaError BADJSON. */
export function textOf(bytes: Uint8Array): string {
  const reading = readText(bytes);
  if ("text" in reading) return reading.text;
  throw new TrubaError("BADJSON", `the body of ${bytes.length} bytes ${reading.problem}`);
}

/** Throws TrubaError BADJSON. */
export function parseJson(bytes: Uint8Array): unknown {
  const text = textOf(bytes);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new TrubaError(
      "BADJSON",
      `the body of ${bytes.length} bytes is not JSON: ${errorText(error)}`,
    );
  }
  // A number that overflows is refused later, with the name of its field.
  if (Number.isFinite(Number(inexactNumber(text, true)))) refuseInexact(text, "the body", true);
  const repeated = repeatedName(text);
  if (repeated === undefined) return value;
  throw new TrubaError("BADJSON", `the body has the name ${shown(repeated)} twice in one object`);
}

export function tooLarge(length: string, maxBytes: number): TrubaError {
  return new Refusal("TOOLARGE", `the body is ${length} bytes; the limit is ${maxBytes}`);
}
