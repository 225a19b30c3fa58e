/**
 * `npm run bench`: this build beside a bare server and Redis, or with `--against CHECKOUT` beside
 * an earlier build.
 */
const { main } = process.argv.some((word) => word.startsWith("--against"))
  ? await import("./against.ts")
  : await import("./records.ts");
await main();
