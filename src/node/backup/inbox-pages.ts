/**
 * The backup encoding of inbox rows (log/database/inbox.ts). Rows are spooled to a temporary file,
 * because an inbox can be larger than memory.
 *
 *     page   JSON: a list of { id, verb, target, options, payload }; the payload is base64 or null
 */
import { must } from "../../base/assert.ts";
import type { FileHandle, FileSystem } from "../../base/files/file-system.ts";
import type { InboxPush } from "../../log/database/inbox.ts";

/** The spool file in the data directory. It remains only after a crash just after its creation. */
export const spoolName = "inbox.tmp";

const uuid = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/;

export function pushAsJson({ id, verb, target, options, payload }: InboxPush): object {
  return { id, verb, target, options, payload: payload?.toString("base64") ?? null };
}

export function encodePage(rows: readonly InboxPush[]): Buffer {
  return Buffer.from(JSON.stringify(rows.map(pushAsJson)));
}

/** Returns `undefined` if the bytes are not a valid page. */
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

/** The location of a page in the spool file. */
export type SpooledPage = Readonly<Record<"offset" | "bytes", number>>;

/** Calls must not overlap. System errors are propagated unchanged. */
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
      // Unlink the open file, so that its space is freed however the process exits.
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
    return must(decodePage(page), "a spooled page must be decodable");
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
