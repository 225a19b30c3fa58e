/**
 * Where the owner of a shared directory serves the other processes. File permissions take the place
 * of tokens. The first of these that works is used:
 *
 * 1. `DIR/truba.sock`, with mode 600.
 * 2. A socket in the private `DIR/truba.sock.d`, to which `truba.sock` links.
 * 3. A socket in a private temporary directory, or on Windows a pipe. Its random name is in the claim.
 */
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import type { Server, Socket } from "node:net";
import { basename } from "node:path";
import { errorText, isOutOfSpace, TrubaError } from "../errors.ts";
import { privateModes } from "../files/file-system.ts";
import { acceptedConnection, inputBytes } from "../network/accepted-connection.ts";
import type { Address, Connection, Listener } from "../network/network.ts";
import { listenAt, makeSocketDirectory, removeTemporarySocket } from "./local-socket.ts";
import type { OwnedDirectory } from "./owned-directory.ts";
import { sharedSocketPath } from "./owner-files.ts";
import { attempt } from "./owner.ts";

export class SharedListener {
  readonly #owned: OwnedDirectory;
  readonly #path: string;
  readonly #servers = new Map<"usual" | "random", Server>();
  #accept: (socket: Socket) => void = () => {};
  #hasSockets = true;
  #outsidePath: string | undefined;
  #restoring: Promise<void> | undefined;

  constructor(owned: OwnedDirectory) {
    this.#owned = owned;
    this.#path = sharedSocketPath(owned.path);
  }

  /** Implements `Network.listen`. Throws TrubaError BADCONFIG if there is no place for a socket. */
  async listen(address: Address, accept: (connection: Connection) => void): Promise<Listener> {
    const input = Buffer.allocUnsafeSlow(inputBytes);
    this.#accept = (socket) => accept(acceptedConnection(socket.unref(), input));
    try {
      await (process.platform === "win32" ? this.#listenOnPipes() : this.#listenOnSocket());
    } catch (error) {
      await this.#close();
      throw error;
    }
    return { address, close: () => this.#close() };
  }

  async #close(): Promise<void> {
    this.#owned.upkeep.delete(this.#restore);
    if (this.#restoring !== undefined) await this.#restoring;
    // Tools that copy a directory trip over a socket.
    if (this.#owned.isHeld) attempt(() => this.#removeInside());
    for (const server of this.#servers.values()) server.close();
    removeTemporarySocket(this.#outsidePath);
  }

  async #listenOnPipes(): Promise<void> {
    const name = `\\\\.\\pipe\\truba-shared-${randomBytes(16).toString("hex")}`;
    await this.#bind("random", name);
    this.#owned.publish(name);
  }

  async #listenOnSocket(): Promise<void> {
    try {
      await this.#bindInside();
    } catch (inside) {
      this.#owned.check();
      attempt(() => this.#removeInside());
      this.#hasSockets = isOutOfSpace(inside);
      await this.#bindOutside().catch((outside: unknown) => {
        const text = `cannot share data directory "${this.#owned.path}": a socket can be created neither there (${errorText(inside)}) nor in a temporary directory (${errorText(outside)}); set TMPDIR to a writable directory, or use another file system`;
        throw new TrubaError("BADCONFIG", text, { cause: inside });
      });
    }
    this.#owned.upkeep.add(this.#restore);
  }

  /** After a failure, the next check tries again. */
  readonly #restore = (): Promise<void> =>
    (this.#restoring ??= this.#bindMissing()
      .catch(() => {})
      .finally(() => (this.#restoring = undefined)));

  async #bindMissing(): Promise<void> {
    if (this.#outsidePath !== undefined && !fs.existsSync(this.#outsidePath))
      await this.#bindOutside();
    if (this.#hasSockets && !fs.existsSync(this.#path)) await this.#bindInside();
  }

  /** Binds in a private directory, so that no other user connects before the mode is set. */
  async #bindInside(): Promise<void> {
    const hidden = `${this.#path}.d`;
    const name = randomBytes(4).toString("hex");
    const bound = `${hidden}/${name}`;
    this.#removeInside();
    fs.mkdirSync(hidden, privateModes.directory);
    await this.#bind("usual", bound);
    this.#owned.check();
    attempt(() => fs.chmodSync(bound, privateModes.file));
    if (!isPrivate(bound) && isPrivate(hidden))
      fs.symlinkSync(`${basename(hidden)}/${name}`, this.#path);
    else {
      fs.renameSync(bound, this.#path);
      fs.rmdirSync(hidden);
    }
  }

  async #bindOutside(): Promise<void> {
    removeTemporarySocket(this.#outsidePath);
    this.#outsidePath = `${makeSocketDirectory()}/s`;
    await this.#bind("random", this.#outsidePath);
    this.#owned.publish(this.#outsidePath);
  }

  async #bind(kind: "usual" | "random", path: string): Promise<void> {
    this.#servers.get(kind)?.close();
    this.#servers.set(kind, await listenAt(path, this.#accept));
  }

  #removeInside(): void {
    this.#owned.check();
    attempt(() => fs.unlinkSync(this.#path));
    fs.rmSync(`${this.#path}.d`, { recursive: true, force: true });
  }
}

function isPrivate(path: string): boolean {
  return (fs.statSync(path).mode & 0o077) === 0;
}
