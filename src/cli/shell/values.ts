/** Validates arguments and flags, reads input files, and builds the arguments of a request. */
import { createReadStream } from "node:fs";
import { InvalidArgumentError } from "@commander-js/extra-typings";
import {
  durationExamples,
  durationText,
  durationSuggestion,
  readDuration,
} from "../../base/time/duration.ts";
import { errorText } from "../../base/errors.ts";
import { readText } from "../../base/files/user-text.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { suggestion } from "../../base/suggestion.ts";
import { int64Max, int64Min, parseInt64 } from "../../protocol/int64.ts";
import { timeMsOf } from "../../protocol/moment.ts";
import type { VerbField } from "../../protocol/verbs/verb-facts.ts";
import { badUsage } from "../command-failure.ts";
import type { ConnectionFlags } from "../connection-flags.ts";
import { cellText } from "../output.ts";
import { pathArgument } from "../path-argument.ts";
import { dataField, detached, labelOf, type ShellVerb } from "./shell-verbs.ts";

export type Word = string | Buffer;

/** The given values by field name. A flag without a value is `true`. */
export type Values = Readonly<Partial<Record<string, Word | readonly Word[] | true>>>;

/** Validates a value and returns the text to send to the node. Throws InvalidArgumentError. */
export function checkedWord(field: VerbField, text: string): string {
  if (field.nullable === true && text.toLowerCase() === "none") return text;
  const { type, choices = [], min = 0, max = Number.MAX_SAFE_INTEGER } = field;
  const refuse = (wanted: string, hint = ""): never => {
    const orNone = field.nullable === true ? ", or none" : "";
    throw new InvalidArgumentError(`It must be ${wanted}${orNone}${hint || "."}`);
  };
  if (type === "duration") {
    const ms =
      readDuration(text, "s") ??
      refuse(`a duration such as ${durationExamples}`, durationSuggestion(text, "s"));
    if (ms < min) refuse(`at least ${durationText(min)}`);
    if (ms > max) refuse(`at most ${durationText(max)}`);
    return field.inMs === true ? String(ms) : text;
  }
  if (type === "count" && !(/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max))
    refuse(`a whole number from ${min}${field.max === undefined ? "" : ` to ${max}`}`);
  if (type === "leases" && !/^\d+$/.test(text)) refuse("the number of a task or of its lease");
  if (type === "int64" && parseInt64(text) === undefined)
    refuse(`a whole number from ${int64Min} to ${int64Max}`);
  if (choices.length > 0 && !choices.includes(text.toLowerCase()))
    refuse(`one of ${choices.join(", ")}`, suggestion(text, choices));
  if (type === "moment" && !isMoment(text))
    refuse("a time such as 2026-01-31T12:00:00Z, or milliseconds since 1970");
  return text;
}

function isMoment(text: string): boolean {
  try {
    return timeMsOf(text, "") !== undefined;
  } catch {
    return false;
  }
}

/** Throws CommandFailure if a task has no name or two, or if its key was given as `--key`. */
export function checkTaskName(
  { fields }: ShellVerb,
  values: Values,
  { key, cert }: ConnectionFlags,
): void {
  if (!fields.some(({ word }) => word === "KEY")) return;
  if (key !== undefined && cert === undefined)
    throw badUsage("--key is the private key for --cert; give a task's key with --task-key");
  const needsName = fields.some(({ name, word }) => name === "task" && word === undefined);
  if (needsName && (values["task"] === undefined) === (values["key"] === undefined))
    throw badUsage("give either TASK or --task-key");
}

/** Throws CommandFailure unless a retry names one run, a state, or the exhausted runs. */
export function checkRetried({ name }: ShellVerb, values: Values): void {
  if (name !== "workflow.retry") return;
  const { workflow, id, state, from, plan, exhausted } = values;
  if (exhausted === true) {
    if ((id ?? state ?? from ?? plan) === undefined) return;
    throw badUsage("--exhausted accepts a WORKFLOW, but no ID, --state, --from or --plan");
  }
  if (workflow === undefined) throw badUsage("give WORKFLOW, or --exhausted");
  if ((id === undefined) === (state === undefined)) throw badUsage("give either ID or --state");
  if (state !== undefined && plan !== undefined)
    throw badUsage("a plan fits only one run; give its ID, or confirm --state with --yes");
  if (state === "waiting" && from === undefined) throw badUsage("--state waiting needs --from");
}

