/** The process's logger: pino, writing one JSON object per line to standard error. */
import { type DestinationStream, pino } from "pino";
import { type Logger, unfailingLogger } from "../base/logger.ts";
import { escaped, unescapedInJson } from "../base/shown-value.ts";
import { LogOutput } from "./log-output.ts";
import type { LogLevel } from "./config/options.ts";

/**
 * Logs lines of `level` and above, and never throws. An Error in the field `error` is written with
 * its message, code, stack and causes. Writes are synchronous, so an exit does not lose the last
 * line.
 */
export function createLogger(
  level: LogLevel,
  destination: DestinationStream = new LogOutput(2),
): Logger {
  const lines = pino(
    {
      level,
      base: { pid: process.pid },
      messageKey: "message",
      errorKey: "error",
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { error: pino.stdSerializers.errWithCause },
    },
    // People read these lines on terminals too. A JSON parser gets the same values.
    { write: (line) => destination.write(line.replace(unescapedInJson, escaped)) },
  );
  return unfailingLogger(lines);
}
