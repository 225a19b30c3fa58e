/** Unpacks the stored data directory of a release onto the disk. */
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { repository } from "../repository.ts";

// @inputs test/stored/

export function unpackSample(name: string, directory: string): void {
  const sample = join(repository, "test", "stored", name);
  for (const path of readdirSync(sample, { recursive: true, encoding: "utf8" })) {
    if (!path.endsWith(".br")) continue;
    const file = join(directory, path.slice(0, -".br".length));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, brotliDecompressSync(readFileSync(join(sample, path))));
  }
}
