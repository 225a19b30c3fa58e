/**
 * `npm start`: makes the clone ready and serves. `npm start -- --listen 127.0.0.1:9000` passes
 * options on.
 *
 * The server runs in this process, so signals, exit codes and kill -9 apply to it directly.
 */
import "./build/node-version.mjs";

const { pathToFileURL } = await import("node:url");
const path = await import("node:path");
const { exitWith, prepare, root } = await import("./build/prepare.mjs");

await prepare().catch(exitWith);

const main = path.join(root, "dist", "cli", "main.js");
process.argv = [process.execPath, main, "serve", ...process.argv.slice(2)];
await import(pathToFileURL(main).href);
