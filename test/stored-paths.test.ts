/** The stored samples are public, so they name no folder of the machine that wrote them. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { brotliDecompressSync, gunzipSync } from "node:zlib";

// @inputs test/stored/

const folder = join(import.meta.dirname, "stored");

/** A path in a home or temporary folder, or a source file of a checkout in any other place. */
const absolutePath =
  /(?<![\w.+-])\/(?:(?:home|Users|root|tmp|private|var\/(?:tmp|folders)|work)\/[\w.-]+[/\s"')]|(?:[\w.-]+\/)+(?:src|test|dist|scripts|node_modules)\/[\w./-]+\.[cm]?[jt]s\b)/y;
const pathMaxBytes = 300;

function bytesOf(path: string): Buffer {
  const bytes = readFileSync(path);
  if (path.endsWith(".br")) return brotliDecompressSync(bytes, { chunkSize: 1 << 20 });
  return path.endsWith(".gz") ? gunzipSync(bytes) : bytes;
}

/** The logs are large, so only the bytes around a slash become text. */
function pathIn(bytes: Buffer): string | undefined {
  for (let at = bytes.indexOf(0x2f); at !== -1; at = bytes.indexOf(0x2f, at + 1)) {
    absolutePath.lastIndex = Math.min(at, 1);
    const found = absolutePath.exec(
      bytes.toString("latin1", Math.max(at - 1, 0), at + pathMaxBytes),
    );
    if (found !== null) return found[0];
  }
  return undefined;
}

test("no stored sample has an absolute path of a checkout, a home or a temporary folder", () => {
  for (const path of ["(/srv/ci/truba/src/a.ts:1:2)", "file:///home/ann/a.js", '"/tmp/truba-1"'])
    assert.ok(pathIn(Buffer.from(path)), path);
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  assert.ok(files.length > 0);
  const found = files.flatMap((file) => {
    const path = pathIn(bytesOf(file));
    return path === undefined ? [] : `${relative(folder, file)}: ${path}`;
  });
  assert.deepEqual(found, []);
});
