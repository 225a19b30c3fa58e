/**
 * Prints the commands of `truba` with their aliases, flags and variables, for surface.ts. Importing
 * the program runs it, so this is a process of its own, in which parsing does nothing else.
 */
import { Command, type CommandUnknownOpts } from "@commander-js/extra-typings";
import { nouns } from "../../src/cli/shell/nouns.ts";
import { addVerbs } from "../../src/cli/shell/verb-commands.ts";
import type { Name } from "./snapshot.ts";

function namesOf(command: CommandUnknownOpts, parent: string): Name[] {
  const path = `${parent} ${command.name()}`;
  const flags = command.options.flatMap(({ long, short, envVar }) => [long, short, envVar]);
  return [
    ...[command.name(), ...command.aliases()].map((name): Name => [parent, name]),
    ...flags.filter((flag) => flag !== undefined).map((flag): Name => [path, flag]),
    ...command.commands.flatMap((each) => namesOf(each, path)),
  ];
}

Command.prototype.parseAsync = function (this: Command) {
  for (const command of this.commands) if (command.name() in nouns) addVerbs(command as Command);
  console.log(JSON.stringify(namesOf(this, "cli")));
  return Promise.resolve(this);
};
await import("../../src/cli/main.ts");
