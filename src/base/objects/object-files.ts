/**
 * The files of a directory store. All functions pass on the errors of the system.
 *
 *     FOLDER/NAME             an object
 *     FOLDER/NAME/.object     an object on a file system without hard links, such as exFAT
 *     .incomplete/UUID        an object that is being written or deleted
 *
 * An object gets its name only when it is complete, in one step that fails if the name is taken.
 * Two calls do that: `link`, and the `rename` of a directory that is not empty. Neither needs a
 * lock, which a killed writer would leave behind.
 */
import { randomUUID } from "node:crypto";
import { promises as fs } from "node:fs";
import { dirname, join } from "node:path";
import { TrubaError, systemError, systemErrorCode } from "../errors.ts";
import { retryWhileBusy } from "../files/busy-file.ts";
import { privateModes } from "../files/file-system.ts";
import { NodeFileSystem } from "../files/node-file-system.ts";
import { limits } from "../limits.ts";
import type { Clock } from "../time/clock.ts";
import { isObjectName } from "./object-store.ts";
import { StoreThread } from "./store-thread.ts";

const innerName = ".object";
/** How `link` fails without hard links. Node reports Windows's "invalid function" as EISDIR. */
const noLinks = /^(EPERM|EACCES|ENOTSUP|EOPNOTSUPP|ENOSYS|EINVAL|EISDIR|EMLINK)$/;

export class ObjectFiles {
  readonly #root: string;
  readonly #incomplete: string;
  readonly #system = new NodeFileSystem();
  readonly #thread: StoreThread;
  /** The directories whose own names this process has synced. */
  readonly #durable = new Set<string>();
  #mustExist = false;

  constructor(root: string, clock: Clock) {
    this.#thread = new StoreThread(clock);
    this.#root = root;
    this.#incomplete = join(root, ".incomplete");
  }

  /** See `ObjectStore.mustExist`. */
  mustExist(): void {
    this.#mustExist = true;
  }

