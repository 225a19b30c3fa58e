/**
 * `db.archived()` in a shared directory. Replies arrive in order, so the wait needs a connection of
 * its own. One request is in flight at a time, and the calls that come meanwhile share the next.
 */
import { offAbort, onAbort } from "../base/abort.ts";
import { errorText, hasCode, TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { ProcessHold } from "../base/time/process-hold.ts";
import { type Caller, isTriedAgain } from "../client/caller.ts";
import type { ArchiveWait } from "../node/archive/archive-wait.ts";
import { channelClosed } from "../protocol/channel.ts";
import type { PortsRequest } from "./ports-request.ts";
import type { SharedChannel } from "./shared-channel.ts";

interface Parts {
  readonly caller: Caller;
  readonly channel: SharedChannel;
  readonly hold: ProcessHold;
  readonly request: PortsRequest;
}

interface Waiter {
  resolve(): void;
  reject(reason: unknown): void;
}

export class SharedArchiveWaits {
  readonly #parts: Parts;
  readonly #waiters = new Set<Waiter>();
  /** Set while {@link #run} runs. */
  #request: AbortController | undefined;
  #checking: Promise<void> | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.channel.onClose = () => {
      for (const waiter of this.#waiters) waiter.reject(channelClosed());
    };
    parts.channel.onLoss(({ hasOtherData }) => {
      if (hasOtherData !== true) return;
      const text = "the data directory was replaced during the wait, and may lack the last writes";
      for (const waiter of this.#waiters) waiter.reject(new TrubaError("UNKNOWNOUTCOME", text));
    });
  }

  async add({ signal, timeoutMs }: ArchiveWait): Promise<void> {
    const { caller, hold } = this.#parts;
    let end: (() => void) | undefined;
    hold.acquire();
    await new Promise<void>((resolve, reject) => {
      const waiter = { resolve, reject };
      const abort = (): void => reject(signal?.reason as Error);
      const timer = caller.clock.after(timeoutMs, () => void this.#timeOut().then(resolve, reject));
      end = () => {
        timer.cancel();
        offAbort(signal, abort);
        this.#waiters.delete(waiter);
        if (this.#waiters.size === 0) this.#request?.abort();
        hold.release();
      };
      onAbort(signal, abort);
      this.#waiters.add(waiter);
      if (this.#request === undefined) void this.#run();
    }).finally(() => end?.());
  }

  async #run(): Promise<void> {
    while (this.#waiters.size > 0) {
      const { signal } = (this.#request = new AbortController());
      const served = [...this.#waiters];
      try {
        await this.#ask(signal);
        for (const waiter of served) waiter.resolve();
      } catch (error) {
        for (const waiter of served) waiter.reject(error);
      }
      for (const waiter of served) this.#waiters.delete(waiter);
    }
    this.#request = undefined;
  }

  /** Goes on through takeovers. Each call has its own timeout. */
  async #ask(signal: AbortSignal): Promise<void> {
    const { caller, channel, request } = this.#parts;
    let mayBeShell = true;
    for (let attempts = 1; ; attempts++) {
      try {
        return await channel.waitBeside(["TRUBA.ARCHIVED", "WAIT", "1d"], signal);
      } catch (error) {
        if (isTriedAgain(error)) await caller.pause(caller.waitMs(attempts, error), signal);
        else if (mayBeShell && hasCode(error, "BADCONFIG")) {
          mayBeShell = false;
          await request.send();
        } else throw error;
      }
    }
  }

  /** A check that began before the call may share its error, but not its success. */
  async #timeOut(): Promise<void> {
    await this.#checking;
    await (this.#checking ??= this.#check().finally(() => (this.#checking = undefined)));
  }

  /** Only the owner knows the lag and its cause. */
  async #check(): Promise<void> {
    const { caller, channel } = this.#parts;
    const untilMs = caller.clock.monotonicMs() + limits.sharedLagAnswerMs;
    try {
      await channel.command(["TRUBA.ARCHIVED", "WAIT", "0"], { untilMs });
    } catch (error) {
      if (!isTriedAgain(error) || error.code === "NOTARCHIVED") throw error;
      const text = `the archive's lag is unknown: ${errorText(error)}`;
      throw new TrubaError("NOTARCHIVED", text, { cause: error });
    }
  }
}
