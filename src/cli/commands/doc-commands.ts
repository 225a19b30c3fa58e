/** The `truba doc` commands. Each connects to one node as a client. */
import { readFile } from "node:fs/promises";
import { buffer as bytesOfStream } from "node:stream/consumers";
import { errorText } from "../../base/errors.ts";
import { readText } from "../../base/files/user-text.ts";
import type { Json } from "../../base/json.ts";
import { shown } from "../../base/shown-value.ts";
import type { DocumentChangeOptions } from "../../client/documents/document.ts";
import { checkedJson } from "../../documents/document-change.ts";
import { parseJson } from "../../patch/json-text.ts";
import { badUsage } from "../command-failure.ts";
import {
  acceptedText,
  conflictsText,
  documentStatusText,
  documentText,
  historyText,
  updateText,
} from "./doc-text.ts";
import { cellText, jsonLine, print } from "../output.ts";
import { pathArgument } from "../path-argument.ts";
import { withNode } from "../library-client.ts";
import type { NodeFlags } from "../connection-flags.ts";

interface ChangeFlags extends NodeFlags {
  readonly file?: string | undefined;
  readonly ifHash?: string | undefined;
  readonly final: boolean;
  readonly dryRun: boolean;
}

export async function runGet(
  name: string,
  flags: NodeFlags & { readonly at?: string | undefined },
): Promise<void> {
  const { at } = flags;
  await withNode(flags, async (db) => {
    const state = await db.document(name).get(at === undefined ? {} : { at });
    await print(
      flags.json ? jsonLine({ name, ...state }) : documentText(state.value, isTerminalOutput()),
    );
  });
}

export async function runList(flags: NodeFlags): Promise<void> {
  await withNode(flags, async (db) => {
    const names: string[] = [];
    for (;;) {
      const after = names.at(-1);
      const page = await db.documents({ count: 1_000, ...(after === undefined ? {} : { after }) });
      names.push(...page);
      if (page.length < 1_000) break;
    }
    await print(flags.json ? jsonLine({ names }) : names.map((name) => `${name}\n`).join(""));
  });
}

/** Throws CommandFailure if the JSON is missing or invalid. */
export async function runChange(
  kind: "patch" | "put",
  { name, text }: { readonly name: string; readonly text: string | undefined },
  flags: ChangeFlags,
): Promise<void> {
  const json = await readJsonInput(kind, text, flags.file);
  const options: DocumentChangeOptions = {
    until: flags.final ? "final" : "durable",
    ...(flags.ifHash === undefined ? {} : { ifHash: flags.ifHash }),
    ...(flags.dryRun ? { dryRun: true } : {}),
  };
  await withNode(flags, async (db) => {
    const document = db.document(name);
    const accepted =
      kind === "patch"
        ? await document.patch(json, options)
        : await document.put(exactValue(json), options);
    if (flags.json) await print(jsonLine(accepted));
    else if (accepted.text !== undefined)
      await print(documentText(parseJson(accepted.text, "the document"), isTerminalOutput()));
    else await print(acceptedText(accepted));
    if (accepted.verdict.kind === "rejected") process.exitCode = 1;
  });
}

export async function runHistory(
  name: string,
  flags: NodeFlags & {
    readonly from: number;
    readonly count: number;
    readonly source?: string | undefined;
    readonly rejected: boolean;
  },
): Promise<void> {
  const { from, count, source, rejected } = flags;
  await withNode(flags, async (db) => {
    const page = await db.document(name).history({
      from,
      count,
      ...(source === undefined ? {} : { source }),
      ...(rejected ? { verdict: "rejected" } : {}),
    });
    await print(flags.json ? page.transactions.map(jsonLine).join("") : historyText(page));
  });
}

export async function runConflicts(
  name: string,
  flags: NodeFlags & { readonly count: number },
): Promise<void> {
  await withNode(flags, async (db) => {
    const conflicts = await db.document(name).conflicts({ count: flags.count });
    await print(flags.json ? conflicts.map(jsonLine).join("") : conflictsText(conflicts));
  });
}

export async function runDocStatus(name: string, flags: NodeFlags): Promise<void> {
  await withNode(flags, async (db) => {
    const status = await db.document(name).status();
    await print(flags.json ? jsonLine(status) : documentStatusText(status));
  });
}

export async function runEvict(name: string, source: string, flags: NodeFlags): Promise<void> {
  await withNode(flags, async (db) => {
    const cut = await interruptible((signal) => db.document(name).evict(source, { signal }));
    if (cut === undefined) {
      process.stderr.write(
        "truba: interrupted; the eviction was requested and takes effect once the members agree\n",
      );
      return;
    }
    const text = `evicted ${cellText(source)} from ${cellText(name)}; ${cut} of its transactions are kept\n`;
    await print(flags.json ? jsonLine({ name, source, cut }) : text);
  });
}

export async function runWatch(name: string, flags: NodeFlags): Promise<void> {
  await withNode(flags, (db) =>
    interruptible(async (signal) => {
      for await (const update of db.document(name).subscribe({ signal })) {
        const { value, ...rest } = update;
        const printed = update.kind === "snapshot" ? { ...rest, value } : rest;
        await print(flags.json ? jsonLine(printed) : updateText(update));
      }
    }),
  );
}

/** Runs `work` until it finishes. Returns `undefined` if SIGINT or SIGTERM interrupts it. */
async function interruptible<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T | undefined> {
  const interrupted = new AbortController();
  const interrupt = (): void => interrupted.abort();
  process.once("SIGINT", interrupt);
  process.once("SIGTERM", interrupt);
  try {
    return await work(interrupted.signal);
  } catch (error) {
    if (error === interrupted.signal.reason) return undefined;
    throw error;
  } finally {
    process.off("SIGINT", interrupt);
    process.off("SIGTERM", interrupt);
  }
}

async function readJsonInput(
  kind: string,
  text: string | undefined,
  file: string | undefined,
): Promise<string> {
  if (text !== undefined && file !== undefined)
    throw badUsage("give the JSON either as an argument or with --file, not both");
  if (text !== undefined) return text;
  if (file !== undefined && file !== "-") {
    const path = pathArgument("--file", file);
    const bytes = await readFile(path).catch((error: unknown) => {
      throw badUsage(`--file ${shown(file)} cannot be read: ${errorText(error)}`);
    });
    return textOf(`--file ${shown(file)}`, bytes);
  }
  if (process.stdin.isTTY && file === undefined)
    throw badUsage(`doc ${kind} requires JSON as an argument, with --file, or on standard input`);
  return textOf("standard input", await bytesOfStream(process.stdin));
}

/** Throws CommandFailure for invalid UTF-8. */
function textOf(what: string, bytes: Uint8Array): string {
  const reading = readText(bytes);
  if ("text" in reading) return reading.text;
  throw badUsage(`${what} ${reading.problem}`);
}

/** Throws CommandFailure for JSON that is invalid or cannot be parsed without loss. */
function exactValue(text: string): Json {
  try {
    return checkedJson(text, "the document");
  } catch (error) {
    throw badUsage(cellText(errorText(error)));
  }
}

function isTerminalOutput(): boolean {
  return process.stdout.isTTY;
}
