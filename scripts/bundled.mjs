/**
 * Runs a TypeScript program of this repository from a bundle, which is faster than its sources.
 *
 *   node scripts/bundled.mjs simulator/main.ts --seeds 10
 */
import "./build/node-version.mjs";

const { pathToFileURL } = await import("node:url");
const { exitWith, prepare } = await import("./build/prepare.mjs");
const { Bundles } = await import("./checks/bundles.mjs");

const [entry = ""] = process.argv.splice(2, 1);
await prepare({ build: false }).catch(exitWith);
const bundle = await new Bundles().program(entry, { linksSourceMaps: true });
process.setSourceMapsEnabled(true);
await import(pathToFileURL(bundle).href);
