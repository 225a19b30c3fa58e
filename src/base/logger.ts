/** Structured logging. The command line uses pino; programs and tests may pass any logger. */
export interface Logger {
  /** Details for finding a fault. */
  debug(fields: object, message: string): void;
  /** Normal events, such as a start. */
  info(fields: object, message: string): void;
  /** Problems that may need action, such as a failed handler. */
  warn(fields: object, message: string): void;
  /** Failures of the node, such as an emergency stop. */
  error(fields: object, message: string): void;
}

/** Discards all messages. */
export const silentLogger: Logger = { debug() {}, info() {}, warn() {}, error() {} };

/** Wraps a logger so that it never throws. A line that cannot be logged is dropped. */
export function unfailingLogger(logger: Logger): Logger {
  const safely =
    (level: keyof Logger) =>
    (fields: object, message: string): void => {
      try {
        logger[level](fields, message);
      } catch {
        // A failure of the logger cannot be reported anywhere.
      }
    };
  return {
    debug: safely("debug"),
    info: safely("info"),
    warn: safely("warn"),
    error: safely("error"),
  };
}
