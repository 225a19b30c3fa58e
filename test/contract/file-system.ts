/** The contract tests that every `FileSystem` must pass. They do not cover power loss. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import type { FileSystem } from "../../src/base/files/file-system.ts";
import { removeTree } from "../../src/base/files/remove-tree.ts";

export interface FileSystemUnderTest {
  readonly files: FileSystem;
  /** An empty directory. */
  readonly root: string;
  /** Advances time until the promise settles. */
  readonly run: <T>(contractTest: Promise<T>) => Promise<T>;
  readonly dispose: () => void;
}

type Check = (under: FileSystemUnderTest) => void | Promise<void>;

export function fileSystemContract(name: string, make: () => FileSystemUnderTest): void {
  const contractTest = (title: string, check: Check): void => {
    test(title, async (t) => {
      const under = make();
      t.after(under.dispose);
      await check(under);
    });
  };
  suite(`FileSystem contract: ${name}`, () => {
    names(contractTest);
    contents(contractTest);
    misuse(contractTest);
    locks(contractTest);
  });
}

function names(contractTest: (title: string, check: Check) => void): void {
  contractTest(
    "create makes a new file, and fails with EEXIST for an existing one",
    ({ files, root }) => {
      const path = `${root}/a`;
      assert.equal(files.existsSync(path), false);
      files.openSync(path, "create").closeSync();
      assert.equal(files.existsSync(path), true);
      assert.throws(() => files.openSync(path, "create"), { code: "EEXIST" });
    },
  );

  contractTest("only an empty directory can be removed", ({ files, root }) => {
    files.makeDirectorySync(`${root}/a/b`);
    files.openSync(`${root}/a/b/c`, "create").closeSync();
    assert.throws(() => files.removeDirectorySync(`${root}/a`), { code: "ENOTEMPTY" });
    removeTree(files, `${root}/a`);
    assert.deepEqual(files.listSync(root), []);
    assert.throws(() => files.removeDirectorySync(`${root}/a`), { code: "ENOENT" });
  });

  contractTest("operations on a missing path fail with ENOENT", async ({ files, root, run }) => {
    const path = `${root}/missing`;
    assert.throws(() => files.openSync(path, "read"), { code: "ENOENT" });
    assert.throws(() => files.openSync(path, "write"), { code: "ENOENT" });
    assert.throws(() => files.openSync(`${path}/b`, "create"), { code: "ENOENT" });
    assert.throws(() => files.listSync(path), { code: "ENOENT" });
    assert.throws(() => files.renameSync(path, `${root}/b`), { code: "ENOENT" });
    assert.throws(() => files.unlinkSync(path), { code: "ENOENT" });
    assert.throws(() => files.syncDirectorySync(path), { code: "ENOENT" });
    assert.throws(() => files.freeBytesSync(path), { code: "ENOENT" });
    await assert.rejects(run(files.unlink(path)), { code: "ENOENT" });
    await assert.rejects(run(files.lock(path)), { code: "ENOENT" });
  });

  contractTest(
    "makeDirectorySync creates parent directories and is idempotent",
    ({ files, root }) => {
      files.makeDirectorySync(`${root}/a/b/c`);
      files.makeDirectorySync(`${root}/a/b`);
      assert.deepEqual(files.listSync(`${root}/a`), ["b"]);
      assert.deepEqual(files.listSync(`${root}/a/b/c`), []);
      put(files, `${root}/file`, "x");
      assert.throws(() => files.makeDirectorySync(`${root}/file`), { code: "EEXIST" });
      assert.throws(() => files.makeDirectorySync(`${root}/file/a`), { code: "ENOTDIR" });
      assert.throws(() => files.listSync(`${root}/file`), { code: "ENOTDIR" });
    },
  );

  contractTest("listSync returns names in sorted order", ({ files, root }) => {
    for (const name of ["b", "spare-1", "a", "10", "9"]) put(files, `${root}/${name}`, "");
    assert.deepEqual(files.listSync(root), ["10", "9", "a", "b", "spare-1"]);
  });

  contractTest(
    "a rename replaces its target, and open handles still read the old file",
    ({ files, root }) => {
      put(files, `${root}/new`, "new");
      put(files, `${root}/old`, "old");
      const open = files.openSync(`${root}/old`, "read");
      files.renameSync(`${root}/new`, `${root}/old`);
      assert.deepEqual(files.listSync(root), ["old"]);
      assert.equal(get(files, `${root}/old`), "new");
      const bytes = Buffer.alloc(3);
      assert.equal(open.readSync(bytes, 0), 3);
      assert.equal(bytes.toString(), "old");
      open.closeSync();
    },
  );

  contractTest(
    "an unlinked file stays usable through its open handles",
    async ({ files, root, run }) => {
      put(files, `${root}/a`, "first");
      put(files, `${root}/b`, "second");
      const [a, b] = [files.openSync(`${root}/a`, "write"), files.openSync(`${root}/b`, "read")];
      files.unlinkSync(`${root}/a`);
      await run(files.unlink(`${root}/b`));
      assert.deepEqual(files.listSync(root), []);
      a.writeSync(Buffer.from("F"), 0);
      a.syncDataSync();
      const bytes = Buffer.alloc(6);
      assert.equal(a.readSync(bytes, 0), 5);
      assert.equal(bytes.toString("utf8", 0, 5), "First");
      assert.equal(b.readSync(bytes, 0), 6);
      assert.equal(bytes.toString(), "second");
      a.closeSync();
      b.closeSync();
    },
  );

  contractTest("a directory can be synced and reports its free space", ({ files, root }) => {
    put(files, `${root}/a`, "x");
    files.syncDirectorySync(root);
    assert.ok(Number.isSafeInteger(files.freeBytesSync(root)));
    assert.ok(files.freeBytesSync(root) > 0);
  });
}

