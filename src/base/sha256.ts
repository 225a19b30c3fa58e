/** SHA-256 (FIPS 180-4) of text. */
import { createHash } from "node:crypto";

/** The hash of the text's UTF-8 bytes, as 64 lowercase hexadecimal digits. */
export function sha256Hex(text: string): string {
  return createHash("sha256").update(text, "utf8").digest("hex");
}
