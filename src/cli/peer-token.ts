/** The secret shown to peers. It has its own file, because the configuration holds no secrets. */
import { errorText } from "../base/errors.ts";
import { readText } from "../base/given-text.ts";
import type { ConfigurationFiles } from "./configuration-file.ts";
import type { ConfigurationProblem } from "./configuration-problem.ts";
import { readSecret } from "./secret.ts";
import type { NamedFile } from "./tls-files.ts";

/** Returns `undefined` after adding a problem. Never throws, and never shows the file's content. */
export function readPeerToken(
  files: ConfigurationFiles,
  { path, source }: NamedFile,
  problems: ConfigurationProblem[],
  read: typeof readSecret = readSecret,
): string | undefined {
  const refuse = (text: string): undefined => {
    problems.push({ source, text: `${path} ${text}` });
    return undefined;
  };
  let bytes: Uint8Array | undefined;
  try {
    bytes = files.read(path);
  } catch (error) {
    return refuse(`cannot be read: ${errorText(error)}`);
  }
  if (bytes === undefined) return refuse("does not exist");
  const text = readText(bytes);
  const reading = "problem" in text ? text : read(text.text);
  return "problem" in reading ? refuse(reading.problem) : reading.secret;
}
