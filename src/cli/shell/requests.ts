/** Sends the requests of one shell command: the verb, any further pages, and name checks. */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { suggestion } from "../../base/suggestion.ts";
import {
  saysUnknownCommand,
  saysUnknownOption,
  withRenamedFields,
} from "../../protocol/matched-texts.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";

import { CommandFailure, noConnectionExitCode } from "../command-failure.ts";
import { cellText } from "../output.ts";
import { accessErrorHint } from "../connection-options.ts";
import { plainText } from "../repl/answer-text.ts";
import { type CommandSender, NoReplyError } from "../repl/command-sender.ts";
import { fieldsOf, textOf } from "../repl/reply-fields.ts";
import { takesRequestId } from "../repl/verb-usage.ts";
import { shellWord } from "../../base/shell-word.ts";
import { isPaged, type ShellVerb } from "./shell-verbs.ts";
import { type Values, type Word, wordsOf } from "./values.ts";

export interface Answer {
  readonly reply: RespReply;
  /** A hint on how to fetch the rest of the list, if there is more. */
  readonly rest?: string | undefined;
}

/** For each field that holds a name, the request that lists the existing names. */
const nameLists = {
  queue: ["QUEUE.LIST", "COUNT", String(limits.listMaxCount)],
  kind: ["SESSION.KINDS"],
  workflow: ["WORKFLOW.DEFINITIONS"],
};

/** Error codes that a misspelt name can cause. */
const missingCodes = new Set(["NOQUEUE", "NOKIND", "NOWORKFLOW", "NORUN", "NOSCHEDULE"]);

/** The node has replied with an error. */
export class Refusal extends CommandFailure {
  readonly reply: RespError;

  constructor(reply: RespError) {
    super(refusalText(reply));
    this.reply = reply;
  }
}

/** All methods throw CommandFailure. */
export class VerbRequests {
  readonly #sender: CommandSender;
  readonly #verb: ShellVerb;
  readonly #values: Values;

  constructor(sender: CommandSender, verb: ShellVerb, values: Values) {
    this.#sender = sender;
    this.#verb = verb;
    this.#values = values;
  }

