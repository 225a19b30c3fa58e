/** The options of `stop`. A worker must stop in any case, so a mistake in them is only logged. */
import { errorText } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { looksLikeSettings, warnOfSurplus } from "../base/surplus-arguments.ts";
import { type Duration, optionalDelayMs } from "./duration.ts";
import { optionsOf } from "./options.ts";

/** Options of `stop`. */
export interface StopOptions {
  /** After this time, running handlers are aborted, and their work goes back. Default: no limit. */
  readonly timeout?: Duration | undefined;
}

/** `given` may also be the arguments that a signal or a hook passes to its listener. */
export function stopTimeoutMs(
  given: readonly unknown[],
  name: string,
  logger: Logger,
): number | undefined {
  if (given[0] !== undefined && !looksLikeSettings(given)) return undefined;
  warnOfSurplus(name, given.slice(1));
  try {
    const { timeout } = optionsOf(given[0] as StopOptions, { timeout: true }, name);
    return optionalDelayMs(timeout, `timeout of ${name}`);
  } catch (error) {
    logger.warn({}, `${errorText(error)}; stopping without a time limit`);
    return undefined;
  }
}