function contents(contractTest: (title: string, check: Check) => void): void {
  contractTest("sync and async reads return the bytes written at an offset", async (under) => {
    const { files, root, run } = under;
    const handle = files.openSync(`${root}/a`, "create");
    handle.writeSync(Buffer.from("hello world"), 0);
    await run(handle.write(Buffer.from("WORLD"), 6));
    handle.syncDataSync();
    await run(handle.syncData());
    assert.equal(handle.sizeSync(), 11);
    const part = Buffer.alloc(5);
    assert.equal(handle.readSync(part, 6), 5);
    assert.equal(part.toString(), "WORLD");
    assert.equal(await run(handle.read(part, 0)), 5);
    assert.equal(part.toString(), "hello");
    handle.closeSync();
    assert.equal(get(files, `${root}/a`), "hello WORLD");
  });

  contractTest("a read is short at the end of a file, and empty past the end", async (under) => {
    const { files, root, run } = under;
    put(files, `${root}/a`, "abc");
    const handle = files.openSync(`${root}/a`, "read");
    const target = Buffer.alloc(10, "-");
    assert.equal(handle.readSync(target, 1), 2);
    assert.equal(target.toString(), "bc--------");
    assert.equal(await run(handle.read(target, 2)), 1);
    assert.equal(handle.readSync(target, 3), 0);
    assert.equal(await run(handle.read(target, 1_000)), 0);
    handle.closeSync();
  });

  contractTest("a write past the end of a file fills the gap with zeros", ({ files, root }) => {
    const handle = files.openSync(`${root}/a`, "create");
    handle.writeSync(Buffer.from("x"), 10_000);
    assert.equal(handle.sizeSync(), 10_001);
    const target = Buffer.alloc(10_001, 1);
    assert.equal(handle.readSync(target, 0), 10_001);
    assert.ok(target.subarray(0, 10_000).every((byte) => byte === 0));
    handle.closeSync();
  });

  contractTest(
    "large sync and async writes across page boundaries read back intact",
    async (under) => {
      const { files, root, run } = under;
      const data = Buffer.alloc(3_000_017);
      for (let i = 0; i < data.length; i++) data[i] = (i * 31 + (i >> 8)) & 0xff;
      const handle = files.openSync(`${root}/a`, "create");
      handle.writeSync(data.subarray(0, 1_000_003), 77);
      await run(handle.write(data.subarray(1_000_003), 77 + 1_000_003));
      const back = Buffer.alloc(data.length);
      assert.equal(handle.readSync(back, 77), data.length);
      assert.ok(back.equals(data));
      back.fill(0);
      assert.equal(await run(handle.read(back, 77)), data.length);
      assert.ok(back.equals(data));
      handle.closeSync();
    },
  );

  contractTest("writing zeros overwrites only the given range", ({ files, root }) => {
    const handle = files.openSync(`${root}/a`, "create");
    handle.writeSync(Buffer.alloc(20_000, 7), 0);
    handle.writeSync(Buffer.alloc(12_000), 5_000);
    const back = Buffer.alloc(20_000);
    handle.readSync(back, 0);
    const wanted = Buffer.alloc(20_000, 7).fill(0, 5_000, 17_000);
    assert.ok(back.equals(wanted));
    handle.closeSync();
  });

  contractTest("a write through one handle is visible through another", ({ files, root }) => {
    put(files, `${root}/a`, "abc");
    const [one, other] = [
      files.openSync(`${root}/a`, "write"),
      files.openSync(`${root}/a`, "read"),
    ];
    one.writeSync(Buffer.from("XYZW"), 1);
    assert.equal(other.sizeSync(), 5);
    const target = Buffer.alloc(5);
    other.readSync(target, 0);
    assert.equal(target.toString(), "aXYZW");
    one.closeSync();
    other.closeSync();
  });

  contractTest("a handle supports concurrent reads", async ({ files, root, run }) => {
    put(files, `${root}/a`, "0123456789");
    const handle = files.openSync(`${root}/a`, "read");
    const targets = Array.from({ length: 10 }, () => Buffer.alloc(1));
    await run(Promise.all(targets.map((target, at) => handle.read(target, at))));
    assert.equal(Buffer.concat(targets).toString(), "0123456789");
    handle.closeSync();
  });
}

