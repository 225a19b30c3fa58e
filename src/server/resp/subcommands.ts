/** Commands such as CLIENT and CONFIG: each is a table of subcommands, with a generated HELP. */
import { TrubaError } from "../../base/errors.ts";
import type { RespWriter } from "../../protocol/resp/resp-writer.ts";
import { type Call, isWord, quoted } from "./call.ts";
import {
  type CommandGroup,
  type PlainCommand,
  type Subcommand,
  hasArity,
  wrongArity,
} from "./command.ts";
import type { RespClient } from "./resp-client.ts";

interface ContainerFacts {
  readonly name: string;
  readonly group: CommandGroup;
  readonly help: string;
  readonly flags: readonly string[];
  /** Handles a call without a subcommand. If absent, a subcommand is required. */
  readonly alone?: (call: Call, client: RespClient, reply: RespWriter) => void;
}

/** A subcommand definition. If `arity` and `usage` are omitted, it takes no arguments. */
export type SubcommandRow = Omit<Subcommand, "arity" | "usage"> & Partial<Subcommand>;

/** Builds a command that dispatches to subcommands. */
export function container(facts: ContainerFacts, rows: readonly SubcommandRow[]): PlainCommand {
  const given = rows.map((row) => ({ arity: 2, usage: "", ...row }));
  const { name, group, help, flags, alone } = facts;
  const subcommands: readonly Subcommand[] = [...given, helpOf(name, given)];
  return {
    kind: "plain",
    name,
    arity: alone === undefined ? -2 : -1,
    flags,
    role: "read",
    group,
    since: "0.1.0",
    usage: alone === undefined ? "subcommand [argument ...]" : "[subcommand [argument ...]]",
    help,
    keys: [0, 0, 0],
    subcommands,
    run(call, client, reply) {
      if (call.count === 1) {
        alone?.(call, client, reply);
        return;
      }
      const found = subcommands.find((each) => isWord(call, 1, each.name));
      if (found === undefined)
        throw new TrubaError("ERR", `unknown subcommand ${quoted(call, 1)}. Try ${name} HELP.`);
      client.lastCommand = `${name}|${found.name}`;
      if (!hasArity(call, found.arity)) throw wrongArity(client.lastCommand);
      found.run(call, client, reply);
    },
  };
}

function helpOf(name: string, subcommands: readonly Subcommand[]): Subcommand {
  const lines = [
    `${name} <subcommand> [<argument> ...]. Subcommands are:`,
    ...subcommands.flatMap((each) => [
      each.usage === "" ? each.name : `${each.name} ${each.usage}`,
      `    ${each.help}`,
    ]),
    "HELP",
    "    Show this help.",
  ];
  return {
    name: "HELP",
    arity: 2,
    usage: "",
    help: "List the subcommands.",
    run(_call, _client, reply) {
      reply.array(lines.length);
      for (const line of lines) reply.simple(line);
    },
  };
}
