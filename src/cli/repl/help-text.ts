/** The output of `help`, built from the tables of verbs. */
import { shown } from "../../base/shown-value.ts";
import { suggestion } from "../../base/suggestion.ts";
import { pairsText } from "../output.ts";
import { bold, errorAnswer, type PrintedAnswer, type Screen } from "./answer-text.ts";
import { counterVerbs, recordVerbs } from "./record-verbs.ts";
import {
  type TypedVerb,
  factsOf,
  findVerb,
  placeholderOf,
  typedName,
  typedVerbNames,
  usageOf,
  verbPrefixes,
  wordUsage,
} from "./verb-usage.ts";

const shortVerbs = [...recordVerbs, ...counterVerbs];

const builtInCommands: readonly (readonly [string, string])[] = [
  ["help [command]", "show this list, or the details of one command"],
  ["auth token", "authenticate with a token, which is kept only in memory"],
  ["consistency mode", "linearizable, or local: reads need no majority, but may be stale"],
  ["heartbeat", "show the known nodes and the replication factor"],
  ["exit", "leave the REPL (or press Ctrl-D)"],
];

/** The help for all commands, for one group, or for a single command. */
export function helpAnswer(topic: string, screen: Screen): PrintedAnswer {
  const wanted = topic.trim().toLowerCase();
  if (wanted === "") return { text: overviewText(screen), succeeded: true };
  const record = shortVerbs.find(({ name }) => name.toLowerCase() === wanted);
  if (record !== undefined) {
    const { usage, help, answer } = record;
    return { text: `${usage}\n\n${help}\nReply: ${answer}`, succeeded: true };
  }
  if (verbPrefixes.includes(wanted)) return { text: groupText(wanted, screen), succeeded: true };
  const verb = findVerb(wanted);
  if (verb !== undefined) return { text: verbHelp(verb), succeeded: true };
  const line = builtInCommands.find(([usage]) => usage.split(" ")[0] === wanted);
  if (line !== undefined) return { text: `${line[0]}\n\n${line[1]}`, succeeded: true };
  const known = [...shortVerbs.map(({ name }) => name), ...typedVerbNames.map(typedName)];
  return errorAnswer(`unknown command ${shown(topic)}${suggestion(topic, known)}`);
}

function overviewText(screen: Screen): string {
  const records = shortVerbs.map(({ usage, help }): [string, string] => [
    usage,
    firstSentence(help),
  ]);
  return [
    heading("Records under UUID keys, and counters", screen),
    indented(records),
    ...verbPrefixes.map((group) => groupText(group, screen)),
    heading("General", screen),
    indented(builtInCommands),
    "Arguments may be quoted as in a shell, except in SET, GET, DELETE and WHERE. Durations take units (500ms, 1m30s) and default to seconds.",
  ].join("\n");
}

function groupText(group: string, screen: Screen): string {
  const verbs = typedVerbNames.filter((verb) => verb.startsWith(`${group}.`));
  const pairs = verbs.map((verb): [string, string] => [
    shortUsage(verb),
    firstSentence(factsOf(verb).help),
  ]);
  const [first = "doc.get"] = verbs;
  const title = factsOf(first).group;
  return `${heading(`${title[0]?.toUpperCase()}${title.slice(1)}`, screen)}\n${indented(pairs)}`;
}

/** The verb with its required fields. */
function shortUsage(verb: TypedVerb): string {
  const fields = factsOf(verb).fields;
  const placed = fields
    .filter(({ word }) => word === undefined)
    .map((field) => (field.type === "leases" ? "task lease" : field.name));
  return [typedName(verb), ...placed, ...(placed.length < fields.length ? ["…"] : [])].join(" ");
}

function verbHelp(verb: TypedVerb): string {
  const { fields, help } = factsOf(verb);
  // `record set` prints the same reply as SET.
  const { answer } =
    recordVerbs.find(({ command }) => command === verb.toUpperCase()) ?? factsOf(verb);
  const pairs = fields.map((field): [string, string] => [
    field.word === undefined ? placeholderOf(field) : wordUsage(field),
    field.help,
  ]);
  const usage = usageOf(verb);
  return `${usage}\n\n${help}\n${pairs.length === 0 ? "" : `${indented(pairs)}\n`}Reply: ${answer}`;
}

function indented(pairs: readonly (readonly [string, string])[]): string {
  return pairsText(pairs)
    .trimEnd()
    .split("\n")
    .map((line) => `  ${line}`)
    .join("\n");
}

function firstSentence(text: string): string {
  return /^.*?\.(?= |$)/.exec(text)?.[0] ?? text;
}

function heading(text: string, screen: Screen): string {
  return screen.hasColors ? bold(text) : text;
}
