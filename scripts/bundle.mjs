/**
 * Bundles src/ with all its dependencies. Each entry point of the library is one file, and the
 * command line loads its parts on demand. So users install nothing else, and `import "truba"` reads
 * one file. A database that listens loads the ports of the command line, and the command line takes
 * the node and the client from the library's file.
 */
import fs from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";

/**
 * Packages of CommonJS ask for Node's modules by `require`, which ECMAScript modules do not have.
 */
const withRequire = `import { createRequire as requireOf } from "node:module";
const require = requireOf(import.meta.url);`;

/**
 * Syntax is shortened, as the package has a limit; names stay and lines are short, so that a
 * stack trace leads somewhere.
 * @type {import("esbuild").BuildOptions}
 */
const node = { platform: "node", target: "node20.19", minifySyntax: true, external: ["pg"] };

/**
 * The words in the sources that browsers load, except for the table of limits.
 * @param {import("esbuild").PluginBuild} build
 */
async function wordsForBrowsers({ esbuild, initialOptions: { absWorkingDir = "." } }) {
  const { metafile } = await esbuild.build({
    entryPoints: ["src/browser.ts"],
    absWorkingDir,
    bundle: true,
    metafile: true,
    plugins: [withoutReplay],
    write: false,
  });
  const sources = Object.keys(metafile.inputs)
    .filter((file) => file !== "src/base/limits.ts")
    .map((file) => fs.readFileSync(path.join(absWorkingDir, file), "utf8"));
  return new Set(sources.join().match(/\w+/g));
}

/** What the table of errors has for servers and docs only. */
const serverFacts = new Set(["meaning", "status", "taskFlux", "mpy6a"]);

/**
 * Evaluates three tables now, so that browsers load neither the help of verbs, the meanings of
 * errors, nor the limits that only a node applies.
 * @type {import("esbuild").Plugin}
 */
const withoutHelp = {
  name: "without-help",
  setup(build) {
    build.onLoad({ filter: /(verb-summary|error-table|limits)\.ts$/ }, async ({ path: file }) => {
      const made = await build.esbuild.build({
        entryPoints: [file],
        bundle: true,
        format: "esm",
        write: false,
      });
      const source = encodeURIComponent(made.outputFiles[0]?.text ?? "");
      /** @type {unknown} */
      const exported = await import(`data:text/javascript,${source}`);
      const used = file.endsWith("limits.ts") ? await wordsForBrowsers(build) : undefined;
      const contents = JSON.stringify(exported, (name, /** @type {unknown} */ value) =>
        serverFacts.has(name) ||
        (name === "retryable" && value === false) ||
        (typeof value === "number" && used?.has(name) === false)
          ? undefined
          : value,
      );
      return { contents, loader: "json" };
    });
  },
};

/** Browsers start, signal and read the runs of workflows, but do not replay them. */
export const replacedInBrowsers = {
  file: path.join("src", "client", "workflows", "worker.ts"),
  by: "browser-worker.ts",
};

/** @type {import("esbuild").Plugin} */
const withoutReplay = {
  name: "without-replay",
  setup(build) {
    const { file, by } = replacedInBrowsers;
    build.onResolve({ filter: /worker\.ts$/ }, ({ resolveDir, path: wanted }) =>
      path.join(resolveDir, wanted).endsWith(file)
        ? { path: path.join(resolveDir, by) }
        : undefined,
    );
  },
};

/** @type {import("esbuild").BuildOptions} */
const browser = {
  platform: "browser",
  target: "es2022",
  minifySyntax: true,
  define: { "Symbol.asyncDispose": "asyncDispose" },
  inject: ["scripts/async-dispose.js"],
  plugins: [withoutHelp, withoutReplay],
};

/**
 * Fastify loads these on demand: one for `inject`, which only tests call, and one for its own
 * serializer, which fastify-server.ts replaces.
 */
const neverLoaded = ["light-my-request", "@fastify/fast-json-stringify-compiler"];

/**
 * Shortens the local names inside other packages, which are most of the server's bytes. Their
 * top-level functions and methods keep their names for stack traces.
 * @type {import("esbuild").Plugin}
 */
const shortLocals = {
  name: "short-locals",
  setup(build) {
    build.onLoad({ filter: /[\\/]node_modules[\\/].*\.js$/ }, async ({ path: file }) => {
      const source = fs.readFileSync(file, "utf8");
      return {
        contents: (await build.esbuild.transform(source, { minifyIdentifiers: true })).code,
      };
    });
  },
};

