/**
 * The archive's part of a start, before the directory has an identity or an open log. An empty
 * directory must never begin over an archive with data. So it needs the store, claims the archive,
 * and is restored from it if that is wanted.
 */
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { RetryingStore } from "../../base/objects/retrying-store.ts";
import { randomHex } from "../../base/random.ts";
import { delay } from "../../base/time/clock.ts";
import { pause } from "../../base/time/pause.ts";
import { interruptedRestore, isConfirmed, readUnconfirmed } from "../identity/identity.ts";
import { ArchiveLocked, isOperational, notEmpty } from "./archive-errors.ts";
import { type ArchiveOptions, type ArchiveSettings, settingsOf } from "./archive-options.ts";
import { ArchiveState, stateName } from "./archive-state.ts";
import { type NewPiece, PieceChain } from "./piece-chain.ts";
import { restoreAtStart } from "./reading/start-restore.ts";

interface StartOptions {
  readonly dataDirectory: string;
  readonly archive?: ArchiveOptions | undefined;
  readonly waitForDataMs?: number | undefined;
  readonly cluster?: { readonly join: readonly unknown[] } | undefined;
  readonly log?: unknown;
}

export interface OpenedArchive {
  readonly directory: string;
  /** `undefined` if the directory has an archive, but was opened without the option. */
  readonly settings: ArchiveSettings | undefined;
  readonly state: ArchiveState;
  /** The id of this start in its pieces. */
  readonly writer: string;
  /** Ends the pieces that show that a restoring node is alive. */
  stopAlive(): Promise<void>;
}

/** Throws TrubaError BADCONFIG. */
export function checkArchiveOptions({ archive, cluster, log }: StartOptions): void {
  const conflicts = [
    archive !== undefined &&
      log !== undefined &&
      "an archive cannot be used with a PostgreSQL log; archive the database with its own tools",
    archive?.restore === true &&
      archive.singleWriter === true &&
      "the archive's restore cannot be used with single-writer, because it relies on the store to keep two nodes apart",
    archive?.restore === true &&
      (cluster?.join.length ?? 0) > 0 &&
      '--archive-restore cannot be used with --join: an empty member gets its data from the others, and a lost cluster needs "truba restore"',
  ];
  for (const text of conflicts) if (text !== false) throw new TrubaError("BADCONFIG", text);
}

/**
 * The directory must be locked. Throws TrubaError BADCONFIG, DATALOCKED or NOCONNECTION, or an error
 * of the restore.
 */
export async function openArchive(
  environment: Environment,
  options: StartOptions,
): Promise<OpenedArchive | undefined> {
  const { files, random } = environment;
  const { dataDirectory: directory } = options;
  const state = new ArchiveState(environment, directory);
  const settings = options.archive && settingsOf(options.archive);
  const isEmpty = !isConfirmed(files, directory);
  if (settings === undefined && state.current.url === "") return undefined;
  if (isEmpty && interruptedRestore(files, directory) === undefined)
    readUnconfirmed(files, directory);
  // The caller refuses an interrupted restore, unless a start began it and this one repeats it.
  else if (isEmpty && !(state.current.awaitsBase && settings?.restore)) return undefined;
  if (settings === undefined && (isEmpty || state.current.awaitsBase)) {
    // This database goes its own way, so an earlier claim must not let it into the archive.
    files.unlinkSync(`${directory}/${stateName}`);
    await files.syncDirectory(directory);
    return undefined;
  }
  if (settings !== undefined && !isEmpty && state.hasWrittenTo(settings.store.name))
    settings.store.mustExist?.();
  const opened = { directory, settings, state, writer: randomHex(random, 16) };
  if (settings === undefined || !isEmpty || (options.cluster?.join.length ?? 0) > 0)
    return { ...opened, stopAlive: async () => {} };
  const start = new EmptyStart(environment, { ...opened, settings });
  await start.run(options.waitForDataMs ?? 0);
  return { ...opened, stopAlive: () => start.stopAlive() };
}

interface EmptyStartParts extends Omit<OpenedArchive, "stopAlive"> {
  readonly settings: ArchiveSettings;
}

class EmptyStart {
  readonly #environment: Environment;
  readonly #parts: EmptyStartParts;
  readonly #chain: PieceChain;
  readonly #stop = new AbortController();
  #alive: Promise<void> | undefined;

  constructor(environment: Environment, parts: EmptyStartParts) {
    const { settings, writer } = parts;
    const own = { writer, promisesAlive: settings.restore, clusterId: "", nodeId: 0 };
    this.#environment = environment;
    this.#parts = parts;
    this.#chain = new PieceChain(new RetryingStore(settings.store, environment.clock), own);
  }

