/**
 * `npm run build`: builds dist/ from scratch. With `--within`, used by npm's `prepare` and
 * `prepack` steps, it builds only if dist/ is older than the sources, and installs nothing.
 */
import "./build/node-version.mjs";

const { buildWithin, exitWith, rebuild } = await import("./build/prepare.mjs");

try {
  if (process.argv.includes("--within")) await buildWithin();
  else await rebuild();
} catch (error) {
  exitWith(error);
}
