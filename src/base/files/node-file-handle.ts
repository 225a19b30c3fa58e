/** An open file of the real file system. */
import * as fs from "node:fs";
import { AssertionError } from "../assert.ts";
import { systemErrorCode } from "../errors.ts";
import type { OwnedDirectory } from "../ownership/owned-directory.ts";
import type { FileHandle } from "./file-system.ts";

export class NodeFileHandle implements FileHandle {
  path: string;
  readonly #descriptor: number;
  readonly #handles: Set<{ path: string }>;
  readonly #lock: OwnedDirectory | undefined;
  #open = true;

  /** It is one of `handles` until it is closed. */
  constructor(
    descriptor: number,
    path: string,
    handles: Set<{ path: string }>,
    lock: OwnedDirectory | undefined,
  ) {
    this.#lock = lock;
    this.path = path;
    this.#descriptor = descriptor;
    this.#handles = handles.add(this);
  }

  sizeSync(): number {
    this.#mustBeOpen();
    return fs.fstatSync(this.#descriptor).size;
  }

  readSync(target: Uint8Array, position: number): number {
    this.#mustBeOpen();
    let done = 0;
    try {
      while (done < target.length) {
        const length = target.length - done;
        const count = fs.readSync(this.#descriptor, target, done, length, position + done);
        if (count === 0) break;
        done += count;
      }
    } catch (error) {
      throw withPath(error, this.path);
    }
    return done;
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    this.#mustBeOpen();
    let done = 0;
    try {
      while (done < target.length) {
        const count = await readSome(this.#descriptor, target, done, position + done);
        if (count === 0) break;
        done += count;
      }
    } catch (error) {
      throw withPath(error, this.path);
    }
    return done;
  }

  writeSync(bytes: Uint8Array, position: number): void {
    this.#mustBeOpen();
    this.#lock?.checkAfterPause();
    try {
      for (let done = 0; done < bytes.length;)
        done += fs.writeSync(this.#descriptor, bytes, done, bytes.length - done, position + done);
    } catch (error) {
      throw withPath(error, this.path);
    }
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    this.#mustBeOpen();
    this.#lock?.checkAfterPause();
    try {
      for (let done = 0; done < bytes.length;)
        done += await writeSome(this.#descriptor, bytes, done, position + done);
    } catch (error) {
      throw withPath(error, this.path);
    }
  }

  syncDataSync(): void {
    this.#mustBeOpen();
    try {
      fs.fdatasyncSync(this.#descriptor);
    } catch (error) {
      throw withPath(error, this.path);
    }
    this.#lock?.checkAfterSync();
  }

  syncData(): Promise<void> {
    this.#mustBeOpen();
    return new Promise<void>((resolve, reject) => {
      fs.fdatasync(this.#descriptor, (error) =>
        error === null ? resolve() : reject(withPath(error, this.path)),
      );
    }).then(() => this.#lock?.checkAfterSync());
  }

  /** Closing twice is harmless. */
  closeSync(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#handles.delete(this);
    fs.closeSync(this.#descriptor);
  }

  /** Descriptors are reused, so a late write would land in another file. */
  #mustBeOpen(): void {
    if (!this.#open) throw new AssertionError(`file "${this.path}" is used after it was closed`);
  }
}

/** Appends the path to a system error's message. Node omits it for calls on a descriptor. */
export function withPath(error: unknown, path: string): unknown {
  if (Error.isError(error) && systemErrorCode(error) !== undefined && !("path" in error))
    error.message += ` '${path}'`;
  return error;
}

function readSome(
  descriptor: number,
  target: Uint8Array,
  offset: number,
  position: number,
): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.read(descriptor, target, offset, target.length - offset, position, (error, count) =>
      error === null ? resolve(count) : reject(error),
    );
  });
}

function writeSome(
  descriptor: number,
  bytes: Uint8Array,
  offset: number,
  position: number,
): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.write(descriptor, bytes, offset, bytes.length - offset, position, (error, count) =>
      error === null ? resolve(count) : reject(error),
    );
  });
}