const ports = "cli/embedded-ports";
const commandLine = { "cli/main": "src/cli/main.ts", [ports]: "src/server/embedded-ports.ts" };

/** Commands that start without reading the library, and so have their own copy of what they use. */
const lightCommands = [
  "main",
  "commands/bench",
  "commands/config-check",
  "commands/dev",
  "commands/node-commands",
  "repl/run",
  "shell/run",
  "shell/verb-commands",
  "commands/status",
  "commands/token",
].map((name) => `src/cli/${name}.ts`);

/**
 * The names that the command line takes from the library, by the path of their module.
 * @typedef {ReadonlyMap<string, ReadonlySet<string>>} Shared
 */

/**
 * Finds what the command line imports of the library's modules, except those of light commands.
 * @param {string} root
 * @param {typeof import("esbuild").build} build
 * @returns {Promise<Shared>}
 */
async function sharedNames(root, build) {
  const { metafile } = await build({
    ...node,
    entryPoints: ["src/index.ts", ...Object.values(commandLine)],
    absWorkingDir: root,
    outdir: "dist",
    bundle: true,
    format: "esm",
    splitting: true,
    packages: "external",
    logLevel: "error",
    metafile: true,
    write: false,
  });
  /** @param {string} file */
  const importsOf = (file) =>
    metafile.inputs[file]?.imports.filter(({ kind }) => kind === "import-statement") ?? [];
  /** @param {readonly string[]} entries */
  const loadedBy = (entries) => {
    const files = new Set(entries);
    for (const file of files) for (const each of importsOf(file)) files.add(each.path);
    return files;
  };
  const library = loadedBy(["src/index.ts"]);
  const light = loadedBy(lightCommands);
  /** @type {Map<string, Set<string>>} */
  const shared = new Map();
  for (const file of Object.keys(metafile.inputs).sort()) {
    if (library.has(file)) continue;
    const source = fs.readFileSync(path.join(root, file), "utf8");
    // An import of another form stops the build with "No matching export".
    const statements = source.matchAll(/^(?:import|export) \{([^}]*)\} from "(\.[^"]+)"/gm);
    for (const [, list = "", from = ""] of statements) {
      const target = path.posix.join(file, "..", from);
      if (!library.has(target) || light.has(target)) continue;
      const names = list.replace(/\btype \w+| as \w+/g, "").match(/\w+/g) ?? [];
      shared.set(target, new Set([...(shared.get(target) ?? []), ...names]));
    }
  }
  return shared;
}

/**
 * The library's door exports the shared names as `$shared`, and leaves the servers to the command
 * line.
 * @param {Shared} shared
 * @returns {import("esbuild").Plugin}
 */
function sharingDoor(shared) {
  const imports = [...shared.keys()].map((file, at) => `import * as $${at} from "../${file}";`);
  const modules = [...shared].map(
    ([file, names], at) => `"${file}": { ${[...names].map((n) => `${n}: $${at}.${n}`).join()} }`,
  );
  const added = `${imports.join("\n")}\nexport const $shared = { ${modules.join()} };`;
  return {
    name: "sharing-door",
    setup(build) {
      build.onLoad({ filter: /[\\/]src[\\/]index\.ts$/ }, ({ path: file }) => ({
        contents: `${fs.readFileSync(file, "utf8")}\n${added}`,
        loader: "ts",
      }));
      build.onResolve({ filter: /\/server\/embedded-ports\.ts$/ }, () => ({
        path: `./${ports}.js`,
        external: true,
      }));
    },
  };
}

/**
 * The command line gets the shared names from the door, so that the package has their code once.
 * @param {Shared} shared
 * @returns {import("esbuild").Plugin}
 */
function sharedFromDoor(shared) {
  return {
    name: "shared-from-door",
    setup(build) {
      const root = fs.realpathSync(build.initialOptions.absWorkingDir ?? ".");
      build.onLoad({ filter: /\.ts$/ }, ({ path: whole }) => {
        const file = path.relative(root, whole).replaceAll(path.sep, "/");
        const names = shared.get(file);
        if (names === undefined) return undefined;
        const exported = `export const { ${[...names].join()} } = $shared["${file}"];`;
        return { contents: `import { $shared } from "../index.js";\n${exported}` };
      });
      build.onResolve({ filter: /^\.\.\/index\.js$/ }, ({ path: door, importer }) =>
        importer.endsWith(".ts") ? { path: door, external: true } : undefined,
      );
    },
  };
}

