/** Reads the command line of `npm test` and `npm run test:long`. Bad input exits with code 2. */
import { parseArgs } from "node:util";

/**
 * Reads `--only STEP,STEP`, `--list` and the given options. `only` is absent without that flag.
 * @template {NonNullable<import("node:util").ParseArgsConfig["options"]>} Options
 * @param {readonly string[]} steps
 * @param {Options} options
 */
export function readOptions(steps, options) {
  const shared = /** @type {const} */ ({ only: { type: "string" }, list: { type: "boolean" } });
  let parsed;
  try {
    parsed = parseArgs({ options: { ...options, ...shared }, allowPositionals: true });
  } catch (error) {
    const flags = Object.keys({ ...options, ...shared }).map((name) => `--${name}`);
    return refuse(`${String(error).replace(/^.*?: |\. .*$/g, "")}. Use ${flags.join(", ")}.`);
  }
  const { values, positionals: words } = parsed;
  const { only: list, list: isListed } = /** @type {{ only?: string, list?: boolean }} */ (values);
  if (isListed) {
    console.log(steps.join("\n"));
    process.exit(0);
  }
  const only = list?.split(",");
  const unknown = only?.find((name) => !steps.includes(name));
  if (unknown !== undefined) refuse(`--only names "${unknown}"; it accepts ${steps.join(",")}.`);
  return { values, words, only };
}

/**
 * @param {string} message
 * @returns {never}
 */
export function refuse(message) {
  console.error(message);
  process.exit(2);
}
