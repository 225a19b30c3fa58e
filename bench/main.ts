/**
 * `npm run bench`: real payloads beside their peers, or with `--against CHECKOUT` the small cells
 * beside an earlier build.
 */
const { main } = process.argv.some((word) => word.startsWith("--against"))
  ? await import("./against.ts")
  : await import("./payloads.ts");
await main();
