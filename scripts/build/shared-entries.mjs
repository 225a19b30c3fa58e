/**
 * Writes the files that Node's `require` loads, through the export condition `module-sync`. They
 * return the ES module, so that `require` and `import` share one copy of the library. In two cases
 * that cannot work, and they return the CommonJS build:
 *
 * - tsx compiles a required ES module to CommonJS, but not the chunks that it imports on demand. The
 *   library would meet second copies of its own classes.
 * - Node refuses to require a module that a dynamic `import()` is still loading.
 *
 * Bundlers would include both builds, so package.json leads them past by the condition `module`.
 */
import fs from "node:fs";
import path from "node:path";

/** @param {string} root */
export function writeSharedEntries(root) {
  const dist = path.join(root, "dist");
  fs.writeFileSync(path.join(dist, "empty.js"), "export {};\n");
  for (const name of ["index", "bullmq"])
    fs.writeFileSync(path.join(dist, `${name}.shared.cjs`), entryText(name));
}

/**
 * Node finds the names of a CommonJS file in its last `module.exports = require(…)`. It needs them
 * when an ES module imports a file that re-exports this one.
 * @param {string} name
 */
function entryText(name) {
  return `"use strict";
// The ES module, unless a loader would compile it to CommonJS, or import() is still loading it.
let shared;
try {
  if (require("node:util").types.isModuleNamespaceObject(require("./empty.js")))
    shared = require("./${name}.js");
} catch (error) {
  if (error.code !== "ERR_REQUIRE_ESM_RACE_CONDITION") throw error;
}
if (shared !== undefined) module.exports = shared;
else module.exports = require("./${name}.cjs");
`;
}
