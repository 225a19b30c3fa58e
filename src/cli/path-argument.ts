/** Parses path arguments for the commands that read no configuration. */
import { readPath } from "../base/files/user-path.ts";
import { shown } from "../base/shown-value.ts";
import { badUsage } from "./command-failure.ts";

/** Returns the path given for a flag. Throws CommandFailure if it is invalid. */
export function pathArgument(flag: string, given: string): string {
  const reading = readPath(given);
  if ("path" in reading) return reading.path;
  throw badUsage(`${flag} is ${shown(given)}; it ${reading.problem}`);
}
