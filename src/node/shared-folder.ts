/**
 * One process's access to a shared data directory. Every process is a client of the directory's
 * node, and the one that holds the lock also runs it. So there is no election: a client
 * that finds nobody listening tries the lock. A connected process does nothing for the lock.
 */
import { TrubaError, errorText, hasCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Connection } from "../base/network/network.ts";
import type { SharedDirectory } from "../base/ownership/shared-directory.ts";
import { type Clock, delay } from "../base/time/clock.ts";
import { channelClosed } from "../protocol/channel.ts";
import { ArchiveLocked, ArchiveRefusal } from "./archive/archive-errors.ts";
import type { Node } from "./node.ts";

/** A node that listens on the socket. */
export interface Ownership {
  readonly node: Node;
  /** Connects this process to its own node. */
  connect(): Connection;
  /**
   * Stops the node and releases the lock. Unless `isClosing`, this process goes on as a client.
   * Rejects with `Archive.closeError`.
   */
  stop(options: { readonly isClosing: boolean }): Promise<void>;
}

/** The owner's answer to a process that has called `listen`. `yielding`: it releases the directory. */
export type PortsAnswer = "listening" | "not listening" | "yielding";

interface SharedFolderParts {
  readonly directory: SharedDirectory;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Tries the lock once, or rejects with DATALOCKED. Absent if the process is only a client. */
  readonly own: ((folder: SharedFolder) => Promise<Ownership>) | undefined;
  /** The log is in a database, so a deleted directory can be rebuilt. */
  readonly isCache?: boolean;
}

/** A time in which nobody listens. Times are monotonic. */
interface Gap {
  readonly sinceMs: number;
  nextLockMs: number;
  /** Why the last attempt to become the owner has failed. */
  error?: unknown;
  warning?: string;
  startingRecord?: string;
}

export class SharedFolder {
  readonly directory: SharedDirectory;
  /** Called when log time jumps at this process's own node. */
  readonly timeJumpListeners: (() => void)[] = [];
  readonly #parts: SharedFolderParts;
  #ownership: Ownership | undefined;
  /** The node's start or stop that is in progress. */
  #change: Promise<void> | undefined;
  #gap: Gap | undefined;
  #hasOpened = false;
  /** Until this monotonic time, the lock is left to other processes. */
  #yieldsUntilMs = -Infinity;
  #isClosed = false;

