/** `npm run docs`: regenerates the documentation tables that are derived from the code. */
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { documents } from "./docs/tables.ts";

const root = dirname(dirname(fileURLToPath(import.meta.url)));

for (const { path, updated } of documents) {
  const old = readFileSync(join(root, path), "utf8");
  const made = await updated(old);
  if (made !== old) writeFileSync(join(root, path), made);
  console.log(`${path}: ${made === old ? "unchanged" : "rewritten"}`);
}
