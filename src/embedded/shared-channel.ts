/** The channel to a shared directory's owner. Only pending work keeps the process alive. */
import { limits } from "../base/limits.ts";
import { type Clock, delay } from "../base/time/clock.ts";
import type { ProcessHold } from "../base/time/process-hold.ts";
import { processLabel } from "../base/process-label.ts";
import { isEarlierRelease } from "../base/version.ts";
import { type ClientWorld, isTriedAgain } from "../client/caller.ts";
import type { CallOptions, RunningWork } from "../protocol/channel.ts";
import { RespChannel } from "../client/resp/resp-channel.ts";
import type { SharedFolder } from "../node/shared-folder.ts";
import { insertIntoInbox } from "../node/database/inbox-insert.ts";
import { runningWords } from "../protocol/resp/running-work.ts";
import type { AnyRequest, RequestOf, Verb } from "../protocol/verbs/requests.ts";

export class SharedChannel extends RespChannel {
  readonly expectsRestarts = true;
  readonly isOnThisMachine = true;
  /** After a close, no timer keeps the process alive, so those who wait must learn of it. */
  onClose: (() => void) | undefined;
  /** Set if an owner may count on this process for the archive. See server/successors.ts. */
  leavesAtClose = false;
  readonly #folder: SharedFolder;
  readonly #clock: Clock;
  readonly #hold: ProcessHold;
  /** The last connection to an owner that is known to accept {@link nameRunning}. */
  #namingLink: object | undefined;
  readonly #release = (): void => this.#hold.release();

  constructor(
    folder: SharedFolder,
    { clock, random, hold }: ClientWorld & { hold: ProcessHold },
    timeoutMs: number,
  ) {
    super({
      clock,
      random,
      timeoutMs,
      network: folder,
      addresses: [folder.directory.address],
      discover: false,
      finishesUpgrade: true,
      processLabel: processLabel(),
      insert: insertIntoInbox,
      isInNodeProcess: () => folder.isOwner,
      // The socket of a dead owner closes. A silent owner is busy, and still has the lock.
      patience: {
        connectMs: limits.clientConnectMaxMs,
        beatMs: limits.clientSilenceMs,
        silentBeats: Infinity,
      },
    });
    this.#folder = folder;
    this.#clock = clock;
    this.#hold = hold;
  }

  override call<V extends Verb>(verb: V, request: RequestOf<V>, options?: CallOptions) {
    return this.#held(super.call(verb, request, options));
  }

  override atomic(requests: readonly AnyRequest[], options?: CallOptions) {
    return this.#held(super.atomic(requests, options));
  }

  override where(key: string, options?: CallOptions) {
    return this.#held(super.where(key, options));
  }

  override command(words: readonly (string | Uint8Array)[], options?: CallOptions) {
    return this.#held(super.command(words, options));
  }

  override askTime(): Promise<void> {
    return this.#held(super.askTime());
  }

  override async *stream(...request: Parameters<RespChannel["stream"]>) {
    this.#hold.acquire();
    try {
      yield* super.stream(...request);
    } finally {
      this.#hold.release();
    }
  }

  /** The owner's own handlers need no names: they block their node too. */
  get nameRunning(): ((work?: RunningWork) => void) | undefined {
    return this.#folder.isOwner ? undefined : this.#nameRunning;
  }

  readonly #nameRunning = (work?: RunningWork): void => {
    const { link } = this;
    if (link === undefined) return;
    if (link !== this.#namingLink && isEarlierRelease(link.nodeVersion ?? "")) return;
    this.#namingLink = link;
    link.write(runningWords(work));
    link.flush();
  };

  override onTimeJump(listener: () => void): void {
    super.onTimeJump(listener);
    this.#folder.timeJumpListeners.push(listener);
  }

  explainSilence(): string {
    return this.#folder.explainSilence();
  }

  isNodeComing(): boolean {
    return this.#folder.isChangingOwner;
  }

  giveUp(): void {
    this.#folder.abandonDatabase();
  }

  override async close(): Promise<void> {
    this.#hold.acquire();
    if (this.leavesAtClose) await this.#leave();
    await super.close();
    this.onClose?.();
    await this.#folder.close().finally(() => this.#hold.end());
  }

  /** Ends when an owner has agreed, or when this process has become the owner. */
  async #leave(): Promise<void> {
    const clock = this.#clock;
    const untilMs = clock.monotonicMs() + limits.sharedLeaveMaxMs;
    while (!this.#folder.isOwner && clock.monotonicMs() < untilMs) {
      try {
        await this.command(["TRUBA.LEAVE"], { untilMs });
        return;
      } catch (error) {
        if (!isTriedAgain(error) || !this.#folder.mayGetOwner) return;
        await delay(clock, limits.clientRetryMinMs);
      }
    }
  }

  #held<T>(pending: Promise<T>): Promise<T> {
    this.#hold.acquire();
    pending.then(this.#release, this.#release);
    return pending;
  }
}
