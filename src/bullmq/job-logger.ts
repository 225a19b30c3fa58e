/**
 * What `truba/bullmq` writes to the logger of its database. Applications catch errors and go on, so
 * every refusal is also logged, once for each text.
 */
import { hasCode } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { Truba } from "../client/truba.ts";

export class JobLogger {
  readonly #db: Promise<Truba>;
  readonly #warnings = new Set<string>();

  constructor(db: Promise<Truba>) {
    this.#db = db;
  }

  info(fields: object, text: string): void {
    this.#write((logger) => logger.info(fields, text));
  }

  warnOnce(text: string): void {
    if (!this.#warnings.has(text)) this.#write((logger) => logger.warn({}, text));
    this.#warnings.add(text);
  }

  /** Logs the error if it is a refusal, and returns it. */
  noted<Thrown>(error: Thrown): Thrown {
    if (hasCode(error, "NOTSUPPORTED")) this.warnOnce(error.message);
    return error;
  }

  /** Runs a check, and logs the refusal that it throws. */
  watch<T>(check: () => T): T {
    try {
      return check();
    } catch (error) {
      throw this.noted(error);
    }
  }

  #write(write: (logger: Logger) => void): void {
    // The calls of the classes report a database that does not open.
    this.#db.then((db) => write(db.logger)).catch(() => {});
  }
}
