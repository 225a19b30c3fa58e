import assert from "node:assert/strict";
import builtin, * as fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { suite, test } from "node:test";
import { silentLogger } from "../../../src/base/logger.ts";
import { NodeFileSystem } from "../../../src/base/files/node-file-system.ts";
import { fileSystemContract } from "../../contract/file-system.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

function temporary(): { root: string; dispose: () => void } {
  const root = fs.mkdtempSync(join(tmpdir(), "truba-files-"));
  return { root, dispose: () => fs.rmSync(root, { recursive: true, force: true }) };
}

fileSystemContract("NodeFileSystem", () => ({
  files: new NodeFileSystem(),
  run: (promise) => promise,
  ...temporary(),
}));

// Other platforms lock with socket files, which can be tested on Linux too.
fileSystemContract("NodeFileSystem with locks as on macOS", () => ({
  files: new NodeFileSystem("darwin"),
  run: (promise) => promise,
  ...temporary(),
}));

suite("NodeFileSystem", () => {
  test("new directories and files are private, and existing ones keep their mode", async (t) => {
    using folder = new TemporaryDirectory();
    const umask = process.umask(0);
    t.after(() => process.umask(umask));
    const volume = `${folder.path}/volume`;
    fs.mkdirSync(volume, 0o755);
    const files = new NodeFileSystem();
    files.makeDirectorySync(volume);
    files.makeDirectorySync(`${volume}/parent/data`);
    files.openSync(`${volume}/file`, "create").closeSync();
    (await files.lock(volume)).release();
    const modes = ["", "parent", "parent/data", "file", "owner.1"].map((name) =>
      (fs.statSync(join(volume, name)).mode & 0o777).toString(8),
    );
    assert.deepEqual(modes, ["755", "700", "700", "600", "600"]);
  });

  test("a directory and a symbolic link to it share one lock", async () => {
    using folder = new TemporaryDirectory();
    const root = folder.path;
    const files = new NodeFileSystem();
    files.makeDirectorySync(`${root}/data`);
    fs.symlinkSync(`${root}/data`, `${root}/link`);
    const lock = await files.lock(`${root}/data`);
    await assert.rejects(files.lock(`${root}/link`), { code: "DATALOCKED" });
    lock.release();
  });

  const skip = fs.existsSync("/proc/self") ? false : "there is no /proc";
  test("creating a directory under /proc fails instead of looping forever", { skip }, () => {
    const files = new NodeFileSystem();
    for (const path of ["/proc/truba", "/proc/truba/data"])
      assert.throws(() => files.makeDirectorySync(path), { code: "ENOENT" });
  });

  test("warns once if directory fsync is unsupported, and throws on other fsync errors", async () => {
    using folder = new TemporaryDirectory();
    const root = folder.path;
    const warned: object[] = [];
    const logger = { ...silentLogger, warn: (fields: object) => void warned.push(fields) };
    const files = new NodeFileSystem(undefined, logger);
    let code = "EINVAL";
    using _ = replaced({
      fsyncSync: () => {
        throw Object.assign(new Error(`${code}: fsync`), { code });
      },
    });
    files.syncDirectorySync(root);
    files.syncDirectorySync(root);
    assert.deepEqual(warned, [{ path: root, error: "EINVAL: fsync" }]);
    code = "EIO";
    assert.throws(() => files.syncDirectorySync(root), { message: `EIO: fsync '${root}'` });
  });

  test("computes free space from the fragment size, not the transfer size", () => {
    const told = { bavail: 10_000, bsize: 1_048_576, frsize: 4_096 };
    {
      using _ = replaced({ statfsSync: () => told });
      assert.equal(new NodeFileSystem().freeBytesSync("/"), 40_960_000);
    }
    // Where a runtime does not report `frsize`, the size comes from the `stat` command.
    const { bsize } = fs.statfsSync("/");
    using _ = replaced({ statfsSync: () => ({ bavail: 10_000, bsize: 1_048_576 }) });
    const expected = process.platform === "linux" ? 10_000 * bsize : 10_000 * 1_048_576;
    assert.equal(new NodeFileSystem().freeBytesSync("/"), expected);
  });

  test("an error on an open file includes the file's path", () => {
    using folder = new TemporaryDirectory();
    const root = folder.path;
    const handle = new NodeFileSystem().openSync(`${root}/file`, "create");
    using _ = replaced({
      fdatasyncSync: () => {
        throw Object.assign(new Error("EIO: i/o error, fdatasync"), { code: "EIO" });
      },
    });
    const message = `EIO: i/o error, fdatasync '${root}/file'`;
    assert.throws(() => handle.syncDataSync(), { code: "EIO", message });
    handle.closeSync();
  });

  test("an error of a read includes the file's path", async (t) => {
    using folder = new TemporaryDirectory();
    const handle = new NodeFileSystem().openSync(folder.path, "read");
    t.after(() => handle.closeSync());
    const message = `EISDIR: illegal operation on a directory, read '${folder.path}'`;
    assert.throws(() => handle.readSync(Buffer.alloc(1), 0), { message });
    await assert.rejects(handle.read(Buffer.alloc(1), 0), { message });
  });

  test("an error on a file that was renamed while open has its new path", async (t) => {
    using folder = new TemporaryDirectory();
    const root = folder.path;
    const files = new NodeFileSystem();
    fs.writeFileSync(`${root}/spare`, Buffer.alloc(4_096));
    const handle = files.openSync(`${root}/spare`, "write");
    t.after(() => handle.closeSync());
    const assertNames = (name: string): void => {
      using _ = replaced({ writeSync: failWithEio, fdatasyncSync: failWithEio });
      const message = `EIO '${root}/${name}'`;
      assert.throws(() => handle.writeSync(Buffer.alloc(1), 0), { message });
      assert.throws(() => handle.syncDataSync(), { message });
    };
    files.renameSync(`${root}/spare`, `${root}/first`);
    assertNames("first");
    await files.rename(`${root}/first`, `${root}/second`);
    assertNames("second");
  });
});

function failWithEio(): never {
  throw Object.assign(new Error("EIO"), { code: "EIO" });
}

/** Replaces functions of `node:fs` until the end of the block. */
function replaced(functions: object): Disposable {
  const all: object = builtin;
  const before = Object.fromEntries(
    Object.keys(functions).map((name) => [name, Reflect.get(all, name) as unknown]),
  );
  const put = (these: object): void => {
    Object.assign(all, these);
    syncBuiltinESMExports();
  };
  put(functions);
  return { [Symbol.dispose]: () => put(before) };
}