  /** Sends the verb and returns its reply. With `all`, collects every page of a list. */
  async answer(all: boolean): Promise<Answer> {
    if (this.#verb.name === "record.list") return { reply: await this.#keys() };
    if (this.#verb.name === "record.get") return { reply: await this.#record() };
    if (!isPaged(this.#verb)) return { reply: await this.#call() };
    const size = all ? { count: String(limits.listMaxCount) } : {};
    const reply = await this.#page(size);
    const items = itemsOf(reply);
    if (items.length === 0) await this.#checkNames();
    // A byte limit can shorten a page, so only an empty page marks the end.
    while (items.length > 0) {
      const after = cursorOf(must(items.at(-1)));
      const more = itemsOf(await this.#page({ after, count: "1", ...size }));
      if (more.length === 0) break;
      if (!all)
        return { reply, rest: `add --all, or --after ${shellWord(after)} for the next page` };
      items.push(...more);
    }
    return { reply };
  }

  /** Follows the cursor of a search until the page is full. */
  async #page(changes: Values): Promise<RespReply> {
    const defaultCount =
      this.#verb.name === "workflow.list" ? limits.runListDefaultCount : limits.peekDefaultCount;
    const count = Number(changes["count"] ?? this.#values["count"] ?? defaultCount);
    const first = new Map(fieldsOf(await this.#call(changes)));
    const items = itemsOf(first);
    let next = first.get("next");
    first.delete("next");
    while (next !== undefined && items.length < count) {
      const more = await this.#call({
        after: plainText(next),
        count: String(count - items.length),
      });
      items.push(...itemsOf(more));
      next = fieldsOf(more).get("next");
    }
    return first;
  }

  async #call(changes: Values = {}): Promise<RespReply> {
    const reply = await this.#send(
      wordsOf(this.#verb, { ...this.#values, ...changes }),
      takesRequestId(this.#verb),
    );
    if (!(reply instanceof RespError)) return reply;
    if (missingCodes.has(reply.code)) await this.#checkNames();
    throw new Refusal(reply);
  }

  /** Fetches a record and its expiry, which RESP reports through a separate command. */
  async #record(): Promise<RespReply> {
    const record = new Map<RespReply, RespReply>(fieldsOf(await this.#call()));
    const atMs = await this.#send(["PEXPIRETIME", String(this.#values["key"])]);
    return typeof atMs === "number" && atMs > 0 ? record.set("expiresAtMs", atMs) : record;
  }

  async #keys(): Promise<RespReply> {
    const { pattern = "*" } = this.#values;
    const options = ["MATCH", String(pattern), "COUNT", String(limits.scanMaxCount)];
    // A scan may return a key twice.
    const keys = new Set<string>();
    let cursor = "0";
    do {
      const reply = await this.#send(["SCAN", cursor, ...options]);
      if (reply instanceof RespError) throw new Refusal(reply);
      const [next, page] = reply as [RespReply, RespReply[]];
      for (const key of page) keys.add(textOf(key));
      cursor = textOf(next);
    } while (cursor !== "0");
    return new Map([["keys", [...keys].sort()]]);
  }

  /** Throws if the request names a queue, kind or workflow that does not exist. */
  async #checkNames(): Promise<void> {
    for (const [field, request] of Object.entries(nameLists)) {
      const given = this.#values[field];
      // The default queue exists before it is listed.
      if (typeof given !== "string" || (field === "queue" && given === "default")) continue;
      const reply = await this.#send(request);
      const names = itemsOf(reply).map((item) => textOf(fieldsOf(item).get(field)));
      const isComplete = !(reply instanceof RespError) && names.length < limits.listMaxCount;
      if (!isComplete || names.includes(given)) continue;
      const lister = must(request[0]).toLowerCase().replace(".", " ");
      const hint = suggestion(given, names) || `; see truba ${lister}`;
      const text = `there is no ${field} ${shown(given)}${cellText(hint)}`;
      throw new CommandFailure(`NO${field.toUpperCase()} ${text}`);
    }
  }

  async #send(words: readonly Word[], writes = false): Promise<RespReply> {
    const command = { words, writes, takesRequestId: writes, onlyOnce: false };
    try {
      const reply = await this.#sender.call(command, new AbortController().signal);
      if (this.#verb.kind !== "read") return reply;
      return this.#sender.withLocalHint(reply, "add --consistency local");
    } catch (error) {
      if (!(error instanceof NoReplyError)) throw error;
      const detail = error.detail === undefined ? "" : ` (${cellText(error.detail)})`;
      const outcome = error.wasSent ? "; the write was sent and may have been applied" : "";
      throw new CommandFailure(
        `lost the connection to all nodes${detail}${outcome}`,
        noConnectionExitCode,
      );
    }
  }
}

/** Returns the list in the first field of a reply. */
function itemsOf(reply: RespReply): RespReply[] {
  const [first] = fieldsOf(reply).values();
  return Array.isArray(first) ? first : [];
}

/** The item's cursor or, if it has none, its first field, which is its name or number. */
function cursorOf(item: RespReply): string {
  const fields = fieldsOf(item);
  const [first = null] = fields.values();
  return plainText(fields.get("cursor") ?? first);
}

function refusalText({ code, text }: RespError): string {
  const isOlder = code === "ERR" && (saysUnknownCommand(text) || saysUnknownOption(text));
  if (isOlder)
    return "the node does not support this command or one of its options; upgrade it first";
  // The node's message names the fields of a schedule or a revive, so rewrite them as flags.
  const flagged = withRenamedFields(text, (name) => (name === "key" ? "--task-key" : `--${name}`));
  return `${code} ${cellText(flagged)}${accessErrorHint(code)}`;
}
