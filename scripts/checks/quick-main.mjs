/**
 * Builds the command line that the process suites start: one script with all dependencies, and V8's
 * code cache from a first start. The suites start hundreds of nodes, and each would otherwise find,
 * parse and compile the same code again. The suites of the package use the shipped build.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { root } from "../build/prepare.mjs";

// @inputs none

/** V8 accepts a cache only under the flags that it was made with, and a node sets this one. */
const launcher = `const { existsSync, readFileSync, writeFileSync } = require("node:fs");
require("node:v8").setFlagsFromString("--heap-growing-percent=100");
const [filename, cache] = [__dirname + "/program.js", __dirname + "/program.cache"];
const cachedData = existsSync(cache) ? readFileSync(cache) : undefined;
const script = new (require("node:vm").Script)(readFileSync(filename, "utf8"), { filename, cachedData });
if (!cachedData) process.once("exit", () => writeFileSync(cache, script.createCachedData()));
script.runInThisContext()(require);
`;

/**
 * A script cannot import, so Node's modules are loaded by `require`.
 * @type {import("esbuild").Plugin}
 */
const requiredBuiltins = {
  name: "required-builtins",
  setup(build) {
    build.onResolve({ filter: /^[a-z]/ }, ({ path: name, kind }) =>
      isBuiltin(name) && kind !== "require-call" ? { path: name, namespace: "builtin" } : undefined,
    );
    build.onLoad({ filter: /./, namespace: "builtin" }, ({ path: name }) => ({
      contents: `module.exports = require("${name}");`,
    }));
  },
};

/**
 * Returns the path of the program. Throws if it cannot be built, or does not start a node.
 * @param {string} folder An empty folder inside the checkout.
 */
export async function buildQuickMain(folder) {
  const { build } = createRequire(import.meta.url)("esbuild");
  // This file finds the package's root by its own place.
  const url = pathToFileURL(path.join(root, "src", "server", "http", "served-files.ts")).href;
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: ["src/cli/main.ts"],
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node26",
    external: ["pg-native", "light-my-request", "@fastify/fast-json-stringify-compiler"],
    define: { "import.meta.url": JSON.stringify(url) },
    plugins: [requiredBuiltins],
    logLevel: "silent",
    write: false,
  });
  const body = String(outputFiles[0].text).replace(/^#!.*/, "");
  const program = `(async function (require) { "use strict";${body}\n})`;
  const main = path.join(folder, "main.cjs");
  fs.writeFileSync(path.join(folder, "program.js"), program);
  fs.writeFileSync(main, launcher);
  await startAndStop(main);
  return main;
}

/** @param {string} main */
async function startAndStop(main) {
  const flags = "--data data --listen 127.0.0.1:0 --http 127.0.0.1:0 --wal-segment-bytes 16777216";
  const node = spawn(process.execPath, [main, "serve", ...flags.split(" ")], {
    cwd: path.dirname(main),
    env: { PATH: process.env["PATH"] },
    stdio: ["ignore", "pipe", "ignore"],
    timeout: 300_000,
    killSignal: "SIGKILL",
  });
  node.stdout.on("data", (text) => String(text).includes("ready on") && node.kill());
  const [code, signal] = await once(node, "close");
  if (code !== 0) throw new Error(`A first node ended with ${signal ?? code}.`);
}
