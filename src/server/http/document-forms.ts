/** Maps HTTP to `DocumentService`: query options, responses, and conditional changes. */
import { TrubaError } from "../../base/errors.ts";
import type {
  Accepted,
  ChangeOptions,
  DocumentService,
  DocumentView,
} from "../../documents/vocabulary.ts";
import { acceptPatch } from "./bodies.ts";
import { type Conditions, tagOf } from "./document-conditions.ts";
import { type Answer, type HttpCall, jsonAnswer } from "./route.ts";

/** Compare-and-set attempts on a contended document before the condition counts as failed. */
const conditionTriesMaxCount = 8;

/** Longer clocks are omitted, as many clients allow 16 KiB of headers. The status has them. */
const vclockHeaderMaxLength = 4_096;

/** Responds with the document, or with 304. Throws Refusal HASHCONFLICT. */
export function viewAnswer(view: DocumentView, conditions: Conditions): Answer {
  const headers = {
    etag: tagOf(view.hash),
    // Browsers may cache and must revalidate. Proxies may not cache, since tokens control access.
    "cache-control": "private, no-cache",
    "truba-transactions": String(view.transactions),
    "truba-final": String(view.final),
    "truba-rejected": String(view.rejected),
    ...vclockHeader(view),
    ...acceptPatch,
  };
  if (conditions.isKnown(view.hash)) return { status: 304, headers, body: { kind: "none" } };
  return { status: 200, headers, body: jsonText(view.text) };
}

/** A response body from JSON that is already serialized. */
export function jsonText(text: string): Answer["body"] {
  return { kind: "bytes", bytes: Buffer.from(text, "utf8"), contentType: "application/json" };
}

/** Escapes non-ASCII characters, which source names may contain but headers may not. */
function vclockHeader({ vclock }: DocumentView): Readonly<Record<string, string>> {
  const text = JSON.stringify(vclock).replaceAll(
    /[^\x20-\x7e]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  return text.length <= vclockHeaderMaxLength ? { "truba-vclock": text } : {};
}

/** The response to an accepted change. */
export function acceptedAnswer(accepted: Accepted, status = 200): Answer {
  const { hash, text } = accepted;
  const headers = text === undefined && hash !== undefined ? { etag: tagOf(hash) } : {};
  return { ...jsonAnswer(accepted, status), headers };
}

/** The result of a conditional change, and whether it created the document. */
export interface Changed {
  readonly accepted: Accepted;
  readonly made: boolean;
}

/** Applies `change` if the conditions hold. Throws its errors, or TrubaError HASHCONFLICT. */
export async function changeIf(
  documents: DocumentService,
  name: string,
  conditions: Conditions,
  change: (options: Pick<ChangeOptions, "ifHash">) => Promise<Accepted>,
): Promise<Changed> {
  const { simple } = conditions;
  if (simple === "any") return { accepted: await change({}), made: false };
  if (simple !== undefined)
    return { accepted: await change({ ifHash: simple }), made: simple === "none" };
  for (let tries = 1; ; tries++) {
    const hash = await hashOf(documents, name);
    conditions.checkWrite(hash);
    try {
      const accepted = await change({ ifHash: hash ?? "none" });
      return { accepted, made: hash === undefined };
    } catch (error) {
      // Another writer was faster, but the new version may meet the conditions too.
      if (!isConflict(error) || tries >= conditionTriesMaxCount) throw error;
    }
  }
}

async function hashOf(documents: DocumentService, name: string): Promise<string | undefined> {
  try {
    return (await documents.read(name)).hash;
  } catch (error) {
    if (error instanceof TrubaError && error.code === "NODOCUMENT") return undefined;
    throw error;
  }
}

export function isConflict(error: unknown): boolean {
  return error instanceof TrubaError && error.code === "HASHCONFLICT";
}

/** The options of a change, from the query. */
export function changeOptionsOf({ query, signal }: HttpCall): ChangeOptions {
  const { wait, "dry-run": dryRun } = query as { wait?: "durable" | "stable"; "dry-run"?: boolean };
  return {
    signal,
    ...(wait === "stable" ? { untilFinal: true } : {}),
    ...(dryRun === true ? { dryRun } : {}),
  };
}
