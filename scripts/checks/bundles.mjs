/**
 * Bundles tests and simulations with esbuild. A bundle starts sooner than the sources, whose
 * types Node must strip in every process.
 */
import fs from "node:fs";
import { createRequire, SourceMap } from "node:module";
import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { isRunning, root } from "../build/prepare.mjs";

// @inputs none

/** The bundles of this process. They are inside the checkout, where they find its node_modules. */
export class Bundles {
  #folder;
  #count = 0;

  constructor() {
    const parent = path.join(root, "test-artifacts");
    fs.mkdirSync(parent, { recursive: true });
    // A process that a signal ended, such as a simulation at Ctrl-C, has left its folder.
    for (const name of fs.readdirSync(parent)) {
      const pid = Number(/^bundles-(\d+)$/.exec(name)?.[1] ?? 0);
      if (pid > 0 && (pid === process.pid || !isRunning(pid)))
        fs.rmSync(path.join(parent, name), { recursive: true, force: true });
    }
    this.#folder = path.join(parent, `bundles-${process.pid}`);
    fs.mkdirSync(this.#folder);
    process.once("exit", () => fs.rmSync(this.#folder, { recursive: true, force: true }));
  }

  /**
   * Bundles a program, and returns the bundle's path. Throws esbuild's error.
   * @param {string} entry Relative to the repository.
   * @param {object} [options]
   * @param {(file: string, source: string) => string} [options.edit] Changes each source file.
   * @param {boolean} [options.linksSourceMaps] Lets Node find the maps, at a cost in startup time.
   */
  async program(entry, { edit = (_file, source) => source, linksSourceMaps = false } = {}) {
    // Loaded here, because esbuild may not be installed yet when this file is imported.
    const { build } = createRequire(import.meta.url)("esbuild");
    const outdir = this.newFolder();
    await build({
      absWorkingDir: root,
      entryPoints: { main: entry },
      outdir,
      outExtension: { ".js": ".mjs" },
      bundle: true,
      splitting: true,
      packages: "external",
      format: "esm",
      platform: "node",
      target: "node26",
      sourcemap: linksSourceMaps ? "linked" : "external",
      sourcesContent: false,
      logLevel: "silent",
      plugins: [ownSources(edit)],
    });
    return path.join(outdir, "main.mjs");
  }

  /** Creates an empty folder, which is removed when this process exits. */
  newFolder() {
    const folder = path.join(this.#folder, String(++this.#count));
    fs.mkdirSync(folder);
    return folder;
  }

  /**
   * Replaces the positions in bundles that a text names by positions in the sources.
   * @param {string} text
   */
  withSourcePositions(text) {
    return text.replaceAll(
      /((?:file:)?\/\S+?\.mjs):(\d+):(\d+)/g,
      (position, name, line, column) => {
        const file = `${String(name).startsWith("/") ? name : fileURLToPath(name)}.map`;
        if (!file.startsWith(this.#folder) || !fs.existsSync(file)) return position;
        const map = new SourceMap(JSON.parse(fs.readFileSync(file, "utf8")));
        const entry = map.findEntry(Number(line) - 1, Number(column) - 1);
        if (!("originalSource" in entry)) return position;
        const source = path.relative(root, path.resolve(path.dirname(file), entry.originalSource));
        return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
      },
    );
  }
}

/**
 * Loads the project's own files. Each keeps its `import.meta`, by which it finds its neighbours.
 * @param {(file: string, source: string) => string} edit
 * @returns {import("esbuild").Plugin}
 */
function ownSources(edit) {
  return {
    name: "own-sources",
    setup(build) {
      build.onLoad({ filter: /\.(ts|mjs)$/ }, async ({ path: file }) => {
        const name = path.relative(root, file).replaceAll(path.sep, "/");
        if (name.includes("node_modules/")) return undefined;
        const loader = file.endsWith(".ts") ? "ts" : "js";
        const source = edit(name, fs.readFileSync(file, "utf8"));
        if (!source.includes("import.meta")) return { contents: source, loader };
        const { code } = await build.esbuild.transform(source, {
          loader,
          sourcefile: path.basename(file),
          sourcemap: "inline",
          define: {
            "import.meta.url": JSON.stringify(pathToFileURL(file).href),
            "import.meta.dirname": JSON.stringify(path.dirname(file)),
          },
        });
        return { contents: code, loader: "js" };
      });
    },
  };
}
