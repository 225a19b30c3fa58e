/**
 * Every suite has a short round, which `npm test` runs, and a long one for `npm run test:release`.
 * `TEST_ROUND=long` selects the long round for any command.
 */
const isLong = process.env["TEST_ROUND"] === "long";

/**
 * A size that depends on the round: a number of seeds, an amount of data, or a stride over crash
 * points. Never use it to shorten a list of cases, such as statuses, faults, transports or boundary
 * values. Each case guards its own code, so both rounds run them all. Make a costly case smaller.
 */
export function byRound<Size>({ short, long }: { short: Size; long: Size }): Size {
  return isLong ? long : short;
}

/**
 * The seed of a test with real processes: fixed in the short round, and fresh in the long one.
 * `SEED=n` overrides both. The test's output names it.
 */
export function seedOfRound(t: { diagnostic(text: string): void }): number {
  const seed = Number(process.env["SEED"] ?? byRound({ short: 1, long: Date.now() % 1_000_000 }));
  t.diagnostic(`seed ${seed}; repeat with ${isLong ? "TEST_ROUND=long " : ""}SEED=${seed}`);
  return seed;
}
