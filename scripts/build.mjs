/**
 * `npm run build`: makes dist/ from nothing. `--within`, for npm's own steps `prepare` and
 * `prepack`: only if it is older than the sources, and with the installed packages.
 */
import "./node-version.mjs";

const { buildWithin, compile, prepare, PrepareError } = await import("./prepare.mjs");

try {
  if (process.argv.includes("--within")) await buildWithin();
  else {
    await prepare({ build: false });
    await compile();
  }
} catch (error) {
  if (!(error instanceof PrepareError)) throw error;
  console.error(error.message);
  process.exit(1);
}