  async create(key: string, bytes: Buffer): Promise<boolean> {
    const path = join(this.#root, key);
    await this.#makeDirectory(dirname(path));
    const draft = await this.#newDraft();
    try {
      await this.#thread.write(draft, bytes);
      const isCreated = await this.#maybeLink({ draft, path });
      // Also for an existing object: its writer may have been killed before this step.
      await this.#thread.syncDirectory(dirname(path));
      return isCreated;
    } finally {
      await this.#removeDraft(draft);
    }
  }

  async read(key: string): Promise<Buffer | undefined> {
    const path = join(this.#root, key);
    const found = await this.#thread.stat(path).catch(unlessMissing);
    if (found === undefined) return undefined;
    if (found.type === "directory") return this.read(`${key}/${innerName}`);
    if (found.type === "file" && found.size <= limits.archiveObjectMaxBytes)
      return this.#thread.read(path).catch(unlessMissing);
    const text = `${path} is not a file of at most ${limits.archiveObjectMaxBytes.toLocaleString("en-US")} bytes, so it is not part of an archive; move it away`;
    throw new TrubaError("BADCONFIG", text);
  }

  /** Calls `visit` with each name above `after`, in any order, and `onEntry` for every file. */
  async scan(
    { folder, after }: Record<"folder" | "after", string>,
    { visit, onEntry }: { visit: (name: string) => void; onEntry: () => void },
  ): Promise<void> {
    const path = join(this.#root, folder);
    const entries = await fs.opendir(path, { bufferSize: 1_024 }).catch(unlessMissing);
    if (entries === undefined && (this.#mustExist || this.#durable.has(path))) {
      if (!(await exists(this.#root))) throw this.#gone();
      // The writer now knows that the archive was emptied.
      this.#durable.clear();
    }
    for await (const entry of entries ?? []) {
      const { name } = entry;
      onEntry();
      if (`${folder}/${name}` <= after || !isObjectName(name)) continue;
      if (!entry.isDirectory() || (await exists(join(path, name, innerName)))) visit(name);
    }
  }

  async delete(key: string): Promise<void> {
    const path = join(this.#root, key);
    const found = await fs.lstat(path).catch(unlessMissing);
    if (found === undefined) return;
    if (!found.isDirectory()) await this.#system.unlink(path).catch(unlessMissing);
    else if (await exists(join(path, innerName))) await this.#discard(path);
    // After a power cut, a deleted base must not return without its parts.
    await this.#thread.syncDirectory(dirname(path));
  }

  /** Removes the drafts that were last written before that time. A live writer's call then fails. */
  async sweep(beforeMs: number): Promise<void> {
    for (const name of await fs.readdir(this.#incomplete)) {
      const path = join(this.#incomplete, name);
      const found = await fs.lstat(path).catch(unlessMissing);
      if (found === undefined || found.mtimeMs >= beforeMs) continue;
      if (/^[\da-f-]{36}$/.test(name)) await this.#discard(path);
    }
  }

  async #maybeLink({ draft, path }: Record<"draft" | "path", string>): Promise<boolean> {
    try {
      await this.#thread.link(draft, path);
      return true;
    } catch (error) {
      const code = systemErrorCode(error) ?? "";
      if (code === "EEXIST") return false;
      if (!noLinks.test(code)) throw error;
      return this.#maybeRename({ draft, path });
    }
  }

  async #maybeRename({ draft, path }: Record<"draft" | "path", string>): Promise<boolean> {
    const wrapper = await this.#newDraft();
    let isCreated = false;
    try {
      await fs.mkdir(wrapper, privateModes.directory);
      await this.#system.rename(draft, join(wrapper, innerName));
      await this.#thread.syncDirectory(wrapper);
      await retryWhileBusy(async () => {
        // Windows reports a taken name like a busy one, and lets a directory replace a file.
        if (await exists(path)) return;
        await fs.rename(wrapper, path);
        isCreated = true;
      });
    } catch (error) {
      if (!(await exists(path))) throw error;
    } finally {
      await this.#removeDraft(wrapper);
    }
    return isCreated;
  }

  /** Renames first, so that an emptied directory never has, or gets, the name of an object. */
  async #discard(path: string): Promise<void> {
    const draft = await this.#newDraft();
    await this.#system.rename(path, draft).catch(unlessMissing);
    await this.#removeDraft(draft);
  }

  async #newDraft(): Promise<string> {
    await this.#makeDirectory(this.#incomplete);
    return join(this.#incomplete, randomUUID());
  }

  async #makeDirectory(path: string): Promise<void> {
    const parent = dirname(path);
    if (!(await this.#hasDirectory(path))) {
      // An object under an empty mount point would be hidden when the volume returns.
      if (this.#durable.has(path) && path !== this.#incomplete) throw this.#gone();
      if (this.#mustExist && path === this.#root) throw this.#gone();
      if (parent !== path && !(await this.#hasDirectory(parent))) await this.#makeDirectory(parent);
      await fs.mkdir(path, privateModes.directory).catch((error: unknown) => {
        if (systemErrorCode(error) !== "EEXIST") throw error;
      });
    }
    if (this.#durable.has(path)) return;
    await this.#thread.syncDirectory(parent);
    this.#durable.add(path);
  }

  /** What cannot be removed now is left to a sweep. */
  #removeDraft(path: string): Promise<void> {
    return this.#thread.remove(path).catch(() => {});
  }

  /** Throws if a file is there. Windows would only report that the paths below it are missing. */
  async #hasDirectory(path: string): Promise<boolean> {
    const found = await this.#thread.stat(path).catch(unlessMissing);
    if (found !== undefined && found.type !== "directory") throw systemError("ENOTDIR", path);
    return found !== undefined;
  }

  #gone(): TrubaError {
    const text = `the archive ${this.#root} has disappeared; mount its volume again, or create that directory to begin a new archive`;
    return new TrubaError("NOCONNECTION", text);
  }
}

async function exists(path: string): Promise<boolean> {
  return (await fs.stat(path).catch(unlessMissing)) !== undefined;
}

function unlessMissing(error: unknown): undefined {
  if (systemErrorCode(error) !== "ENOENT") throw error;
}
