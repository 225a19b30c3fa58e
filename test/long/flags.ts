/** Checks the flags of the rounds' programs. Bad input exits with code 2. */
import { refuse } from "../../scripts/checks/options.mjs";

/** Reads a flag from the `values` of `parseArgs`. */
export function wholeNumber<Values>(
  values: Values,
  name: keyof Values & string,
  { min = 1, max = 0xffff_ffff } = {},
): number {
  const given = String(values[name]);
  const value = Number(given);
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  return refuse(`--${name} is ${given}; it must be a whole number from ${min} to ${max}`);
}