  async run(waitMs: number): Promise<void> {
    const { directory, settings } = this.#parts;
    const { clock, logger } = this.#environment;
    const endMs = clock.monotonicMs() + waitMs;
    const slow = clock.after(limits.archiveStartMaxMs, () => {
      settings.onWaiting?.();
      const text = "the data directory is empty; waiting for the store of its archive";
      logger.warn({ url: settings.store.name }, text);
    });
    await this.#chain.read(0).finally(() => slow.cancel());
    if (!settings.singleWriter) await this.#chain.probe();
    let wasClosed = false;
    for (let isAlive = false; ; isAlive = true) {
      await this.#untilFree(endMs, isAlive);
      wasClosed = this.#chain.last?.kind === "closed";
      if (await this.#maybeClaim()) break;
      await this.#chain.read(0);
    }
    if (settings.restore) this.#alive = this.#sendAlive();
    if (this.#chain.last?.served === 0) {
      // A mistyped prefix, or a volume that is not mounted, looks like a first start.
      const text = `the archive ${settings.store.name} has no data to restore; beginning a new database`;
      if (settings.restore) logger.warn({}, text);
      return;
    }
    settings.onWaiting?.();
    try {
      await restoreAtStart(this.#environment, { store: settings.store, directory, wasClosed });
    } catch (error) {
      await this.stopAlive();
      throw error;
    }
  }

  async stopAlive(): Promise<void> {
    this.#stop.abort(new TrubaError("STOPPED", "the start has ended"));
    await this.#alive;
  }

  /**
   * Silence is measured on this clock, because the writer's may differ. `endMs` limits only the wait
   * for a writer that may be alive.
   */
  async #untilFree(endMs: number, wasAlive: boolean): Promise<void> {
    const { clock, logger } = this.#environment;
    const { directory, settings, state } = this.#parts;
    const url = settings.store.name;
    let isAlive = wasAlive;
    let heardMs = clock.monotonicMs();
    for (let count = 0; ; count++) {
      const { last, next } = this.#chain;
      if (last === undefined) return;
      const isOwn = state.current.awaitsBase === true && state.hasWritten(last);
      const isFree = isOwn || last.kind === "closed" || (settings.claim && !last.promisesAlive);
      if (!settings.restore && (last.served > 0 || !(isFree || settings.claim)))
        throw notEmpty({ url, directory }, last);
      const nowMs = clock.monotonicMs();
      if (isFree || (last.promisesAlive && nowMs - heardMs >= limits.archiveSilenceMs)) return;
      if (nowMs >= endMs && (isAlive || !last.promisesAlive)) throw new ArchiveLocked(url, last);
      if (count === 0) {
        settings.onWaiting?.();
        const text = `the last writer has not closed the archive; waiting until it does, or is silent for ${limits.archiveSilenceMs / 1_000} s`;
        logger.warn({ url }, text);
      }
      await delay(clock, limits.archiveWatchEveryMs);
      await this.#chain.read(0);
      isAlive = this.#chain.next !== next;
      if (isAlive) heardMs = clock.monotonicMs();
    }
  }

  async #maybeClaim(): Promise<boolean> {
    const { settings, state, writer } = this.#parts;
    const { last, next } = this.#chain;
    // The writers of a database that was deleted must not count as this one's.
    if (!state.current.awaitsBase)
      await state.save({ awaitsBase: true, writers: [], piece: 0, gapEnd: undefined });
    // Its log is about to be created.
    state.note({ inode: undefined });
    await state.addWriter({ id: writer, url: settings.store.name }, last);
    const timeMs = this.#environment.clock.wallMs();
    const piece = this.#chain.prepare({ kind: "claim", timeMs, history: next, claim: next });
    if (!(await this.#chain.maybeAppend(piece)) || (await this.#chain.isOvertaken())) return false;
    await state.save({ piece: next });
    return true;
  }

  /** If another node takes the archive meanwhile, the shipper finds that before this one serves. */
  async #sendAlive(): Promise<void> {
    const { clock } = this.#environment;
    const { signal } = this.#stop;
    let piece: NewPiece | undefined;
    while (!signal.aborted) {
      try {
        await pause(clock, limits.archiveAliveEveryMs, signal);
        piece ??= this.#chain.prepare({ kind: "alive", timeMs: clock.wallMs() });
        if (!(await this.#chain.maybeAppend(piece, signal))) return;
        piece = undefined;
      } catch (error) {
        if (!isOperational(error)) throw error;
      }
    }
  }
}
