/**
 * Only the owner of a shared directory opens ports. So a process that has called `listen` asks each
 * owner: a command of the shell hands the directory over, and an application should listen itself.
 * The shell writes no archive either, so a process that would do that asks too. That also makes it
 * one of the owner's successors (server/successors.ts).
 */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Timer } from "../base/time/clock.ts";
import type { Caller } from "../client/caller.ts";
import { textIn } from "../client/resp/resp-responses.ts";
import type { PortsAnswer, SharedFolder } from "../node/shared-folder.ts";
import type { SharedChannel } from "./shared-channel.ts";
import type { SharedPorts } from "./shared-ports.ts";

interface Parts {
  readonly ports: SharedPorts;
  readonly folder: SharedFolder;
  readonly caller: Caller;
  readonly channel: SharedChannel;
  readonly writesArchive: boolean;
}

const pollMs = 20;

export class PortsRequest {
  readonly #parts: Parts;
  #timer: Timer | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.channel.onLoss(() => parts.caller.clock.soon(() => void this.send()));
  }

  /** Resolves once the directory has an owner that stays. */
  async send(): Promise<void> {
    const { caller } = this.#parts;
    let answer = await this.#ask();
    for (; answer === "yielding"; answer = await this.#ask()) await caller.pause(pollMs, undefined);
    this.#timer?.cancel();
    // An owner that has just started may be about to call `listen`.
    if (answer === "not listening")
      this.#timer = caller.clock.after(limits.sharedWaitWarnMs, () => void this.#maybeWarn());
  }

  async #maybeWarn(): Promise<void> {
    const { ports, caller, folder } = this.#parts;
    if (!ports.isWanted || (await this.#ask()) !== "not listening") return;
    const text = `the ports of listen() are closed, because the owner of the data directory (${folder.directory.ownerText}) has not called it; call listen() in that process too, or give it { shared: "client" }`;
    caller.logger.warn({}, text);
  }

  async #ask(): Promise<PortsAnswer | undefined> {
    const { ports, folder, caller, channel, writesArchive } = this.#parts;
    if (!(ports.isWanted || writesArchive) || folder.isOwner || folder.isClosed) return undefined;
    try {
      const reply = await caller.read((call) => channel.command(["TRUBA.WANTPORTS"], call));
      return textIn(reply) as PortsAnswer;
    } catch (error) {
      // Other calls report an absent owner.
      if (error instanceof TrubaError) return undefined;
      throw error;
    }
  }
}
