/** The `--consistency` flag of the REPL and of the shell's reads. */
import { Option } from "@commander-js/extra-typings";

export const consistencies = ["linearizable", "local"] as const;

export type Consistency = (typeof consistencies)[number];

export function consistencyOption() {
  return new Option(
    "--consistency <MODE>",
    "local reads need no majority, but may be stale",
  ).choices(consistencies);
}
