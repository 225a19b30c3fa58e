/**
 * The socket at which the owner of a shared data directory serves the other processes:
 * `DIR/truba.sock`, or a named pipe on Windows. Its mode, 600, takes the place of tokens. Neither
 * the listener nor a connection keeps the process alive.
 */
import { createHash } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer, Socket } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { systemErrorCode, TrubaError } from "../errors.ts";
import { privateModes } from "../files/file-system.ts";
import { acceptedConnection, inputBytes } from "./accepted-connection.ts";
import type { Address, Connection, Listener } from "./network.ts";
import { NodeConnection } from "./node-connection.ts";

const socketName = "truba.sock";
const stagingName = "truba.sock.new";
/** The limit of macOS, which is the lowest. Node would silently cut a longer path. */
const pathMaxBytes = 103;
/** No process listens, or it does not accept connections at the moment. */
const absentCodes: ReadonlySet<unknown> = new Set([
  "ENOENT",
  "ENOTDIR",
  "ECONNREFUSED",
  "ECONNRESET",
  "EAGAIN",
]);

export class FolderSocket {
  /** Absolute, because the process may change its working directory before it takes over. */
  readonly directory: string;
  readonly address: Address;

  constructor(directory: string) {
    this.directory = resolve(directory);
    this.address = { host: "localhost", port: 0, path: join(this.directory, socketName) };
  }

  /** Resolves with `undefined` if no process listens. Throws the system's other errors. */
  async maybeConnect(): Promise<Connection | undefined> {
    try {
      return await this.#withPath(socketName, async (path) => {
        const socket = new Socket({ allowHalfOpen: true });
        await once(socket.connect({ path }), "connect");
        return new NodeConnection(socket.unref());
      });
    } catch (error) {
      if (absentCodes.has(systemErrorCode(error))) return undefined;
      throw error;
    }
  }

  /** The caller must hold the directory's lock, because this replaces any earlier socket. */
  async listen(address: Address, accept: (connection: Connection) => void): Promise<Listener> {
    const input = Buffer.allocUnsafeSlow(inputBytes);
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (socket) =>
      accept(acceptedConnection(socket.unref(), input)),
    );
    // Otherwise the primary of `node:cluster` would own the socket.
    const bind = (path: string) => once(server.listen({ path, exclusive: true }), "listening");
    const close = async (): Promise<void> => void server.close();
    try {
      await (process.platform === "win32"
        ? this.#withPath(socketName, bind)
        : this.#bindFile(bind));
    } catch (error) {
      await close();
      throw error;
    }
    // A failed accept (no file descriptors left) must not end the process.
    server.unref().on("error", () => {});
    return { address, close };
  }

  /** Deletes the socket, which tools that copy a directory trip over. Needs the lock. */
  remove(): void {
    try {
      fs.unlinkSync(join(this.directory, socketName));
    } catch {
      // The next owner replaces it.
    }
  }

  /**
   * Throws TrubaError BADCONFIG for another user's data. Root could open it, but would leave files
   * that the application cannot read.
   */
  checkUser(): void {
    const own = process.geteuid?.();
    const file = join(this.directory, "node.json");
    const uid = fs.existsSync(file) ? fs.statSync(file).uid : own;
    if (own === undefined || uid === own) return;
    const text = `data directory "${this.directory}" belongs to user ${uid}, and this process runs as user ${own}; run it as user ${uid}`;
    throw new TrubaError("BADCONFIG", text);
  }

  /** Binds inside a private directory, so that no other user connects before the mode is set. */
  async #bindFile(bind: (path: string) => Promise<unknown>): Promise<void> {
    const staging = join(this.directory, stagingName);
    fs.rmSync(staging, { recursive: true, force: true });
    fs.mkdirSync(staging, privateModes.directory);
    await this.#withPath(join(stagingName, "s"), bind);
    fs.chmodSync(join(staging, "s"), privateModes.file);
    fs.renameSync(join(staging, "s"), join(this.directory, socketName));
    fs.rmdirSync(staging);
  }

  /** A path that is too long goes through a temporary link to the directory. */
  async #withPath<T>(name: string, use: (path: string) => Promise<T>): Promise<T> {
    if (process.platform === "win32") {
      const hash = createHash("sha256").update(fs.realpathSync.native(this.directory));
      return use(`\\\\.\\pipe\\truba-shared-${hash.digest("hex")}`);
    }
    const path = join(this.directory, name);
    if (Buffer.byteLength(path) <= pathMaxBytes) return use(path);
    const short = fs.mkdtempSync(
      join(Buffer.byteLength(tmpdir()) < 64 ? tmpdir() : "/tmp", "truba-"),
    );
    const link = join(short, "d");
    fs.symlinkSync(this.directory, link);
    try {
      return await use(join(link, name));
    } finally {
      fs.unlinkSync(link);
      fs.rmdirSync(short);
    }
  }
}
