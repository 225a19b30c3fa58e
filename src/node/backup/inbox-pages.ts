/**
 * Rows of an inbox (log/inbox.ts) as a backup holds them, and a temporary file for them: an inbox
 * can be larger than memory.
 *
 *     page   JSON: a list of { id, verb, target, options, payload }; the payload is base64 or null
 */
import { must } from "../../base/assert.ts";
import type { FileHandle, FileSystem } from "../../base/files/file-system.ts";
import type { InboxPush } from "../../log/inbox.ts";

/** In the data directory. Only a crash at the wrong moment leaves it there. */
export const spoolName = "inbox.tmp";

const uuid = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/;

export function pushAsJson({ id, verb, target, options, payload }: InboxPush): object {
  return { id, verb, target, options, payload: payload?.toString("base64") ?? null };
}

export function encodePage(rows: readonly InboxPush[]): Buffer {
  return Buffer.from(JSON.stringify(rows.map(pushAsJson)));
}

/** `undefined` if the bytes are not a page. */
export function decodePage(bytes: Buffer): InboxPush[] | undefined {
  try {
    return (JSON.parse(bytes.toString()) as Record<string, unknown>[]).map((row) => ({
      id: must(uuid.exec(text(row["id"]))?.[0]),
      verb: text(row["verb"]),
      target: text(row["target"]),
      options: text(row["options"]),
      payload: row["payload"] === null ? undefined : Buffer.from(text(row["payload"]), "base64"),
    }));
  } catch {
    return undefined;
  }
}

/** Where a page is in its spool. */
export type SpooledPage = Readonly<Record<"offset" | "bytes", number>>;

/** One call at a time. System errors pass unchanged. */
export class InboxSpool {
  bytes = 0;
  readonly #files: FileSystem;
  readonly #path: string;
  #handle: FileHandle | undefined;

  constructor(files: FileSystem, directory: string) {
    this.#files = files;
    this.#path = `${directory}/${spoolName}`;
  }

  async add(rows: readonly InboxPush[]): Promise<SpooledPage> {
    if (this.#handle === undefined) {
      if (this.#files.existsSync(this.#path)) this.#files.unlinkSync(this.#path);
      this.#handle = this.#files.openSync(this.#path, "create");
      // Without a name its space is freed however the process ends.
      this.#files.unlinkSync(this.#path);
    }
    const page = encodePage(rows);
    const offset = this.bytes;
    await this.#handle.write(page, offset);
    this.bytes += page.length;
    return { offset, bytes: page.length };
  }

  async read({ offset, bytes }: SpooledPage): Promise<InboxPush[]> {
    const page = Buffer.alloc(bytes);
    await must(this.#handle).read(page, offset);
    return must(decodePage(page), "a spooled page is read as it was written");
  }

  close(): void {
    this.#handle?.closeSync();
    this.#handle = undefined;
  }
}

function text(value: unknown): string {
  if (typeof value === "string") return value;
  throw new TypeError("not a string");
}