  constructor(parts: SharedFolderParts) {
    this.#parts = parts;
    this.directory = parts.directory;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Whether the directory has had an owner since `open` was called. */
  get hasOpened(): boolean {
    return this.#hasOpened;
  }

  get isOwner(): boolean {
    return this.#ownership !== undefined;
  }

  /** Nobody listens, but the lock is held by an owner that is stopping or starting. */
  get isChangingOwner(): boolean {
    const { own, clock } = this.#parts;
    const gap = this.#gap;
    if (own === undefined || gap === undefined || !this.mayGetOwner) return false;
    return clock.monotonicMs() - gap.sinceMs < limits.sharedTakeoverMaxMs;
  }

  /** False while this process's attempts to take over fail for another reason than the lock. */
  get mayGetOwner(): boolean {
    const error = this.#gap?.error;
    return error === undefined || hasCode(error, "DATALOCKED");
  }

  /**
   * Resolves when the directory has an owner. Rejects with the errors of `Node.open`, or after
   * `timeoutMs` with DATALOCKED, or with NOCONNECTION if this process is only a client. It
   * waits for as long as an owner starts, and up to `archiveMaxMs` for an archive that is in use.
   */
  async open(timeoutMs: number, archiveMaxMs = 0): Promise<void> {
    const { clock, own } = this.#parts;
    const endMs = clock.monotonicMs() + archiveMaxMs;
    if (own !== undefined) this.directory.checkUser();
    while (!this.#hasOpened) {
      try {
        (await this.#reach(timeoutMs)).destroy();
        this.#hasOpened = true;
      } catch (error) {
        const leftMs = endMs - clock.monotonicMs();
        if (!(error instanceof ArchiveLocked) || leftMs <= 0) throw error;
        this.#maybeWarn(error);
        await delay(clock, Math.min(leftMs, limits.sharedLockRetryMaxMs));
        if (this.#gap !== undefined) this.#gap.nextLockMs = 0;
      }
    }
  }

  /** Implements `Network.connect`. It waits through a takeover, so requests need no back-off. */
  async connect(): Promise<Connection> {
    try {
      return await this.#reach(limits.clientRetryMaxMs);
    } catch (error) {
      this.#maybeWarn(error);
      throw error;
    }
  }

  /** Implements `Dialer.explainSilence`. */
  explainSilence(): string {
    const { path, ownerText } = this.directory;
    const hint = this.isOwner ? "" : "; check whether it is paused or busy";
    return `; the owner of data directory "${path}" is ${ownerText}${hint}`;
  }

  /** Releases the directory, and lets another process take it. This one goes on as a client. */
  handOver(): void {
    if (!this.isOwner) return;
    const wait = (): void => {
      this.#yieldsUntilMs = this.#parts.clock.monotonicMs() + limits.sharedHandoverMs;
    };
    void this.#track(this.#release().then(wait, wait));
  }

  /** Before a stop: disconnects from a database that does not respond. See `Engine.disconnect`. */
  abandonDatabase(): void {
    this.#ownership?.node.engine.disconnect();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#change?.catch(() => {});
    await this.#release();
  }

  /** An idle worker has no call that would report the gap. An ordinary takeover needs no warning. */
  #maybeWarn(error: unknown): void {
    const { clock, logger } = this.#parts;
    const gap = this.#gap;
    const warning = `waiting for the database: ${errorText(error)}`;
    if (gap === undefined || gap.warning === warning || this.#isClosed) return;
    const hasFailedToStart = error === gap.error;
    if (!hasFailedToStart && clock.monotonicMs() - gap.sinceMs < limits.sharedWaitWarnMs) return;
    gap.warning = warning;
    logger.warn({}, warning);
  }

  async #reach(maxMs: number): Promise<Connection> {
    const { directory, clock, own } = this.#parts;
    let endMs = clock.monotonicMs() + maxMs;
    for (;;) {
      const connection = this.#ownership?.connect() ?? (await directory.maybeConnect());
      if (connection !== undefined) {
        this.#gap = undefined;
        return connection;
      }
      if (this.#isClosed) throw channelClosed();
      const nowMs = clock.monotonicMs();
      const gap = (this.#gap ??= { sinceMs: nowMs, nextLockMs: nowMs });
      // Trying the lock starts a process, so it is tried less often than the socket.
      const lockEveryMs = Math.min(limits.sharedLockRetryMaxMs, 25 + (nowMs - gap.sinceMs) / 2);
      if (
        own !== undefined &&
        !this.isOwner &&
        nowMs >= Math.max(gap.nextLockMs, this.#yieldsUntilMs)
      ) {
        gap.nextLockMs = nowMs + lockEveryMs;
        try {
          await (this.#change ?? this.#track(this.#acquire(own)));
          gap.error = undefined;
          if (this.isOwner || nowMs < endMs) continue;
        } catch (error) {
          gap.error = error;
          // Each attempt asks the store, and only an operator can change its answer.
          if (error instanceof ArchiveRefusal) gap.nextLockMs = nowMs + limits.sharedRefusedRetryMs;
        }
      }
      if (gap.error instanceof ArchiveLocked) throw gap.error;
      if (gap.error !== undefined && !hasCode(gap.error, "DATALOCKED")) throw gap.error;
      const record = directory.startingRecord;
      if (record !== undefined && record !== gap.startingRecord && !this.#hasOpened) {
        // Only a heartbeat extends the wait, since the owner may be dead or paused.
        gap.startingRecord = record;
        endMs = nowMs + Math.max(maxMs, maxMs > 0 ? 3 * limits.ownerHeartbeatMs : 0);
        this.#maybeWarn(stillStarting(directory));
      }
      if (nowMs >= endMs && record !== undefined) throw stillStarting(directory);
      if (nowMs >= endMs)
        throw hasCode(gap.error, "DATALOCKED")
          ? notShared(directory, gap.error)
          : noOwner(directory);
      await delay(clock, Math.min(lockEveryMs / 5, endMs - nowMs));
    }
  }

  async #acquire(own: (folder: SharedFolder) => Promise<Ownership>): Promise<void> {
    const { directory, isCache } = this.#parts;
    if (this.#hasOpened) {
      // A new database would be in the way of the one that is about to be put there.
      if (!directory.hasDatabase && isCache !== true) throw noDatabase(directory);
      if (!(await directory.isAtRest()) || this.#isClosed) return;
      directory.checkUser();
    }
    const ownership = await own(this);
    this.#ownership = ownership;
    ownership.node.requests.onTimeJump(() => {
      for (const listener of this.timeJumpListeners) listener();
    });
    // A server would exit and be restarted. Here, the next owner recovers the log.
    ownership.node.onFatal((error) => {
      const text = `the node of ${this.directory.path} has failed, and releases the directory`;
      this.#parts.logger.error({ error: errorText(error) }, text);
      if (this.#ownership === ownership) void this.#track(this.#release().catch(() => {}));
    });
  }

  async #release(): Promise<void> {
    const ownership = this.#ownership;
    this.#ownership = undefined;
    await ownership?.stop({ isClosing: this.#isClosed });
  }

  #track(change: Promise<void>): Promise<void> {
    const tracked = change.finally(() => {
      if (this.#change === tracked) this.#change = undefined;
    });
    return (this.#change = tracked);
  }
}

function notShared(directory: SharedDirectory, locked: unknown): TrubaError {
  const text = `${errorText(locked)}, which does not share it; every process must open it with { shared: true }, or connect to the address of a server`;
  return new TrubaError("DATALOCKED", directory.unreachableText ?? text);
}

function stillStarting({ path, ownerText }: SharedDirectory): TrubaError {
  const text = `the owner of data directory "${path}" (${ownerText}) has not finished starting`;
  return new TrubaError("NOCONNECTION", text);
}

function noOwner({ path, unreachableText }: SharedDirectory): TrubaError {
  const text = `no process serves data directory "${path}"; open it with { shared: true } in one`;
  return new TrubaError("NOCONNECTION", unreachableText ?? text);
}

function noDatabase({ path }: SharedDirectory): TrubaError {
  const text = `data directory "${path}" no longer holds a database; put one there, or restart the application to create an empty one or to restore its archive`;
  return new TrubaError("NOCONNECTION", text);
}
