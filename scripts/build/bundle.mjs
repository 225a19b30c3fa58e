/**
 * Bundles src/ and web/ into dist/. The library and the command line are one split build for Node,
 * which imports the package's `dependencies` as usual. CommonJS and browsers get single files.
 */
import fs from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import { listBundledPackages } from "./bundled-packages.mjs";
import { writeSharedEntries } from "./shared-entries.mjs";

/**
 * Not minified, so that stack traces point at readable code.
 * @type {import("esbuild").BuildOptions}
 */
const node = {
  platform: "node",
  target: "node26",
  // Otherwise esbuild turns a literal with `\p{…}` into `new RegExp`, which runs on each use.
  supported: { "regexp-unicode-property-escapes": true },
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
  define: { "Symbol.asyncDispose": "asyncDispose" },
  inject: ["scripts/build/async-dispose.js"],
  plugins: [withoutReplay],
};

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
 * Puts the pages into the code, because an application's bundler would leave files behind.
 * @type {import("esbuild").Plugin}
 */
const withServedFiles = {
  name: "with-served-files",
  setup(build) {
    build.onLoad({ filter: /served-files\.ts$/ }, () => {
      const root = build.initialOptions.absWorkingDir ?? "";
      const built = fs.readdirSync(path.join(root, "dist", "console"));
      const names = [...built.map((name) => `dist/console/${name}`), "docs/reference/errors.md"];
      const texts = names.map((name) => [name, fs.readFileSync(path.join(root, name), "utf8")]);
      return {
        contents: `const servedFiles = ${JSON.stringify(Object.fromEntries(texts))};
          export const readServedFile = (path) => Buffer.from(servedFiles[path]);`,
      };
    });
  },
};

/**
 * Fastify loads these on demand, for features that Truba does not use. An application's bundler
 * would look for them.
 * @type {import("esbuild").Plugin}
 */
const withoutUnusedFeatures = {
  name: "without-unused-features",
  setup(build) {
    const filter = /^(pino|light-my-request|@fastify\/(ajv|fast-json-stringify)-compiler)$/;
    build.onResolve({ filter }, ({ path: name }) => ({ path: name, namespace: "omitted" }));
    build.onLoad({ filter, namespace: "omitted" }, ({ path: name }) => ({
      contents: `throw new Error("${name} is not part of this build of Fastify");`,
    }));
  },
};

/**
 * For Jest and other loaders without the export condition `module-sync`. Node's own `require` loads
 * the ES modules, so they must have no top-level `await`.
 * @type {import("esbuild").BuildOptions}
 */
const commonJs = {
  format: "cjs",
  outExtension: { ".js": ".cjs" },
  // Jest's sandbox has no `import()`.
  supported: { "dynamic-import": false },
};

/**
 * Fastify is bundled instead of being a dependency, so that users neither install nor load the
 * packages of its unused features. package.json maps `#fastify` to the bundle.
 * @param {string[]} installed The packages that users install.
 * @returns {readonly import("esbuild").BuildOptions[]}
 */
function builds(installed) {
  const external = [...installed, "#fastify"];
  const library = { ...node, alias: { fastify: "#fastify" }, plugins: [withServedFiles] };
  return [
    {
      ...library,
      entryPoints: { index: "src/index.ts", "cli/main": "src/cli/main.ts" },
      splitting: true,
      chunkNames: "chunks/[name]-[hash]",
      external,
    },
    {
      ...library,
      ...commonJs,
      entryPoints: { index: "src/index.ts" },
      // This package exists only as an ES module.
      external: external.filter((name) => name !== "@noble/hashes"),
    },
    {
      ...node,
      ...commonJs,
      entryPoints: { fastify: "scripts/build/fastify.mjs" },
      plugins: [withoutUnusedFeatures],
    },
    // It gets the library from its caller. In the split build it would add chunks to every start.
    { ...node, entryPoints: { bullmq: "src/bullmq.ts" }, external },
    { ...node, ...commonJs, entryPoints: { bullmq: "src/bullmq.ts" }, external },
    { ...browser, entryPoints: { browser: "src/browser.ts" } },
    { ...browser, entryPoints: { "truba.browser": "src/browser.ts" }, minify: true },
  ];
}

/**
 * Bundles the sources of a checkout into its dist/.
 * @param {string} root
 */
export async function bundle(root) {
  // Loaded here, because esbuild may not be installed yet when this file is imported.
  const require = createRequire(import.meta.url);
  const { build } = require("esbuild");
  const manifest = require("../../package.json");
  const installed = Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies });
  /** @param {import("esbuild").BuildOptions} options */
  const run = (options) =>
    build({
      absWorkingDir: root,
      outdir: "dist",
      bundle: true,
      format: "esm",
      // They are collected in dist/licences.md.
      legalComments: "none",
      logLevel: "error",
      metafile: true,
      ...options,
    });
  const results = [await run(pages), ...(await Promise.all(builds(installed).map(run)))];
  writeSharedEntries(root);
  listBundledPackages(
    root,
    results.flatMap(({ metafile }) => Object.keys(metafile?.inputs ?? {})),
  );
}
