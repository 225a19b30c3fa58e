/**
 * What a data directory remembers of its archive, as JSON with a checksum. While the file exists,
 * every start holds the segments that it finds, until the archive's last piece shows which are sent.
 */
import type { Environment } from "../../base/environment.ts";
import { TrubaError, errorText, systemErrorCode } from "../../base/errors.ts";
import type { Inode } from "../../base/files/file-system.ts";
import { limits } from "../../base/limits.ts";
import { decodeCheckedJson, encodeCheckedJson } from "../../state/checked-json.ts";
import { commitFile, writeSyncedFile } from "../../state/replaced-file.ts";
import { type LogCursor, isBefore } from "../../wal/log-cursor.ts";
import type { PieceHeader } from "./archive-format.ts";

/** With `.json`, tools that watch source files would restart the application. */
export const stateName = "archive.state";

/** The `gap` of a copy that a node has opened. Its log may differ from the archive's since then. */
export const copiedText = "the directory was copied";

export interface StoredState {
  readonly url: string;
  /** The recent starts that have written pieces, each with the end of the log that it left. */
  readonly writers: readonly { readonly id: string; readonly end?: LogCursor }[];
  /** A recent piece of this directory in `url`, or 0. */
  readonly piece: number;
  /** The inode of that directory's `wal`. A copy of the files has another. */
  readonly inode?: Inode | undefined;
  /** Set from a claim until its first base. No client is served meanwhile. */
  readonly awaitsBase?: true | undefined;
  /** Set once another node has claimed the archive. A start then needs the store. */
  readonly isReplaced?: true | undefined;
  /** Why the next piece must begin a new history. */
  readonly gap?: string | undefined;
  /** Where the log was after the last gap. No archive may continue from an earlier place. */
  readonly gapEnd?: LogCursor | undefined;
  /** The time of the oldest write that is not archived, during an outage or after a stop. */
  readonly behindSinceMs?: number | undefined;
  /** Since when the directory is opened without the option. */
  readonly offSinceMs?: number | undefined;
}

export class ArchiveState {
  /** Whether the start has found the file damaged. It then counts as empty. */
  readonly wasDamaged: boolean = false;
  readonly #environment: Environment;
  readonly #path: string;
  #current: StoredState = { url: "", writers: [], piece: 0 };
  #savedJson = JSON.stringify(this.#current);
  #saving: Promise<void> = Promise.resolve();
  #inode: Inode | undefined;

  constructor(environment: Environment, directory: string) {
    const { files, logger } = environment;
    this.#environment = environment;
    this.#path = `${directory}/${stateName}`;
    if (!this.exists) return;
    const handle = files.openSync(this.#path, "read");
    try {
      const bytes = Buffer.alloc(handle.sizeSync());
      handle.readSync(bytes, 0);
      this.#current = { ...this.#current, ...decodeCheckedJson(bytes, this.#path, "state") };
      this.#savedJson = JSON.stringify(this.#current);
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      this.wasDamaged = true;
      logger.error({ error: error.message }, "ignoring the damaged state of the archive");
    } finally {
      handle.closeSync();
    }
  }

  get current(): StoredState {
    return this.#current;
  }

  get exists(): boolean {
    return this.#environment.files.existsSync(this.#path);
  }

  /** Whether the files were copied from the directory that wrote the archive. */
  get isCopy(): boolean {
    const differs = (name: keyof Inode): boolean => {
      const [stored, own] = [this.#current.inode?.[name], this.#inode?.[name]];
      return stored !== undefined && own !== undefined && stored !== own;
    };
    return differs("number") || differs("birthMs");
  }

  /** Call it once the log exists. A state without an inode, as of version 0.7.0, gets this one. */
  noteInode(inode: Inode | undefined): void {
    this.#inode = inode;
    if (!this.isCopy) this.note({ inode });
  }

  /** A copy forgets the original's pieces, like a directory that was restored. */
  async forgetOriginal(): Promise<void> {
    if (this.isCopy) await this.save({ inode: this.#inode, writers: [], piece: 0 });
  }

  hasWrittenTo(url: string): boolean {
    return this.#current.url === url && this.#current.piece > 0;
  }

  /**
   * Whether this directory's log has everything up to that piece. A copy lacks the later writers,
   * or else it was made while the piece's writer ran, and its log ends earlier.
   */
  hasWritten({ writer, cursor }: PieceHeader): boolean {
    const found = this.#current.writers.find(({ id }) => id === writer);
    if (found?.end === undefined || cursor === undefined) return found !== undefined;
    return !isBefore(found.end, cursor);
  }

  /** Call it before a start appends to the log. */
  endWriters(end: LogCursor, running: string | undefined): void {
    const { writers } = this.#current;
    this.note({ writers: writers.map((each) => (each.id === running ? each : { end, ...each })) });
  }

  /** Must resolve before the writer's first piece. Rejects with a system error. */
  addWriter(
    { id, url }: { readonly id: string; readonly url: string },
    last: PieceHeader | undefined,
  ): Promise<void> {
    const earlier = this.#current.writers.filter((each) => each.id !== id);
    const first = earlier.length - limits.archiveWritersCount;
    const kept = earlier.filter((each, at) => at >= first || each.id === last?.writer);
    const piece = url === this.#current.url ? this.#current.piece : 0;
    return this.save({ url, piece, writers: [...kept, { id }], isReplaced: undefined });
  }

  /** Changes the state at once, and resolves when that is durable. Rejects with a system error. */
  save(change: Partial<StoredState> = {}): Promise<void> {
    this.#current = { ...this.#current, ...change };
    const saved = this.#saving.then(() => this.#write());
    this.#saving = saved.catch(() => {});
    return saved;
  }

  /** Like {@link save}, for a change that may wait for the next one if the disk is full. */
  note(change: Partial<StoredState>): void {
    this.save(change).catch((error: unknown) => {
      if (systemErrorCode(error) === undefined && !(error instanceof TrubaError)) throw error;
      this.#environment.logger.warn({ error: errorText(error) }, `cannot write ${this.#path}`);
    });
  }

  settled(): Promise<void> {
    return this.#saving;
  }

  async #write(): Promise<void> {
    const { files } = this.#environment;
    const json = JSON.stringify(this.#current);
    // A directory that has never reached an archive gets no file.
    if (json === this.#savedJson || this.#current.url === "") return;
    await writeSyncedFile(files, `${this.#path}.new`, encodeCheckedJson(json));
    await commitFile(files, this.#path);
    this.#savedJson = json;
  }
}
