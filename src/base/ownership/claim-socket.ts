/** The socket that shows that a claimant is alive. It serves nothing. */
import * as fs from "node:fs";
import type { Server, Socket } from "node:net";
import { privateModes } from "../files/file-system.ts";
import type { Claimant } from "./former-owner.ts";
import { listenAt } from "./local-socket.ts";
import { claimPath, claimPipe, noFlockPath } from "./owner-files.ts";
import { attempt } from "./owner.ts";

export class ClaimSocket {
  readonly path: string;
  readonly #claimant: Claimant;
  readonly #isShared: boolean;
  #server: Server | undefined;
  /** Set once it is closed, or the file system has turned out to have no sockets. */
  #isOver = false;

  constructor(claimant: Claimant, number: number, isShared: boolean) {
    this.path = `${claimPath(claimant.directory, number)}.${claimant.own.run}`;
    this.#claimant = claimant;
    this.#isShared = isShared;
  }

  /** Listens, if the socket is needed and missing. Without it, others wait for the heartbeat. */
  async ensure(): Promise<void> {
    const { platform, own } = this.#claimant;
    if (this.#isOver || !this.#isMissing) return;
    // Between `bind` and `listen`, a socket refuses connections as if its process had died.
    const staging = `${this.path}.new`;
    this.#server?.close();
    try {
      this.#server = await listenAt(platform === "win32" ? claimPipe(own) : staging, hangUp);
      if (this.#isOver) return this.close();
      if (platform === "win32") return;
      attempt(() => fs.chmodSync(staging, privateModes.file));
      fs.renameSync(staging, this.path);
    } catch {
      attempt(() => fs.unlinkSync(staging));
      if (own.local !== true) this.close();
    }
  }

  remove(): void {
    attempt(() => fs.unlinkSync(this.path));
  }

  close(): void {
    this.#isOver = true;
    this.#server?.close();
  }

  /** `fs.cp` cannot copy a directory with a socket, so there is none while `flock` is enough. */
  get #isMissing(): boolean {
    const { directory, platform, own } = this.#claimant;
    if (platform !== "linux") return platform === "win32" && this.#server === undefined;
    const isNeeded = this.#isShared || !own.system || fs.existsSync(noFlockPath(directory));
    return isNeeded && !fs.existsSync(this.path);
  }
}

function hangUp(socket: Socket): void {
  socket.destroy();
}
