/** Splits byte streams into chunks, and collects the output of a decoder. */
import * as fc from "fast-check";
import type { RespDecoder } from "../../../src/protocol/resp/resp-decoder.ts";

/** Splits the bytes into chunks of `size` bytes. */
export function cutEvery(bytes: Uint8Array, size: number): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  // Copy each chunk, so that a decoder that reads past its end cannot see the next chunk.
  for (let at = 0; at < bytes.length; at += size) chunks.push(bytes.slice(at, at + size));
  return chunks;
}

/** Splits the bytes at the given fractions (0 to 1) of their length. */
export function cutAt(bytes: Uint8Array, parts: readonly number[]): Uint8Array[] {
  const places = parts.map((part) => Math.floor(part * bytes.length)).sort((a, b) => a - b);
  return [0, ...places].map((place, i) => bytes.slice(place, places[i] ?? bytes.length));
}

/** Generates split points for {@link cutAt}. */
export const anyCuts = fc.array(fc.double({ min: 0, max: 1, noNaN: true }), { maxLength: 12 });

export type Decoded =
  | { readonly command: readonly string[] }
  | { readonly tooLarge: string; readonly bytes: number; readonly limitBytes: number }
  | { readonly error: string };

/** Returns everything that the decoder produces from the chunks, with arguments as latin1. */
export function decodeAll(decoder: RespDecoder, chunks: readonly Uint8Array[]): Decoded[] {
  const decoded: Decoded[] = [];
  for (const chunk of chunks) {
    decoder.push(chunk);
    if (!drain(decoder, decoded)) break;
  }
  return decoded;
}

/** Collects the decoder's pending events. Returns false after an error. */
function drain(decoder: RespDecoder, decoded: Decoded[]): boolean {
  for (;;) {
    const event = decoder.next();
    if (event === "none") return true;
    if (event === "error") {
      decoded.push({ error: decoder.errorText });
      return false;
    }
    if (event === "toolarge") {
      const { tooLargeName, tooLargeBytes, tooLargeLimitBytes } = decoder;
      decoded.push({
        tooLarge: tooLargeName,
        bytes: tooLargeBytes,
        limitBytes: tooLargeLimitBytes,
      });
    } else {
      decoded.push({ command: argumentsOf(decoder) });
    }
  }
}

function argumentsOf(decoder: RespDecoder): string[] {
  const command: string[] = [];
  for (let i = 0; i < decoder.count; i++) {
    command.push(decoder.buffer.toString("latin1", decoder.start(i), decoder.end(i)));
  }
  return command;
}
