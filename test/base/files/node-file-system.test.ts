import assert from "node:assert/strict";
import builtin, * as fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { suite, test } from "node:test";
import { silentLogger } from "../../../src/base/logger.ts";
import { NodeFileSystem } from "../../../src/base/files/node-file-system.ts";
import { fileSystemContract } from "../../contract/file-system.ts";
import { TemporaryDirectory } from "../../resources.ts";

function temporary(): { root: string; dispose: () => void } {
  const root = fs.mkdtempSync(join(tmpdir(), "truba-files-"));
  return { root, dispose: () => fs.rmSync(root, { recursive: true, force: true }) };
}

fileSystemContract("NodeFileSystem", () => ({
  files: new NodeFileSystem(),
  run: (promise) => promise,
  ...temporary(),
}));

// The locks of other systems are socket files, which Linux has too.
fileSystemContract("NodeFileSystem with locks as on macOS", () => ({
  files: new NodeFileSystem("darwin"),
  run: (promise) => promise,
  ...temporary(),
}));

suite("NodeFileSystem", () => {
  test("one directory under two names is one lock", async () => {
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
  test(
    "where there can be no directories making one is refused, and does not go on for ever",
    { skip },
    () => {
      const files = new NodeFileSystem();
      for (const path of ["/proc/truba", "/proc/truba/data"])
        assert.throws(() => files.makeDirectorySync(path), { code: "ENOENT" });
    },
  );

  test("a file system without sync of directories is warned of once, by path; other errors are thrown", async () => {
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

  test("free space is counted in the blocks of the file system, not in transfers", () => {
    const told = { bavail: 10_000, bsize: 1_048_576, frsize: 4_096 };
    {
      using _ = replaced({ statfsSync: () => told });
      assert.equal(new NodeFileSystem().freeBytesSync("/"), 40_960_000);
    }
    // As Node tells it before version 24.21: `stat` knows the blocks.
    const { bsize } = fs.statfsSync("/");
    using _ = replaced({ statfsSync: () => ({ bavail: 10_000, bsize: 1_048_576 }) });
    const expected = process.platform === "linux" ? 10_000 * bsize : 10_000 * 1_048_576;
    assert.equal(new NodeFileSystem().freeBytesSync("/"), expected);
  });

  test("an error of an open file names its path", () => {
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
});

/** Puts other functions into the place of Node's, until the end of the block. */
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
