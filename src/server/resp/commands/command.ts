/**
 * COMMAND: describes the command table. Cluster clients use it to find keys, redis-cli for help.
 */
import { TrubaError } from "../../../base/errors.ts";
import type { RespWriter } from "../../../protocol/resp/resp-writer.ts";
import { type Call, CallView, bytesOf, checkSyntax, integerOf, isWord, textOf } from "../call.ts";
import { type UsageArgument, readUsage } from "../command-usage.ts";
import {
  type Command,
  type CommandFacts,
  type PlainCommand,
  type Subcommand,
  hasArity,
  requestIdOf,
} from "../command.ts";
import { globMatches } from "../glob.ts";
import { writeResponse } from "../response-writer.ts";
import { type SubcommandRow, container } from "../subcommands.ts";

/** `table` is a function because the table may contain this command. */
export function commandCommand(table: () => readonly Command[]): PlainCommand {
  const found = (call: Call, index: number): Command | undefined =>
    table().find(({ name }) => isWord(call, index, name));
  const chosen = (call: Call): readonly (Command | undefined)[] =>
    call.count === 2
      ? table()
      : Array.from({ length: call.count - 2 }, (_, i) => found(call, i + 2));
  const subcommands: readonly SubcommandRow[] = [
    {
      name: "COUNT",
      help: "Return the number of commands.",
      run: (_call, _client, reply) => reply.integer(table().length),
    },
    {
      name: "INFO",
      arity: -2,
      usage: "[name [name ...]]",
      help: "Return each command's arity, flags, keys and subcommands, or nil if it is unknown.",
      run: (call, _client, reply) => writeInfos(chosen(call), reply),
    },
    {
      name: "DOCS",
      arity: -2,
      usage: "[name [name ...]]",
      help: "Return each command's summary and arguments.",
      run(call, _client, reply) {
        const commands = chosen(call).filter((command) => command !== undefined);
        reply.map(commands.length);
        for (const command of commands) {
          reply.bulkText(command.name.toLowerCase());
          writeResponse(docsOf(command), reply);
        }
      },
    },
    getKeys(table),
    list(table),
  ];
  return container(
    {
      name: "COMMAND",
      group: "server",
      help: "Describe all commands in the format of COMMAND INFO.",
      flags: ["loading", "stale"],
      alone: (_call, _client, reply) => writeInfos(table(), reply),
    },
    subcommands,
  );
}

function getKeys(table: () => readonly Command[]): Subcommand {
  return {
    name: "GETKEYS",
    arity: -3,
    usage: "command [argument ...]",
    help: "Extract the keys from a command.",
    run(call, _client, reply) {
      const command = table().find(({ name }) => isWord(call, 2, name));
      if (command === undefined) throw new TrubaError("ERR", "Invalid command specified");
      const inner = new CallView(call, { nameIndex: 2, firstIndex: 3, end: call.count });
      writeResponse(keysOf(command, inner), reply);
    },
  };
}

function list(table: () => readonly Command[]): Subcommand {
  return {
    name: "LIST",
    arity: -2,
    usage: "[FILTERBY PATTERN pattern]",
    help: "List command names.",
    run(call, _client, reply) {
      const filtered =
        call.count === 5 && isWord(call, 2, "FILTERBY") && isWord(call, 3, "PATTERN");
      checkSyntax(filtered || call.count === 2);
      const pattern = filtered ? textOf(call, 4).toLowerCase() : "*";
      const names = table()
        .map(({ name }) => name.toLowerCase())
        .filter((name) => globMatches(pattern, name));
      writeResponse(names, reply);
    },
  };
}

/** Describes each subcommand as a command of its own. */
function subcommandsOf({ subcommands = [], ...command }: CommandFacts): readonly CommandFacts[] {
  return subcommands.map(({ name, arity, usage, help, key = 0 }) => {
    const keys = [key, key, key === 0 ? 0 : 1] as const;
    return { ...command, name: `${command.name}|${name}`, arity, usage, help, keys };
  });
}

function writeInfo(command: CommandFacts, reply: RespWriter): void {
  const { name, arity, flags, keys, group } = command;
  const categories = [
    ...(flags.includes("readonly") ? ["@read"] : []),
    ...(flags.includes("write") ? ["@write"] : []),
    flags.includes("fast") ? "@fast" : "@slow",
    ...(group === "connection" ? ["@connection"] : []),
  ];
  const tips = new Set();
  reply.array(10);
  for (const each of [
    name.toLowerCase(),
    arity,
    new Set(flags),
    ...keys,
    new Set(categories),
    tips,
  ])
    writeResponse(each, reply);
  reply.set(keys[0] === 0 ? 0 : 1);
  if (keys[0] !== 0) writeResponse(keySpecOf(command), reply);
  if (command.subcommands === undefined) reply.set(0);
  else writeInfos(subcommandsOf(command), reply);
}

function writeInfos(commands: readonly (CommandFacts | undefined)[], reply: RespWriter): void {
  reply.array(commands.length);
  for (const command of commands) {
    if (command === undefined) reply.nullArray();
    else writeInfo(command, reply);
  }
}

function keySpecOf({ flags, keys: [first, last, keystep], keyCountAt }: CommandFacts): object {
  return {
    flags: new Set(flags.includes("readonly") ? ["RO", "access"] : ["RW", "update"]),
    begin_search: { type: "index", spec: { index: keyCountAt ?? first } },
    // These positions are relative to the index in `begin_search`.
    find_keys:
      keyCountAt === undefined
        ? { type: "range", spec: { lastkey: last < 0 ? last : last - first, keystep, limit: 0 } }
        : { type: "keynum", spec: { keynumidx: 0, firstkey: first - keyCountAt, keystep } },
  };
}

function docsOf(command: CommandFacts): object {
  const { help: summary, since, group, usage } = command;
  const named = subcommandsOf(command).map(
    (each) => [each.name.toLowerCase(), docsOf(each)] as const,
  );
  if (named.length > 0) return { summary, since, group, subcommands: Object.fromEntries(named) };
  const tree = readUsage(usage).map(argumentDocs);
  return { summary, since, group, arguments: tree.length > 0 ? tree : undefined };
}

function argumentDocs(argument: UsageArgument): object {
  const { name, type, token, arguments: inner } = argument;
  const flags = (["optional", "multiple"] as const).filter((flag) => argument[flag]);
  const rest =
    inner === undefined ? { display_text: name } : { arguments: inner.map(argumentDocs) };
  return { name, type, token, flags: flags.length > 0 ? new Set(flags) : undefined, ...rest };
}

function keysOf(command: Command, call: Call): readonly Buffer[] {
  const [first, last, step] = command.keys;
  if (!hasArity(call, command.arity))
    throw new TrubaError("ERR", "Invalid number of arguments specified for command");
  const subcommand = command.subcommands?.find(
    (each) => call.count > 1 && isWord(call, 1, each.name),
  );
  const { keyCountAt } = command;
  const hasNone = keyCountAt !== undefined && integerOf(call, keyCountAt) === 0;
  const from = hasNone ? 0 : (subcommand?.key ?? first);
  if (from === 0 || from >= call.count)
    throw new TrubaError("ERR", "The command has no key arguments");
  const end = requestIdOf(command, call) === undefined ? call.count : call.count - 2;
  const to = subcommand?.key ?? (last < 0 ? end + last : last);
  const keys: Buffer[] = [];
  for (let i = from; i <= to; i += Math.max(1, step)) keys.push(bytesOf(call, i));
  return keys;
}
