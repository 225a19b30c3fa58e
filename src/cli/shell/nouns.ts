/** Declares `truba queue` and the other nouns. The table of verbs loads only if one is named. */
import type { Command } from "@commander-js/extra-typings";

export const nouns = {
  queue: "create and inspect queues; push, retry, revive and cancel tasks",
  workflow: "start, inspect, signal and retry workflow runs",
  session: "open, inspect and revive sessions",
  schedule: "create, pause and run schedules",
  definition: "compare settings and schedules with those that the code has declared",
  record: "read, write and list records",
} as const;

/** Adds the noun commands. `args`, the command-line arguments, decide whose verbs are loaded. */
export async function addNouns(program: Command, args: readonly string[]): Promise<void> {
  const named = args.find((word) => word !== "help" && word !== "--");
  for (const [noun, description] of Object.entries(nouns)) {
    // Otherwise the program would take the `--version` of `workflow start` as its own.
    if (noun === named) program.enablePositionalOptions();
    const command = program.command(noun).description(description);
    if (noun === named) (await import("./verb-commands.ts")).addVerbs(command);
  }
}
