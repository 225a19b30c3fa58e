/** Runs jobs on one connection, one at a time. After any error, the next job reconnects. */
import { TrubaError } from "../base/errors.ts";
import type { Row, PostgresSession } from "./session.ts";

export class Lane {
  readonly #connect: () => Promise<PostgresSession>;
  #session: PostgresSession | undefined;
  #tail: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(connect: () => Promise<PostgresSession>) {
    this.#connect = connect;
  }

  get isConnected(): boolean {
    return this.#session?.isBroken === false;
  }

  run<T>(work: (session: PostgresSession) => Promise<T>): Promise<T> {
    const result = this.#tail.then(() => this.#run(work));
    this.#tail = result.catch(() => this.disconnect());
    return result;
  }

  query(text: string, values: unknown[]): Promise<Row[]> {
    return this.run((session) => session.query(text, values));
  }

  /** Closes the current connection. A query in progress rejects. */
  disconnect(): void {
    this.#session?.end();
  }

  close(): void {
    this.#isClosed = true;
    this.disconnect();
  }

  async #run<T>(work: (session: PostgresSession) => Promise<T>): Promise<T> {
    if (!this.#isClosed && !this.isConnected) this.#session = await this.#connect();
    if (this.#isClosed || this.#session === undefined)
      throw new TrubaError("STOPPED", "the connection to the database is closed");
    return work(this.#session);
  }
}
