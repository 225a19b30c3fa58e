/**
 * Appends that bypass the page cache produce the same file as ordinary writes, except for zero
 * padding after the last byte.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { roundUp } from "../../../src/base/bytes.ts";
import { DirectAppender } from "../../../src/base/files/direct-appender.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { NodeFileSystem } from "../../../src/base/files/node-file-system.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

/**
 * Creates a file of four pages of ".". Its direct writes record the pages that they cover, and fail
 * with the error codes in `faults`, in order.
 */
function appender(faults: string[] = []) {
  const files = new MemoryFileSystem();
  const cached = files.openSync("log", "create");
  cached.writeSync(Buffer.alloc(16_384, "."), 0);
  const direct = files.openSync("log", "write");
  const pages: number[][] = [];
  direct.writeSync = (bytes, position) => {
    const code = faults.shift() ?? "";
    if (code !== "") throw Object.assign(new Error(code), { code });
    pages.push([position / 4_096, bytes.length / 4_096]);
    cached.writeSync(bytes, position);
  };
  const text = (): string => {
    const all = Buffer.alloc(cached.sizeSync());
    cached.readSync(all, 0);
    return all
      .toString()
      .replace(/(.)\1*/g, (run) => `${run.length}${run[0]?.replace("\0", "_")} `);
  };
  return { file: new DirectAppender({ cached, direct }), pages, text };
}

suite("DirectAppender", () => {
  test("writes whole pages, keeping earlier bytes and padding with zeros", () => {
    const { file, pages, text } = appender();
    file.writeSync(Buffer.alloc(8_000, "a"), 100);
    file.writeSync(Buffer.alloc(100, "b"), 8_100);
    assert.equal(text(), "100. 8000a 100b 4088_ 4096. ");
    file.writeSync(Buffer.alloc(8, "c"), 8_200);
    assert.equal(text(), "100. 8000a 100b 8c 4080_ 4096. ");
    assert.equal(pages.join(" "), "0,2 1,2 2,1");
  });

  test("accepts another append after a write fails with ENOSPC", () => {
    const { file, text } = appender(["", "ENOSPC"]);
    file.writeSync(Buffer.alloc(10, "a"), 0);
    assert.throws(() => file.writeSync(Buffer.alloc(5_000, "b"), 10), { code: "ENOSPC" });
    file.writeSync(Buffer.alloc(6, "c"), 10);
    assert.equal(text(), "10a 6c 4080_ 12288. ");
  });

  test("falls back to cached writes after a direct write fails with EINVAL", () => {
    const { file, pages, text } = appender(["EINVAL"]);
    file.writeSync(Buffer.alloc(10, "a"), 0);
    file.writeSync(Buffer.alloc(10, "b"), 10);
    assert.equal(text(), "10a 10b 16364. ");
    assert.deepEqual(pages, []);
  });

  test("on a real disk, readers see every append and the file keeps its unaligned length", async () => {
    using folder = new TemporaryDirectory();
    const path = `${folder.path}/log`;
    const random = new SeededRandom(11);
    const content = Buffer.from(new Uint32Array(1_000_002).map(() => random.u32()).buffer);
    writeFileSync(path, Buffer.alloc(content.length, 0xff));
    const files = new NodeFileSystem();
    const reader = files.openSync(path, "read");
    let file = files.openSync(path, "append");
    for (let at = 0, step = 0; at < content.length; step++) {
      const sizes = [8, 300, 9_000, roundUp(at + 1, 4_096) - at];
      const size = step === 20 || step === 41 ? 1_500_000 : (sizes[random.u32() % 4] ?? 0);
      const bytes = content.subarray(at, at + size);
      const seen = Buffer.alloc(bytes.length);
      // This read pulls the old page into the cache, possibly during the write.
      const early = reader.read(Buffer.alloc(1), at);
      if (step % 2 === 0) file.writeSync(bytes, at);
      else await file.write(bytes, at);
      await early;
      reader.readSync(seen, at);
      assert.ok(seen.equals(bytes), `step ${step}`);
      at += bytes.length;
      if (step % 50 > 0) continue;
      file.closeSync();
      file = files.openSync(path, "append");
    }
    for (const each of [file, reader]) each.closeSync();
    assert.ok(readFileSync(path).equals(content));
  });
});
