/** The file of `--log-password-file`, whose content may change while a node runs. */
import { regularFiles } from "./configuration-file.ts";
import { type NamedFile, NamedFiles } from "./named-files.ts";
import type { SecretReading } from "./secret.ts";

/**
 * Checks the file, and returns a function that rereads it. The previous password is kept while the
 * file is empty or missing, as during a rotation, or if the file is a pipe.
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

/** Strips only trailing line breaks, because spaces and quotes may be part of a password. */
function readPassword(text: string): SecretReading {
  const secret = text.replace(/[\r\n]+$/, "");
  return secret === "" ? { problem: "is empty" } : { secret };
}
