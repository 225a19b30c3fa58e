/**
 * Finds the files on which a test depends: those that it imports, directly or not, and those that
 * any of them declares. A file that reads the checkout, or starts a program in it, has a line like
 *
 *     // @inputs docs/reference/ examples/order.ts dist
 *
 * A folder ends with a slash. The imports of a declared program count too. `dist` stands for the
 * sources of the build, `all` for every file, and `none` for no file. A file that seems to need a
 * declaration, and has none, depends on every file.
 */
import fs from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import { buildInputs } from "../build/prepare.mjs";

/** @typedef {(file: string) => boolean} Inputs Whether a file, which may be deleted, is an input. */

/** @type {Readonly<Record<string, readonly string[]>>} */
const aliases = { dist: buildInputs, all: [""], none: [] };
const locatesFiles =
  /import\.meta|\/repository\.ts"|join\((repository|packageRoot)\b|resolve\("(src|dist|docs|test)\//;
/** Docstrings, and the uses of a module's address that reach no other file of the checkout. */
const harmless = /^ *\/?\*.*|(createRequire|=== fileURLToPath)\(import\.meta\.url\)/gm;

/** @param {string} file */
export function isCode(file) {
  return /\.[cm]?[jt]sx?$/.test(file);
}

export class InputGraph {
  /** @type {string[]} Missing and wrong declarations. */
  faults = [];
  /** @type {Map<string, string[]>} The direct inputs of each module. The root folder is "". */
  #direct = new Map();
  #root;

  /** @param {string} root */
  constructor(root) {
    this.#root = root;
  }

  /**
   * Reads programs, and all that they import or declare. Throws esbuild's error.
   * @param {readonly string[]} programs
   * @returns {Promise<void>}
   */
  async add(programs) {
    const unknown = programs.filter((file) => !this.#direct.has(file));
    if (unknown.length === 0) return;
    const declaredPrograms = [];
    for (const [file, { imports }] of Object.entries(await modulesOf(this.#root, unknown))) {
      if (this.#direct.has(file)) continue;
      const declared = this.#declaredIn(file);
      this.#direct.set(file, [
        ...imports.flatMap((each) => (each.external ? [] : each.path)),
        ...declared.flatMap((word) => aliases[word] ?? word),
      ]);
      declaredPrograms.push(...declared.filter(isCode));
    }
    await this.add(declaredPrograms);
  }

  /**
   * @param {string} program One that was added.
   * @returns {Inputs}
   */
  inputsOf(program) {
    const reached = new Set([program]);
    for (const file of reached) for (const next of this.#direct.get(file) ?? []) reached.add(next);
    const folders = [...reached].filter((each) => each === "" || each.endsWith("/"));
    return (file) => reached.has(file) || folders.some((folder) => file.startsWith(folder));
  }

  /** @param {string} file */
  #declaredIn(file) {
    // esbuild also lists its standard input, and the patterns of dynamic imports.
    if (!this.#has(file)) return [];
    const source = fs.readFileSync(path.join(this.#root, file), "utf8");
    const lines = source.match(/(?<=^ *\/\/ @inputs ).*/gm) ?? [];
    const words = lines.flatMap((line) => line.trim().split(/ +/));
    const wrong = words.find((word) => !(word in aliases) && !this.#has(word));
    if (wrong !== undefined)
      this.faults.push(`${file}: the input "${wrong}" is neither a file nor a folder with a slash`);
    else if (words.length === 0 && locatesFiles.test(source.replaceAll(harmless, "")))
      this.faults.push(`${file}: name the files that it reads or starts in a line "// @inputs"`);
    else return words;
    return ["all"];
  }

  /** @param {string} name */
  #has(name) {
    const found = fs.statSync(path.resolve(this.#root, name), { throwIfNoEntry: false });
    return found?.isDirectory() === name.endsWith("/");
  }
}

/**
 * @param {string} root
 * @param {readonly string[]} programs
 * @returns {Promise<import("esbuild").Metafile["inputs"]>}
 */
async function modulesOf(root, programs) {
  // Loaded here, because esbuild may not be installed yet when this file is imported.
  const { build } = createRequire(import.meta.url)("esbuild");
  const contents = programs.map((file) => `import(${JSON.stringify(`./${file}`)});`).join("");
  const { metafile } = await build({
    absWorkingDir: root,
    stdin: { contents, resolveDir: root },
    bundle: true,
    packages: "external",
    external: ["./dist/*"],
    format: "esm",
    platform: "node",
    metafile: true,
    write: false,
    logLevel: "silent",
  });
  return metafile.inputs;
}
