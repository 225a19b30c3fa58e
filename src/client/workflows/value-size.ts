/** The limits on one value of a run. */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";

/** A record holds a value and its schema's change, beside the names and times. */
const recordValuesMaxBytes = limits.valueMaxBytes - 16_384;

/** Throws TrubaError TOOLARGE. */
export function checkValueSize(text: string | undefined, of: string): void {
  const bytes = text === undefined ? 0 : Buffer.byteLength(text);
  if (bytes <= limits.runValueMaxBytes) return;
  const limit = `the limit is ${limits.runValueMaxBytes}; store it elsewhere and pass its key`;
  throw new TrubaError("TOOLARGE", `${of} is ${bytes} bytes of JSON; ${limit}`);
}

/** The bytes that the record of this value has left for its schema's change. */
export function spaceBeside(text: string | undefined): number {
  return recordValuesMaxBytes - Buffer.byteLength(text ?? "");
}
