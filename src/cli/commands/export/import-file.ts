/** Reads the file of an import, one line at a time. */
import { isUtf8 } from "node:buffer";
import { createReadStream } from "node:fs";
import { errorText } from "../../../base/errors.ts";
import { detectWideEncoding } from "../../../base/files/user-text.ts";
import { limits } from "../../../base/limits.ts";
import { shown } from "../../../base/shown-value.ts";
import { inexactNumber } from "../../../patch/json-text.ts";
import { isObject } from "../../../state/checked-json.ts";
import { type AnyLine, badLine, lineTypes } from "./export-format.ts";

export interface FileLine {
  /** From 1, counting empty lines too. */
  readonly number: number;
  readonly bytes: Buffer;
}

const [newline, openingBrace] = [0x0a, 0x7b];

/** Skips empty lines. `onProgress` gets the number of bytes read. Throws the system's errors. */
export async function* linesOf(
  path: string,
  onProgress: (bytes: number) => void,
): AsyncGenerator<FileLine> {
  const stream = createReadStream(path, { highWaterMark: limits.exportChunkBytes });
  const parts: Buffer[] = [];
  let [number, partsBytes] = [0, 0];
  function* endLine(): Generator<FileLine> {
    const bytes = parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts);
    [parts.length, partsBytes] = [0, 0];
    number++;
    if (bytes[0] === openingBrace || bytes.toString().trim() !== "") yield { number, bytes };
  }
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    let start = 0;
    for (let end; (end = chunk.indexOf(newline, start)) >= 0; start = end + 1) {
      parts.push(chunk.subarray(start, end));
      yield* endLine();
    }
    parts.push(chunk.subarray(start));
    partsBytes += chunk.length - start;
    // `parseLine` refuses it.
    if (partsBytes > limits.exportLineMaxBytes) break;
    onProgress(stream.bytesRead);
  }
  yield* endLine();
}

/** `isChecked`: an earlier pass has accepted the line. Throws TrubaError. */
export function parseLine(bytes: Buffer, isChecked: boolean): AnyLine {
  if (bytes.length > limits.exportLineMaxBytes)
    throw badLine(`it has more than ${limits.exportLineMaxBytes.toLocaleString("en-US")} bytes`);
  const wide = detectWideEncoding(bytes);
  if (wide !== undefined) throw badLine(`it is in ${wide}; save the file as UTF-8`);
  if (!isUtf8(bytes)) throw badLine("it is not valid UTF-8; save the file as UTF-8");
  // That also removes a byte-order mark.
  const text = bytes.toString().trim();
  const form = "each line must be one whole JSON object, as jq -c writes it";
  let line: unknown;
  try {
    line = JSON.parse(text);
  } catch (error) {
    throw badLine(`it is not JSON (${errorText(error)}); ${form}`);
  }
  if (!isObject(line)) throw badLine(`it is ${shown(line)}; ${form}`);
  if (line["type"] !== "export" && !lineTypes.some((type) => type === line["type"]))
    throw badLine(`type is ${shown(line["type"])}; it must be one of ${lineTypes.join(", ")}`);
  const inexact = isChecked ? undefined : inexactNumber(text);
  if (inexact === undefined) return line as AnyLine;
  throw badLine(`the number ${inexact} would become ${Number(inexact)}; write it as a string`);
}
