/** `npm run bench`: payloads.ts, or with `--against CHECKOUT` against.ts. */
if (process.argv.some((word) => word.startsWith("--against"))) await import("./against.ts");
else await import("./payloads.ts");