function misuse(contractTest: (title: string, check: Check) => void): void {
  contractTest("a read-only handle rejects writes with EBADF", async ({ files, root, run }) => {
    put(files, `${root}/a`, "abc");
    const handle = files.openSync(`${root}/a`, "read");
    assert.throws(() => handle.writeSync(Buffer.from("x"), 0), { code: "EBADF" });
    await assert.rejects(run(handle.write(Buffer.from("x"), 0)), { code: "EBADF" });
    handle.closeSync();
    assert.equal(get(files, `${root}/a`), "abc");
  });

  contractTest("a closed handle rejects every call except close", async ({ files, root, run }) => {
    const handle = files.openSync(`${root}/a`, "create");
    handle.closeSync();
    handle.closeSync();
    const refused = /used after it was closed/;
    assert.throws(() => handle.sizeSync(), refused);
    assert.throws(() => handle.readSync(Buffer.alloc(1), 0), refused);
    assert.throws(() => handle.writeSync(Buffer.alloc(1), 0), refused);
    assert.throws(() => handle.syncDataSync(), refused);
    await assert.rejects(run(handle.read(Buffer.alloc(1), 0)), refused);
    await assert.rejects(run(handle.write(Buffer.alloc(1), 0)), refused);
    await assert.rejects(async () => run(handle.syncData()), refused);
  });
}

function locks(contractTest: (title: string, check: Check) => void): void {
  contractTest("a directory lock has one holder at a time", async ({ files, root, run }) => {
    files.makeDirectorySync(`${root}/data`);
    files.makeDirectorySync(`${root}/other`);
    const lock = await run(files.lock(`${root}/data`));
    const refusal = await run(files.lock(`${root}/data`)).catch((error: unknown) => error);
    assert.ok(refusal instanceof TrubaError);
    assert.equal(refusal.code, "DATALOCKED");
    assert.ok(refusal.message.includes(`${root}/data`), refusal.message);
    const other = await run(files.lock(`${root}/other`));
    lock.release();
    const again = await run(files.lock(`${root}/data`));
    lock.release();
    await assert.rejects(run(files.lock(`${root}/data`)), { code: "DATALOCKED" });
    again.release();
    other.release();
  });
}

/** Creates a file with this content. */
export function put(files: FileSystem, path: string, content: string): void {
  const handle = files.openSync(path, "create");
  handle.writeSync(Buffer.from(content), 0);
  handle.closeSync();
}

/** Returns the content of a file. */
export function get(files: FileSystem, path: string): string {
  const handle = files.openSync(path, "read");
  const content = Buffer.alloc(handle.sizeSync());
  handle.readSync(content, 0);
  handle.closeSync();
  return content.toString();
}
