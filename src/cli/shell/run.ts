/**
 * Runs one verb from the shell and prints its response. Standard output receives only the result;
 * notes and failures go to standard error.
 */
import { responseIn } from "../../client/resp/resp-responses.ts";
import type { ResponseOf } from "../../protocol/verbs/requests.ts";
import type { RespReply } from "../../protocol/resp/resp-reply.ts";
import { cellText, jsonLine, print } from "../output.ts";
import { valueAnswer, verbText } from "../repl/answer-text.ts";
import { connectSender } from "../repl/connect-sender.ts";
import { fieldsOf } from "../repl/reply-fields.ts";
import { itemListText } from "../repl/map-text.ts";
import {
  type Dialect,
  itemText,
  runDetailsText,
  runEventsText,
  runListText,
} from "../repl/run-text.ts";
import { runCommandLine } from "./command-line.ts";
import { retryExhausted } from "./exhausted-retries.ts";
import { emptyText, outcomeOf } from "./outcomes.ts";
import { VerbRequests } from "./requests.ts";
import { Retries, type RetryFlags } from "./retries.ts";
import type { ShellVerb } from "./shell-verbs.ts";
import type { Values } from "./values.ts";

/**
 * Sets exit code 1 if the response reports a failure. Throws CommandFailure if the request fails.
 */
export async function runVerb(
  verb: ShellVerb,
  values: Values,
  flags: RetryFlags & { readonly all?: boolean },
): Promise<void> {
  const sender = await connectSender(flags, "truba-shell");
  if (verb.name === "workflow.retry" && values["exhausted"] === true) {
    const workflow = values["workflow"] as string | undefined;
    return retryExhausted(sender, workflow, flags).finally(() => sender.close());
  }
  if (verb.name === "workflow.retry" || verb.name === "workflow.dryrun") {
    const dryRun = flags.dryRun === true || verb.name === "workflow.dryrun";
    return new Retries(sender, values, { ...flags, dryRun }).run().finally(() => sender.close());
  }
  const { reply, rest } = await new VerbRequests(sender, verb, values)
    .answer(flags.all === true)
    .finally(() => sender.close());
  const outcome = outcomeOf(verb.name, responseIn(reply), values);
  if (typeof outcome === "object") {
    process.exitCode = 1;
    note(`truba: ${outcome.failure}`);
  }
  if (flags.json === true) await print(jsonLine(declared(verb, responseIn(reply))));
  else if (typeof outcome === "string") await print(`${cellText(outcome)}\n`);
  else if (outcome === undefined) await printReply(verb, values, reply, flags);
  if (rest !== undefined) note(`More results are available: ${rest}.`);
}

/** Keeps only the fields that the HTTP API returns. RESP returns more for a record. */
function declared(verb: ShellVerb, response: object): object {
  return Object.fromEntries(Object.entries(response).filter(([name]) => name in verb.response));
}

/** Options that cannot be the reason why a list is empty. */
const notFilters = new Set(["count", "newest", "steps", "waitMs", "leaseMs", "previewBytes"]);

async function printReply(
  verb: ShellVerb,
  values: Values,
  reply: RespReply,
  flags: RetryFlags,
): Promise<void> {
  const fields = fieldsOf(reply);
  const [[name, first] = ["", null]] = fields;
  if (fields.size === 1 && Array.isArray(first) && first.length === 0) {
    const filters = verb.fields.filter(
      (field) => field.optional === true && !notFilters.has(field.name),
    );
    note(
      emptyText(
        verb.name,
        name,
        filters.some((field) => values[field.name] !== undefined),
      ),
    );
    return;
  }
  const screen = { isTerminal: process.stdout.isTTY, hasColors: false, isCompact: true };
  if (verb.name === "record.get") {
    const { text } = valueAnswer(fields, screen);
    await print(typeof text === "string" ? `${text}\n` : text);
    return;
  }
  const text =
    ownTexts[verb.name]?.(responseIn(reply) as never, dialectOf(values, flags)) ??
    verbText(fields, screen);
  if (text !== "") await print(`${text}\n`);
}

const ownTexts: Readonly<Partial<Record<string, (response: never, dialect: Dialect) => string>>> = {
  "record.list": ({ keys }: { keys: string[] }) => keys.map(cellText).join("\n"),
  "workflow.get": runDetailsText,
  "workflow.item": itemText,
  "workflow.items": (items) => itemListText(items, { hasCursors: false }),
  "workflow.events": runEventsText,
  "workflow.list": (runs) => runListText(runs, { hasCursors: false }),
  "workflow.result": outputText,
  "workflow.ask": outputText,
  "workflow.answer": outputText,
};

/** Replaces line breaks and tabs with spaces, because escaping them would break the JSON. */
function outputText({ output = "" }: Pick<ResponseOf<"workflow.result">, "output">): string {
  return cellText(output.replace(/[\t\n\r]/g, " "));
}

function dialectOf({ workflow, id }: Values, flags: RetryFlags): Dialect {
  const run = { workflow: String(workflow), id: String(id) };
  return {
    graceOption: "--grace",
    itemsCommand: (map, state) =>
      runCommandLine("items", { ...run, map }, ["--state", state], flags),
  };
}

function note(text: string): void {
  process.stderr.write(`${cellText(text)}\n`);
}
