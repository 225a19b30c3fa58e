/**
 * The package ships only the declarations that its entry points reach. They become CommonJS
 * declarations, which both kinds of module can import, so each class has one type in a project.
 */
import fs from "node:fs";
import path from "node:path";

const entryPoints = ["index.d.ts", "browser.d.ts", "bullmq.d.ts"];
const specifier = /((?:from |import\()")(\.{1,2}\/[^"\n]*)\.ts(?=")/g;

/** The default `lib` setting of most projects lacks the types for `await using`. */
const disposable = `/// <reference lib="esnext.disposable" />\n`;

/**
 * Rewrites the compiler's declarations in dist/, and removes the unreachable ones.
 * @param {string} root
 */
export function finishDeclarations(root) {
  const folder = path.join(root, "dist");
  /** @type {Set<string>} */
  const reached = new Set();
  const open = entryPoints.map((name) => path.join(folder, name));
  for (let file = open.pop(); file !== undefined; file = open.pop()) {
    if (reached.has(file)) continue;
    reached.add(file);
    const text = fs.readFileSync(file, "utf8");
    for (const [, , target] of text.matchAll(specifier))
      open.push(path.join(path.dirname(file), `${target}.d.ts`));
    const changed = text
      .replaceAll(specifier, "$1$2.cjs")
      // Inferred types spell out this default, which TypeScript before 5.7 rejects.
      .replaceAll("Uint8Array<ArrayBufferLike>", "Uint8Array");
    fs.writeFileSync(
      file.replace(/\.ts$/, ".cts"),
      entryPoints.includes(path.relative(folder, file)) ? disposable + changed : changed,
    );
  }
  for (const name of fs.readdirSync(folder, { recursive: true, encoding: "utf8" })) {
    const file = path.join(folder, name);
    if (name.endsWith(".d.ts")) fs.rmSync(file);
  }
  for (const name of entryPoints) {
    const text = `export * from "./${name.replace(".d.ts", ".cjs")}";\n`;
    fs.writeFileSync(path.join(folder, name), text);
  }
  removeEmpty(folder);
}

/** @param {string} folder */
function removeEmpty(folder) {
  for (const entry of fs.readdirSync(folder, { withFileTypes: true }))
    if (entry.isDirectory()) removeEmpty(path.join(folder, entry.name));
  if (fs.readdirSync(folder).length === 0) fs.rmdirSync(folder);
}
