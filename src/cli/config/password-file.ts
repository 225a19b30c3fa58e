/** The file of `--log-password-file`, whose content may change while a node runs. */
import { regularFiles } from "./configuration-file.ts";
import { type NamedFile, NamedFiles } from "./named-files.ts";
import type { SecretReading } from "./secret.ts";

/**
 * Checks the file now, and gives a function that reads it again. The last password stays in use
 * while the file is empty or missing, as in the middle of a rotation, and if it was a pipe.
 */
export function passwordReader(
  file: NamedFile | undefined,
  files: NamedFiles,
): (() => string | undefined) | undefined {
  let last = files.secret(file, readPassword);
  if (last === undefined) return undefined;
  return () => {
    last = new NamedFiles(regularFiles, [], files.variables).secret(file, readPassword) ?? last;
    return last;
  };
}

/** Blanks and quotes may be part of a password. */
function readPassword(text: string): SecretReading {
  const secret = text.replace(/[\r\n]+$/, "");
  return secret === "" ? { problem: "is empty" } : { secret };
}
