/** Unix sockets with paths of any length, and named pipes. None keeps the process alive. */
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer, type Server, Socket } from "node:net";
import { tmpdir } from "node:os";
import { basename, dirname } from "node:path";
import { errorText, systemErrorCode, TrubaError } from "../errors.ts";
import { attempt } from "./owner.ts";

/** The limit of macOS, which is the lowest. Node would silently cut a longer path. */
const pathMaxBytes = 103;

/** Closing the server deletes `path`, whatever is there by then. So its name must be unique. */
export async function listenAt(path: string, accept: (socket: Socket) => void): Promise<Server> {
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, accept);
  // Without `exclusive`, the primary of `node:cluster` would own the socket.
  await withShortPath(path, (short) =>
    once(server.listen({ path: short, exclusive: true }), "listening"),
  );
  // A failed accept (no file descriptors left) must not end the process.
  return server.unref().on("error", () => {});
}

export function connectTo(path: string): Promise<Socket> {
  return withShortPath(path, async (short) => {
    const socket = new Socket({ allowHalfOpen: true });
    await once(socket.connect({ path: short }), "connect");
    return socket.unref();
  });
}

/** The kernel answers, so a process that is paused is still `listening`. */
export async function probe(path: string): Promise<"listening" | "refused" | "unknown"> {
  try {
    (await connectTo(path)).destroy();
    return "listening";
  } catch (error) {
    const code = systemErrorCode(error);
    // Its backlog is full.
    if (code === "EAGAIN") return "listening";
    return code === "ECONNREFUSED" ? "refused" : "unknown";
  }
}

/** Creates a private directory with a short path. */
export function makeSocketDirectory(): string {
  const isShort = Buffer.byteLength(tmpdir()) < 56;
  const made = isShort ? attempt(() => fs.mkdtempSync(`${tmpdir()}/truba-`)) : undefined;
  return made ?? fs.mkdtempSync("/tmp/truba-");
}

/** Deletes a socket `s` in such a directory, and the directory. Ignores other paths and failures. */
export function removeTemporarySocket(path: string | undefined): void {
  if (path === undefined || !/\/truba-\w{6}\/s$/.test(path)) return;
  attempt(() => fs.unlinkSync(path));
  attempt(() => fs.rmdirSync(dirname(path)));
}

/** A path that is too long goes through a link to its directory: in /proc, or a temporary one. */
async function withShortPath<T>(path: string, use: (path: string) => Promise<T>): Promise<T> {
  if (process.platform === "win32" || Buffer.byteLength(path) <= pathMaxBytes) return use(path);
  const descriptor = fs.openSync(dirname(path), "r");
  let link = `/proc/self/fd/${descriptor}`;
  let temporary: string | undefined;
  try {
    if (attempt(() => fs.statSync(link).ino) !== fs.fstatSync(descriptor).ino) {
      temporary = makeLinkDirectory(path);
      link = `${temporary}/d`;
      fs.symlinkSync(fs.realpathSync(dirname(path)), link);
    }
    return await use(`${link}/${basename(path)}`);
  } finally {
    fs.closeSync(descriptor);
    if (temporary !== undefined) {
      attempt(() => fs.unlinkSync(link));
      fs.rmdirSync(temporary);
    }
  }
}

function makeLinkDirectory(path: string): string {
  try {
    return makeSocketDirectory();
  } catch (error) {
    const text = `the socket "${path}" has a path of ${Buffer.byteLength(path)} bytes; the limit is ${pathMaxBytes} without a writable temporary directory (${errorText(error)}). Set TMPDIR, or use a shorter path`;
    throw new TrubaError("BADCONFIG", text, { cause: error });
  }
}
