/** Parses and applies a client's document change, and responds after the commit. */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import { bareText } from "../base/files/user-text.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";
import type { Json } from "../base/json.ts";
import { parseJson, refuseInexact, repeatedName } from "../patch/json-text.ts";
import type { Document } from "./document.ts";
import { defaultDocument } from "./document-name.ts";
import type { Version } from "./document-progress.ts";
import { isRejection } from "./order/rejection.ts";
import type { StoredTransaction } from "./transaction.ts";
import type { Accepted, ChangeOptions, Rejection } from "./vocabulary.ts";

/** See `DocumentService.patch`. */
export async function changeDocument(
  document: Document,
  operations: readonly Json[],
  options: ChangeOptions,
): Promise<Accepted> {
  const { untilFinal = false, lenient = false, dryRun = false, ifHash, signal } = options;
  signal?.throwIfAborted();
  // Nothing may be awaited between this check and the submission.
  const conflict = ifHash === undefined ? undefined : hashConflict(document, ifHash);
  if (conflict !== undefined) {
    // The conflicting state may not be durable yet.
    await document.version("facts");
    throw conflict;
  }
  if (dryRun) return tryChange(document, operations, lenient);
  const made = document.submit(operations, { lenient });
  if (made !== undefined && isRejection(made)) {
    await document.version("facts");
    throw failed(made);
  }
  if (made === undefined) {
    const { vclock, hash } = await document.version("hash");
    return { verdict: { kind: "ok" }, final: true, vclock, hash: must(hash) };
  }
  const version = await written(document, made);
  if (!untilFinal) return accepted(document, made, version);
  return writtenUntilFinal(document, made, signal);
}

/** Waits for the final verdict. The transaction exists already, so no error may invite a retry. */
async function writtenUntilFinal(
  document: Document,
  made: StoredTransaction,
  signal: AbortSignal | undefined,
): Promise<Accepted> {
  try {
    await document.whenFinal(made.source, made.id, signal);
    return accepted(document, made, await document.version("hash"));
  } catch (error) {
    if (!(error instanceof TrubaError) || !error.retryable) throw error;
    throw new TrubaError(
      "UNKNOWNOUTCOME",
      `transaction ${made.id} of ${made.source} in document ${document.name} was written, but may not be final: ${error.message}`,
      { cause: error },
    );
  }
}

/** Parses JSON and rejects inexact numbers. Throws TrubaError BADJSON, TOOLARGE or BADVALUE. */
export function checkedJson(text: string, what: string): Json {
  const bytes = Buffer.byteLength(text, "utf8");
  if (bytes > limits.documentPatchMaxBytes) {
    throw new TrubaError(
      "TOOLARGE",
      `${what} is ${bytes} bytes; the limit is ${limits.documentPatchMaxBytes}`,
    );
  }
  let value: Json;
  try {
    value = parseJson(text, what);
  } catch (error) {
    // A number that overflows a double is valid JSON, so report it as inexact.
    if (isJson(text)) refuseInexact(text, what);
    throw error;
  }
  refuseInexact(text, what);
  const repeated = repeatedName(text);
  if (repeated === undefined) return value;
  throw new TrubaError("BADJSON", `${what} has the name ${shown(repeated)} twice in one object`);
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Parses a patch without checking its operations. Throws as {@link checkedJson}, or BADPATCH. */
export function checkedPatch(text: string): readonly Json[] {
  const operations = checkedJson(text, "the patch");
  if (Array.isArray(operations)) return operations as readonly Json[];
  throw new TrubaError("BADPATCH", "a JSON Patch is an array of operations");
}

/** Resolves with the document's version once the transaction is durable. */
async function written(document: Document, { source, id }: StoredTransaction): Promise<Version> {
  try {
    // Hashing a large document blocks the node for a tenth of a second, so only reads do it.
    const isSmall = document.replica.weight <= limits.documentHashedMaxBytes;
    return await document.version(isSmall ? "hash" : "facts");
  } catch (error) {
    throw new TrubaError(
      "UNKNOWNOUTCOME",
      `transaction ${id} of ${source} in document ${document.name} may or may not be durable`,
      { cause: error },
    );
  }
}

function accepted(
  document: Document,
  { source, id }: StoredTransaction,
  { vclock, hash }: Version,
): Accepted {
  // A transaction that has left memory was accepted here, and is settled.
  const { verdict = { kind: "ok" } as const, final = true } =
    document.replica.verdictOf(source, id) ?? {};
  return { source, id, verdict, final, vclock, ...(hash === undefined ? {} : { hash }) };
}

function tryChange(document: Document, operations: readonly Json[], lenient: boolean): Accepted {
  const would = document.replica.dryRun(operations, { lenient });
  if (would.kind === "rejected") throw failed(would);
  const { text, hash } = would;
  return { verdict: { kind: "ok" }, final: false, vclock: document.replica.vclock, hash, text };
}

function failed(rejection: Rejection): TrubaError {
  return new TrubaError("PATCHFAILED", rejection.text, { cause: rejection });
}

/** Returns an error if the hash differs. `given` may be upper case or a quoted entity tag. */
function hashConflict(document: Document, given: string): TrubaError | undefined {
  const wanted = bareText(given).toLowerCase();
  const { replica, name } = document;
  const exists = replica.transactions > 0 || name === defaultDocument;
  const found = exists ? replica.hash() : "none";
  if (wanted === "*" ? exists : wanted === found) return undefined;
  const has = exists ? `has the hash ${found}` : "does not exist";
  return new TrubaError(
    "HASHCONFLICT",
    wanted === "*" || wanted === "none"
      ? `document ${name} ${has}`
      : `document ${name} ${has}; expected ${wanted}`,
  );
}
