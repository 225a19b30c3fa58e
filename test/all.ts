/**
 * Runs test files in this one process. `npm test` starts a bundle of it for each group of folders.
 *
 *   node test/all.ts                            all but those in test/processes/
 *   node test/all.ts wal cli/                   files whose path has one of the words
 *   node test/all.ts --files wal/wal.test.ts    these files, also in test/processes/
 *   node test/all.ts --postgres client/records  with the log in a new PostgreSQL server
 *   node --test-name-pattern=P7 test/all.ts     tests whose title matches
 */
import { after } from "node:test";
import { parseArgs } from "node:util";
import * as fc from "fast-check";
import { isProcessSuite, testFiles } from "../scripts/checks/test-files.mjs";
import { runInSequence } from "./support/file-sequence.ts";

// Properties are checked with the same values in each run.
fc.configureGlobal({ seed: 1 });

const { values, positionals: words } = parseArgs({
  options: { files: { type: "boolean" }, postgres: { type: "boolean" } },
  allowPositionals: true,
});
const files = values.files ? words : testFiles(words).filter((file) => !isProcessSuite(file));
if (files.length === 0) {
  console.error(`No test file has ${words.join(" or ")} in its path.`);
  process.exit(1);
}

if (values.postgres) {
  const { PostgresServer, noPostgres } = await import("./support/postgres/postgres-server.ts");
  if (noPostgres !== false) {
    console.log(`skipped: the library suites on PostgreSQL # ${noPostgres}`);
    process.exit(0);
  }
  const server = await PostgresServer.create();
  after(() => server[Symbol.asyncDispose]());
  process.env["TRUBA_TEST_LOG"] = server.url;
}

// From this pattern, esbuild knows to bundle every test file.
runInSequence(files, (file) => import(`./${file.slice(0, -".test.ts".length)}.test.ts`));
