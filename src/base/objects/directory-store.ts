/** A store in a directory, which may be on a network mount that hangs. */
import { must } from "../assert.ts";
import { TrubaError, errorText, isOutOfSpace, systemErrorCode } from "../errors.ts";
import { limits } from "../limits.ts";
import { type Clock, nextTurn } from "../time/clock.ts";
import { pause } from "../time/pause.ts";
import { ObjectFiles } from "./object-files.ts";
import type { ListOptions, ObjectStore } from "./object-store.ts";
import { type Watch, watched } from "./watched-call.ts";

/** How many names are sorted, or yielded, in one turn of the event loop. */
const runLength = 8_192;

export class DirectoryStore implements ObjectStore {
  readonly name: string;
  readonly #files: ObjectFiles;
  readonly #clock: Clock;
  readonly #waiting = new Set<() => void>();
  #runningCount = 0;
  #sweptAtMs = -Infinity;

  /** `path` is absolute. The first `create` makes the directory. */
  constructor(path: string, clock: Clock) {
    this.name = path;
    this.#files = new ObjectFiles(path, clock);
    this.#clock = clock;
  }

  mustExist(): void {
    this.#files.mustExist();
  }

  create(key: string, bytes: Buffer, signal?: AbortSignal): Promise<boolean> {
    return this.#call(signal, async () => {
      await this.#sweepIfDue();
      return this.#files.create(key, bytes);
    });
  }

  get(key: string, signal?: AbortSignal): Promise<Buffer | undefined> {
    return this.#call(signal, () => this.#files.read(key));
  }

  delete(key: string, signal?: AbortSignal): Promise<void> {
    return this.#call(signal, () => this.#files.delete(key));
  }

  async *list(folder: string, { after = "", signal }: ListOptions = {}): AsyncGenerator<string> {
    const runs: string[][] = [];
    const names: string[] = [];
    const endRun = (): void => void runs.push(names.splice(0).toSorted().toReversed());
    await this.#call(signal, (watch) =>
      this.#files.scan(
        { folder, after },
        {
          visit: (name) => {
            if (names.push(name) === runLength) endRun();
          },
          onEntry: () => {
            watch.signal.throwIfAborted();
            watch.noteProgress();
          },
        },
      ),
    );
    if (names.length > 0) endRun();
    for (let count = 1; runs.length > 0; count++) {
      if (count % runLength === 0) await nextTurn(this.#clock);
      signal?.throwIfAborted();
      yield `${folder}/${takeLeast(runs)}`;
    }
  }

  /** A hung listing or deletion occupies one of Node's four threads, and the node's own disk needs the others. */
  #call<T>(signal: AbortSignal | undefined, work: (watch: Watch) => Promise<T>): Promise<T> {
    const clock = this.#clock;
    const subject = `the disk of the archive ${this.name}`;
    const silenceMaxMs = limits.storeDiskSilenceMaxMs;
    return watched({ clock, subject, signal, silenceMaxMs }, async (watch) => {
      while (this.#runningCount >= limits.storeDiskCallsCount) {
        await pause(clock, Infinity, watch.signal, this.#waiting);
        watch.noteProgress();
      }
      this.#runningCount++;
      try {
        return await work(watch);
      } catch (error) {
        throw error instanceof TrubaError ? error : diskError(this.name, error);
      } finally {
        this.#runningCount--;
        for (const wake of this.#waiting) wake();
      }
    });
  }

  async #sweepIfDue(): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#sweptAtMs < limits.storeDraftMaxMs) return;
    this.#sweptAtMs = nowMs;
    // A leftover that cannot be removed must not stop the archive.
    await this.#files.sweep(this.#clock.wallMs() - limits.storeDraftMaxMs).catch(() => {});
  }
}

/** Each run is in descending order, and is removed with its last name. */
function takeLeast(runs: string[][]): string {
  const least = runs.reduce((best, run) => (must(run.at(-1)) < must(best.at(-1)) ? run : best));
  if (least.length === 1) runs.splice(runs.indexOf(least), 1);
  return must(least.pop());
}

const denied = "permission is denied; give this user access to the directory and its files";
const mistakes: Readonly<Record<string, string>> = {
  EACCES: denied,
  EPERM: denied,
  EROFS: "the file system is read-only; mount it for writing, or choose another directory",
  ENOTDIR: "a file is in the place of a directory; move it, or choose another path",
  ELOOP: "its symbolic links form a loop; choose another path",
  ENAMETOOLONG: "the path is too long; choose another",
};

function diskError(path: string, cause: unknown): TrubaError {
  const mistake = mistakes[systemErrorCode(cause) ?? ""];
  const trouble = isOutOfSpace(cause)
    ? "its disk is full; free some space"
    : "a file operation failed";
  const text = `the archive ${path}: ${mistake ?? trouble} (${errorText(cause)})`;
  return new TrubaError(mistake === undefined ? "NOCONNECTION" : "BADCONFIG", text, { cause });
}
