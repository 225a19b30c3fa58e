/** Generates the table in docs/reference/commands.md from the command table. */
import { commandTable } from "../../src/server/resp/command-table.ts";
import type { Command, CommandGroup } from "../../src/server/resp/command.ts";

const titles: Readonly<Record<CommandGroup, string>> = {
  records: "Records",
  queues: "Queues",
  sessions: "Sessions",
  workflows: "Workflows",
  schedules: "Schedules",
  definitions: "Definitions",
  documents: "Documents",
  subscriptions: "Subscriptions",
  transactions: "Atomic groups",
  functions: "Functions",
  connection: "Connection",
  server: "Server",
  cluster: "Cluster",
};

/** Groups whose commands have a section each, with their arguments. */
const detailed: readonly CommandGroup[] = [
  "queues",
  "sessions",
  "workflows",
  "schedules",
  "definitions",
  "documents",
  "subscriptions",
];

/** A row per command and subcommand, under a heading for each group. */
export function commandsTable(): string {
  const table = commandTable();
  const groups = Object.keys(titles) as readonly CommandGroup[];
  return groups
    .map((group) => {
      const commands = table.filter((command) => command.group === group);
      if (detailed.includes(group)) return [`## ${titles[group]}`, "", ...sectionsOf(commands)];
      const rows = commands.flatMap(rowsOf);
      return [`## ${titles[group]}`, "", "| Command | Effect |", "| --- | --- |", ...rows, ""];
    })
    .flat()
    .join("\n");
}

/** A section per command. An argument is not described again where that would only repeat it. */
function sectionsOf(commands: readonly Command[]): readonly string[] {
  const all = commands.flatMap(argumentsOf);
  const common = new Set(all.filter((item) => all.filter((each) => each === item).length >= 4));
  const sections = commands.flatMap((command, i) => {
    const own = argumentsOf(command).filter((item) => !common.has(item));
    const previous = commands[i - 1];
    const fresh = own.filter((item) => !argumentsOf(previous).includes(item));
    if (own.length - fresh.length < 4) return sectionOf(command, own);
    return sectionOf(command, [
      ...fresh,
      `The options have the same meaning as in ${previous?.name}.`,
    ]);
  });
  if (common.size === 0) return sections;
  return [
    "Common arguments, unless a command describes them otherwise:",
    "",
    ...listOf([...common]),
    ...sections,
  ];
}

/** Names an option by its keyword, because the synopsis already has its syntax. */
function argumentsOf(command: Command | undefined): readonly string[] {
  return (command?.arguments ?? []).map(({ usage, help }) => {
    const keywords = new Set(usage.match(/\b[A-Z]+\b/g));
    return `\`${keywords.size === 0 ? usage : [...keywords].join(", ")}\`: ${help}`;
  });
}

function listOf(items: readonly string[]): readonly string[] {
  return items.length === 0 ? [] : [...items.map((item) => `- ${wrapped(item).join("\n  ")}`), ""];
}

function sectionOf(command: Command, described: readonly string[]): readonly string[] {
  const { name, usage, help, answer, role } = command;
  const facts = [
    ...(answer === undefined ? [] : [`Reply: ${answer}.`]),
    `Role: ${role}.`,
    ...(command.kind === "write" ? ["Allowed inside MULTI."] : []),
  ];
  return [
    `### ${name}`,
    "",
    "```",
    `${name} ${usage}`.trim(),
    "```",
    "",
    ...wrapped(help),
    ...wrapped(facts.join(" ")),
    "",
    ...listOf(described),
  ];
}

function rowsOf({ name, usage, help, subcommands }: Command): readonly string[] {
  if (subcommands === undefined) return [row(name, usage, help)];
  const own = usage.startsWith("[") ? [row(name, "", help)] : [];
  return [...own, ...subcommands.map((each) => row(`${name} ${each.name}`, each.usage, each.help))];
}

function row(name: string, usage: string, help: string): string {
  const call = usage === "" ? name : `${name} ${usage}`;
  return `| \`${cell(call)}\` | ${cell(help)} |`;
}

/** Wraps prose at spaces so that it fits 100 columns, also in a list. */
function wrapped(text: string): readonly string[] {
  return text.match(/\S.{0,97}(?=\s|$)|\S+/g) ?? [];
}

function cell(text: string): string {
  return text.replaceAll("|", "\\|");
}