/**
 * The console, and the test page of the exercise.
 * @type {import("esbuild").BuildOptions}
 */
const pages = {
  platform: "browser",
  target: "es2023",
  minify: true,
  loader: { ".html": "copy", ".svg": "copy" },
  entryPoints: [
    { in: "web/main.tsx", out: "console/page" },
    { in: "web/page.css", out: "console/page" },
    { in: "web/index.html", out: "console/index" },
    { in: "web/icon.svg", out: "console/icon" },
    { in: "web/exercise/main.tsx", out: "console/test" },
    { in: "web/exercise/test.css", out: "console/test" },
    { in: "web/exercise/test.html", out: "console/test" },
  ],
};

/**
 * @param {Shared} shared
 * @returns {readonly import("esbuild").BuildOptions[]}
 */
function partsOf(shared) {
  return [
    pages,
    { ...node, entryPoints: { index: "src/index.ts" }, plugins: [sharingDoor(shared)] },
    { ...browser, entryPoints: { browser: "src/browser.ts" } },
    { ...browser, entryPoints: { "truba.browser": "src/browser.ts" }, minify: true },
    {
      ...node,
      entryPoints: commandLine,
      external: ["pg", ...neverLoaded],
      splitting: true,
      chunkNames: "cli/[name]-[hash]",
      banner: { js: withRequire },
      plugins: [sharedFromDoor(shared), shortLocals],
    },
  ];
}

/**
 * Bundles the sources of a checkout into its dist/, with the licences of the packages that went in.
 * @param {string} root
 */
export async function bundle(root) {
  // Not as an import at the head of this file: it may not be installed yet.
  const { build, transform } = createRequire(import.meta.url)("esbuild");
  const parts = partsOf(await sharedNames(root, build));
  /** @type {import("esbuild").BuildResult<{ metafile: true }>[]} */
  const made = await Promise.all(
    parts.map((part) =>
      build({
        ...part,
        absWorkingDir: root,
        outdir: "dist",
        bundle: true,
        format: "esm",
        // They are in the file of licences.
        legalComments: "none",
        logLevel: "error",
        metafile: true,
      }),
    ),
  );
  // Whitespace and comments go in a second pass, since the first one's layout is needed here.
  for (const file of made.flatMap(({ metafile }) => Object.keys(metafile.outputs))) {
    if (/browser|^dist\/console\//.test(file)) continue;
    const output = path.join(root, file);
    const whole = fs.readFileSync(output, "utf8");
    // Those that name the packages inside stay, once each.
    const packages = new Set(
      whole.match(/^\/\/ node_modules\/(.*\/node_modules\/)?(@[^/]+\/)?[^/]+/gm),
    );
    const { code } = await transform(whole, { minifyWhitespace: true, lineLimit: 120 });
    fs.writeFileSync(output, [code, ...packages, ""].join("\n"));
  }
  const files = made.flatMap(({ metafile }) => Object.keys(metafile.inputs));
  const folders = new Set(
    files.flatMap(
      (file) => /^node_modules\/(?:.*\/node_modules\/)?(?:@[^/]+\/)?[^/]+/.exec(file) ?? [],
    ),
  );
  // Only its types are in the package.
  folders.add("node_modules/@standard-schema/spec");
  fs.writeFileSync(path.join(root, "dist", "licences.md"), licences(root, [...folders].sort()));
}

/**
 * @param {string} root
 * @param {readonly string[]} folders
 */
function licences(root, folders) {
  const sections = folders.map((name) => {
    const folder = path.join(root, name);
    const {
      name: title,
      version,
      license,
      author,
    } = JSON.parse(fs.readFileSync(path.join(folder, "package.json"), "utf8"));
    const file = fs.readdirSync(folder).find((each) => /^licen[cs]e/i.test(each));
    const own =
      file === undefined
        ? `By ${author?.name ?? author}. Its licence: https://spdx.org/licenses/${license}.html`
        : fs.readFileSync(path.join(folder, file), "utf8").trim();
    return `## ${title} ${version} (${license})\n\n${own}\n`;
  });
  return `# Packages whose code is part of Truba's\n\n${sections.join("\n")}`;
}
