/**
 * The package ships only the declarations that its entry points reach. The compiler leaves the
 * sources' `.ts` in their imports, which only the newest compilers of users can follow; `.js` all
 * can.
 */
import fs from "node:fs";
import path from "node:path";

const doors = ["index.d.ts", "browser.d.ts"];
const specifier = /((?:from |import\()")(\.{1,2}\/[^"\n]*)\.ts(?=")/g;

/** Types imported from a package are shipped too, so that users need not install it. */
const carried = { from: "@standard-schema/spec", as: "standard-schema" };

/** `await using` is not yet in the libraries of types that projects name by themselves. */
const disposable = `/// <reference lib="esnext.disposable" />\n`;

/**
 * Rewrites the compiler's declarations in dist/, and removes the unreachable ones.
 * @param {string} root
 */
export function finishDeclarations(root) {
  const folder = path.join(root, "dist");
  const source = path.join(root, "node_modules", carried.from, "dist", "index.d.ts");
  fs.copyFileSync(source, path.join(folder, `${carried.as}.d.ts`));
  /** @type {Set<string>} */
  const reached = new Set();
  const open = [...doors, `${carried.as}.d.ts`].map((door) => path.join(folder, door));
  for (let file = open.pop(); file !== undefined; file = open.pop()) {
    if (reached.has(file)) continue;
    reached.add(file);
    const text = fs.readFileSync(file, "utf8");
    for (const [, , target] of text.matchAll(specifier))
      open.push(path.join(path.dirname(file), `${target}.d.ts`));
    const up = path.relative(path.dirname(file), folder) || ".";
    const changed = text
      .replaceAll(specifier, "$1$2.js")
      // Inferred types have this default spelled out, which compilers before 5.7 refuse.
      .replaceAll("Uint8Array<ArrayBufferLike>", "Uint8Array")
      .replaceAll(`"${carried.from}"`, `"${up}/${carried.as}.js"`);
    fs.writeFileSync(
      file,
      doors.includes(path.relative(folder, file)) ? disposable + changed : changed,
    );
  }
  for (const name of fs.readdirSync(folder, { recursive: true, encoding: "utf8" })) {
    const file = path.join(folder, name);
    if (name.endsWith(".d.ts") && !reached.has(file)) fs.rmSync(file);
  }
  removeEmpty(folder);
}

/** @param {string} folder */
function removeEmpty(folder) {
  for (const entry of fs.readdirSync(folder, { withFileTypes: true }))
    if (entry.isDirectory()) removeEmpty(path.join(folder, entry.name));
  if (fs.readdirSync(folder).length === 0) fs.rmdirSync(folder);
}