/** Throws CommandFailure unless a command on one schedule names exactly one target. */
export function checkScheduleTarget({ name }: ShellVerb, values: Values): void {
  if (!name.startsWith("schedule.") || name === "schedule.list") return;
  const { queue, kind, workflow } = values;
  if ([queue, kind, workflow].filter((target) => target !== undefined).length === 1) return;
  const hint = name === "schedule.create" ? "" : '; "truba schedule list" shows it';
  throw badUsage(`name the schedule's target with one of --queue, --kind and --workflow${hint}`);
}

/** Reads the data field from `file`, or from standard input for `-`. Throws CommandFailure. */
export async function withData(verb: ShellVerb, values: Values, file?: string): Promise<Values> {
  const field = dataField(verb);
  if (field === undefined) return values;
  const label = labelOf(field);
  const given = [values[field.name] ?? []].flat();
  if (given.length > 0 && file !== undefined)
    throw badUsage(`give either ${label} or --file, not both`);
  if (given.length > 1 && given.includes("-"))
    throw badUsage(`- (standard input) cannot be combined with other values of ${label}`);
  const source = given[0] === "-" ? "-" : file;
  if (source !== undefined) return { ...values, [field.name]: await readData(field, source) };
  if (given.length > 0 || field.optional === true) return values;
  throw badUsage(
    `${label} is missing; give it as an argument, as - for standard input, or with --file`,
  );
}

async function readData({ type }: VerbField, file: string): Promise<Word | Word[]> {
  const maxBytes = type === "payloads" ? limits.pushMaxBytes : limits.valueMaxBytes;
  const { bytes, source } = await readSource(file, maxBytes);
  if (type === "bytes") return bytes;
  if (type === "payloads") {
    const lines = /\.(jsonl|ndjson)$/i.test(file)
      ? jsonLines(decoded(bytes, source), source)
      : rawLines(bytes);
    if (lines.length === 0) throw badUsage(`${source} is empty; it must have one value per line`);
    return lines;
  }
  return decoded(bytes, source);
}

/** Reads a file, or standard input for `-`. `source` names it in messages. */
export async function readSource(
  file: string,
  maxBytes: number,
): Promise<{ bytes: Buffer; source: string }> {
  const source = file === "-" ? "standard input" : `--file ${shown(file)}`;
  const stream = file === "-" ? process.stdin : createReadStream(pathArgument("--file", file));
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      chunks.push(chunk);
      length += chunk.length;
      if (length > maxBytes) break;
    }
  } catch (error) {
    throw badUsage(`${source} cannot be read: ${cellText(errorText(error))}`);
  }
  if (length > maxBytes)
    throw badUsage(`${source} is longer than the limit of ${cellText(maxBytes)} bytes`);
  return { bytes: Buffer.concat(chunks), source };
}

function rawLines(bytes: Buffer): Buffer[] {
  const lines = bytes.toString("latin1").split(/\r?\n/);
  return lines.filter((line) => line !== "").map((line) => Buffer.from(line, "latin1"));
}

export function decoded(bytes: Buffer, source: string): string {
  const reading = readText(bytes);
  if ("text" in reading) return reading.text;
  throw badUsage(`${source} ${reading.problem}`);
}

/** Returns the lines that are not blank. Throws CommandFailure unless each of them is JSON. */
function jsonLines(text: string, source: string): string[] {
  return text.split(/\r\n?|\n/).flatMap((line, at) => {
    if (line.trim() === "") return [];
    try {
      JSON.parse(line);
      return line;
    } catch (error) {
      throw badUsage(
        `line ${at + 1} of ${source} is not JSON: ${cellText(errorText(error))}; nothing was sent`,
      );
    }
  });
}

/** Builds the request's RESP arguments; see protocol/verbs/verb-facts.ts. Throws CommandFailure. */
export function wordsOf(verb: ShellVerb, values: Values): Word[] {
  const words = verb.fields.flatMap(({ name, type, word }): Word[] => {
    const value = name === detached || values[name];
    if (value === undefined) return [];
    const given = value === true ? [] : [value].flat();
    if (type === "leases" && given.length % 2 === 1)
      throw badUsage(
        `task ${String(given.at(-1))} has no lease; give each task with its lease, as pop prints them`,
      );
    const count = type === "payloads" ? [String(given.length)] : [];
    return [...(word === undefined ? [] : [word]), ...count, ...given];
  });
  return [verb.name.toUpperCase(), ...words];
}
