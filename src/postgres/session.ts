/**
 * One connection of the package `pg`, with a deadline for each query. Statements are unnamed, for
 * poolers. Results come as text: the driver's binary mode damages bytes.
 */
import type { Client } from "pg";
import { type Clock, afterSilence } from "../base/clock.ts";
import { TrubaError, systemErrorCode } from "../base/errors.ts";
import { limits } from "../base/limits.ts";

/** Parts of the driver's client that its types leave out. */
type DriverClient = Client & { readonly processID: number; ref(): void; unref(): void };

/** Columns as text; the parsers that the program may have set for its own queries do not apply. */
export type Row = readonly (string | null)[];
const asText = { getTypeParser: () => (text: string) => text };

export class PostgresSession {
  /** `HOST:PORT`. */
  readonly host: string;
  readonly #client: DriverClient;
  readonly #clock: Clock;
  #warning: string | undefined;
  #isBroken = false;

  private constructor(client: DriverClient, host: string, clock: Clock) {
    this.#client = client;
    this.host = host;
    this.#clock = clock;
    client.on("error", () => this.destroy());
    client.on("notice", ({ code, message }) => {
      if (code?.startsWith("00") !== true) this.#warning = message;
    });
  }

  /** Rejects with the driver's error, or with TrubaError BADCONFIG when `pg` is not installed. */
  static async open(url: URL, clock: Clock): Promise<PostgresSession> {
    const driver = await import("pg").catch((cause: unknown) => {
      if (systemErrorCode(cause)?.endsWith("MODULE_NOT_FOUND") !== true) throw cause;
      const text = "--log postgres:// needs the package pg: npm install pg";
      throw new TrubaError("BADCONFIG", text, { cause });
    });
    const client = new driver.default.Client({
      connectionString: url.href,
      fallback_application_name: "truba",
      connectionTimeoutMillis: limits.storeConnectMaxMs,
      types: asText,
    });
    const session = new PostgresSession(client as DriverClient, url.host, clock);
    try {
      await client.connect();
    } catch (error) {
      session.destroy();
      throw error;
    }
    return session;
  }

  get isBroken(): boolean {
    return this.#isBroken;
  }

  /** The process id that the other end has announced; a pooler makes one up. */
  get announcedPid(): number {
    return this.#client.processID;
  }

  /** The server's warning during the last query. */
  get warning(): string | undefined {
    return this.#warning;
  }

  onNotification(listener: (payload: string) => void): void {
    this.#client.on("notification", ({ payload }) => listener(payload ?? ""));
  }

  /** One at a time. Only a query under way keeps the process alive. */
  async query(text: string, values: unknown[] = []): Promise<Row[]> {
    const { storeAnswerMaxMs } = limits;
    const deadline = afterSilence(this.#clock, storeAnswerMaxMs, () =>
      this.destroy(new Error(`${this.host} gave no answer within ${storeAnswerMaxMs} ms`)),
    );
    this.#warning = undefined;
    this.#client.ref();
    try {
      return (await this.#client.query<(string | null)[]>({ text, values, rowMode: "array" })).rows;
    } finally {
      deadline.cancel();
      this.#client.unref();
    }
  }

  /** Says goodbye without waiting for an answer. A query under way rejects. */
  end(): void {
    if (!this.#isBroken) this.#client.end().catch(() => {});
    this.destroy();
  }

  destroy(cause?: Error): void {
    this.#isBroken = true;
    this.#client.connection.stream.destroy(cause);
  }
}

/** A column that `encode(…, 'hex')` has made; unlike `bytea` it depends on no setting. */
export function bytesOf(column: string | null | undefined): Buffer {
  return Buffer.from(column ?? "", "hex");
}

/** A column of JSON whose form the query has fixed. */
export function jsonOf(column: string | null | undefined): unknown {
  return JSON.parse(column ?? "null");
}
