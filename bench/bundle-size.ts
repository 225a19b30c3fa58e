/**
 * The size of the library for browsers, as built and as a web server would compress it.
 *
 *     npm run build && node --import tsx bench/bundle-size.ts
 */
import { readFileSync } from "node:fs";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { grouped, markdownTable } from "./harness/table.ts";

const rows = ["truba.browser.js", "browser.js"].map((name) => {
  const code = readFileSync(new URL(`../dist/${name}`, import.meta.url));
  const forms = [code, gzipSync(code), brotliCompressSync(code)];
  return [name, ...forms.map(({ length }) => grouped(length))];
});
console.log(markdownTable([["File", "bytes", "gzip", "Brotli"], ...rows]));
