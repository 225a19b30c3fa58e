/**
 * Bundles src/ with all its dependencies. Each entry point of the library is one file, and the
 * command line loads its parts on demand. So users install nothing else, and `import "truba"` reads
 * one file. A database that listens loads the ports of the command line.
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
 * Syntax is shortened, as the package has a limit; names and lines stay, so that a stack trace
 * leads somewhere.
 * @type {import("esbuild").BuildOptions}
 */
const node = { platform: "node", target: "node20.19", minifySyntax: true, external: ["pg"] };

/**
 * Evaluates the summary of the verbs now, so that browsers do not load the table with all its help.
 * @type {import("esbuild").Plugin}
 */
const verbSummary = {
  name: "verb-summary",
  setup(build) {
    build.onLoad({ filter: /verb-summary\.ts$/ }, async ({ path: file }) => {
      const made = await build.esbuild.build({
        entryPoints: [file],
        bundle: true,
        format: "esm",
        write: false,
      });
      const source = encodeURIComponent(made.outputFiles[0]?.text ?? "");
      return {
        contents: JSON.stringify(await import(`data:text/javascript,${source}`)),
        loader: "json",
      };
    });
  },
};

/** @type {import("esbuild").BuildOptions} */
const browser = {
  platform: "browser",
  target: "es2022",
  minifySyntax: true,
  define: { "Symbol.asyncDispose": "asyncDispose" },
  inject: ["scripts/async-dispose.js"],
  plugins: [verbSummary],
};

const ports = "cli/embedded-ports";

/**
 * The library's door has the node, for the command line too, and leaves the servers to that.
 * @type {import("esbuild").Plugin}
 */
const nodeInside = {
  name: "node-inside",
  setup(build) {
    build.onLoad({ filter: /\/src\/index\.ts$/ }, ({ path: file }) => ({
      contents: `${fs.readFileSync(file, "utf8")}\nexport { Node as $Node } from "./node/node.ts";\n`,
      loader: "ts",
    }));
    build.onResolve({ filter: /\/server\/embedded-ports\.ts$/ }, () => ({
      path: `./${ports}.js`,
      external: true,
    }));
  },
};

/**
 * So that the package has the node once.
 * @type {import("esbuild").Plugin}
 */
const nodeOfDoor = {
  name: "node-of-door",
  setup(build) {
    build.onResolve({ filter: /\/node\/node\.ts$/ }, () => ({ path: "node", namespace: "door" }));
    build.onLoad({ filter: /^node$/, namespace: "door" }, () => ({
      contents: `export { $Node as Node } from "../index.js";`,
    }));
    build.onResolve({ filter: /^\.\.\/index\.js$/, namespace: "door" }, ({ path: door }) => ({
      path: door,
      external: true,
    }));
  },
};

/** @type {readonly import("esbuild").BuildOptions[]} */
const parts = [
  { ...node, entryPoints: { index: "src/index.ts" }, plugins: [nodeInside] },
  { ...browser, entryPoints: { browser: "src/browser.ts" } },
  { ...browser, entryPoints: { "truba.browser": "src/browser.ts" }, minify: true },
  {
    ...node,
    entryPoints: { "cli/main": "src/cli/main.ts", [ports]: "src/server/embedded-ports.ts" },
    splitting: true,
    chunkNames: "cli/[name]-[hash]",
    banner: { js: withRequire },
    plugins: [nodeOfDoor],
  },
];

/**
 * Bundles the sources of a checkout into its dist/, with the licences of the packages that went in.
 * @param {string} root
 */
export async function bundle(root) {
  // Not as an import at the head of this file: it may not be installed yet.
  const { build, transform } = createRequire(import.meta.url)("esbuild");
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
  // esbuild keeps the comments in classes and objects, a tenth of the code, unless it minifies.
  for (const file of made.flatMap(({ metafile }) => Object.keys(metafile.outputs))) {
    if (file.includes("browser")) continue;
    const output = path.join(root, file);
    const whole = fs.readFileSync(output, "utf8");
    // Those that name the packages inside stay, once each.
    const packages = new Set(
      whole.match(/^\/\/ node_modules\/(.*\/node_modules\/)?(@[^/]+\/)?[^/]+/gm),
    );
    const { code } = await transform(whole, { minifyWhitespace: true });
    fs.writeFileSync(output, [(await transform(code)).code, ...packages, ""].join("\n"));
  }
  // esbuild makes a `var` of each top-level constant and class, which V8 looks up at every use.
  const door = path.join(root, "dist", "index.js");
  const code = fs.readFileSync(door, "utf8").replace(/^var (?=[\w$]+ = )/gm, "const ");
  await transform(code, { logOverride: { "assign-to-constant": "error" } });
  fs.writeFileSync(door, code);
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
