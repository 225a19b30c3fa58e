/** Writes commands that a user can paste into a POSIX shell. */
import { shellWord } from "../../base/shell-word.ts";
import type { NamedRun } from "../../protocol/retry-preview.ts";
import { defaultAddress } from "../address-flag.ts";
import type { NodeFlags } from "../connection-flags.ts";

/** `truba workflow VERB` for a run, on the same node as the current command. */
export function runCommandLine(
  verb: string,
  { workflow, id, map }: NamedRun & { readonly map?: string },
  options: readonly string[],
  flags: NodeFlags,
): string {
  const given = map === undefined ? [workflow, id] : [workflow, id, map];
  const names = given.map(shellWord);
  const rest = [...options, ...connectionWords(flags)].map(shellWord);
  // The secret must not appear in a message.
  if (flags.token !== undefined) rest.push("--token", '"$TRUBA_TOKEN"');
  const looksLikeFlag = given.some((name) => name.startsWith("-"));
  const words = looksLikeFlag ? [...rest, "--", ...names] : [...names, ...rest];
  return `truba workflow ${verb} ${words.join(" ")}`;
}

function connectionWords({ address, folder, tls, ca, cert, key }: NodeFlags): string[] {
  if (folder !== undefined) return ["-d", address];
  return [
    ...(address === defaultAddress() ? [] : ["--address", address]),
    ...(tls ? ["--tls"] : []),
    ...Object.entries({ ca, cert, key }).flatMap(([name, file]) =>
      file === undefined ? [] : [`--${name}`, file],
    ),
  ];
}
