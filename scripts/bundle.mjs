/**
 * Bundles src/ and web/ into dist/. The library and the command line are one split build for Node,
 * which imports the package's `dependencies` as usual. Browsers get single files.
 */
import { createRequire } from "node:module";
import path from "node:path";
import { listBundledPackages } from "./bundled-packages.mjs";

/** CommonJS packages load Node's modules with `require`, which ES modules do not have. */
const withRequire = `import { createRequire } from "node:module";
const require = createRequire(import.meta.url);`;

/**
 * Not minified, so that stack traces point at readable code.
 * @type {import("esbuild").BuildOptions}
 */
const node = { platform: "node", target: "node20.19" };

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
  inject: ["scripts/async-dispose.js"],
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
 * Fastify is bundled instead of being a dependency: it pulls in a version of `cookie` that requires
 * Node 22, so installing it on Node 20 would warn. package.json maps `#fastify` to the bundle.
 * @param {string[]} external The packages that users install.
 * @returns {readonly import("esbuild").BuildOptions[]}
 */
function builds(external) {
  return [
    {
      ...node,
      entryPoints: { index: "src/index.ts", "cli/main": "src/cli/main.ts" },
      splitting: true,
      chunkNames: "chunks/[name]-[hash]",
      alias: { fastify: "#fastify" },
      external: [...external, "#fastify"],
    },
    {
      ...node,
      entryPoints: { fastify: "scripts/fastify.mjs" },
      // Fastify loads the last three on demand, for features that Truba does not use.
      external: [
        ...external,
        "light-my-request",
        "@fastify/ajv-compiler",
        "@fastify/fast-json-stringify-compiler",
      ],
      banner: { js: withRequire },
    },
    { ...browser, entryPoints: { browser: "src/browser.ts" } },
    { ...browser, entryPoints: { "truba.browser": "src/browser.ts" }, minify: true },
    pages,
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
  const manifest = require("../package.json");
  const external = Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies });
  const results = await Promise.all(
    builds(external).map((options) =>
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
      }),
    ),
  );
  listBundledPackages(
    root,
    results.flatMap(({ metafile }) => Object.keys(metafile?.inputs ?? {})),
  );
}
