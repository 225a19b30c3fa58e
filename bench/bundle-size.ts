/**
 * The size of the library for browsers, as built and as a web server would compress it.
 *
 *     node bench/bundle-size.ts
 */
import { readFileSync } from "node:fs";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { report } from "./harness/report.ts";
import { grouped } from "./harness/table.ts";

const name = "truba.browser.js";
const code = readFileSync(new URL(`../dist/${name}`, import.meta.url));
const forms = [code, gzipSync(code), brotliCompressSync(code)];
const table = [
  ["File", "Uncompressed", "With gzip", "With Brotli"],
  [`\`${name}\``, ...forms.map(({ length }) => `${grouped(length / 1_000)} kB`)],
];
report({ rounds: 1, tables: [table] });
