/**
 * Every suite has a short round, which `npm test` runs, and a long one for `npm run test:long`.
 * `TEST_ROUND=long` selects the long round for any command.
 */
const isLong = process.env["TEST_ROUND"] === "long";

/** A size that depends on the round, such as a number of seeds or a list of cases. */
export function byRound<Size>({ short, long }: { short: Size; long: Size }): Size {
  return isLong ? long : short;
}
