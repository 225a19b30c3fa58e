/**
 * Refuses two queues that only their Redis databases would keep apart. Truba ignores `connection`,
 * so each worker would get the jobs of both.
 */
import { notSupported } from "./refusals.ts";

interface RedisOptions {
  readonly url?: string;
  readonly host?: string;
  readonly port?: number | string;
  readonly db?: number | string;
}

export class RedisPlaces {
  /** The Redis database of each queue that has named one, by the queue's qualified name. */
  readonly #places = new Map<string, string>();

  /** Throws TrubaError NOTSUPPORTED. */
  check(queue: string, connection: unknown): void {
    const place = placeOf(connection);
    if (place === undefined) return;
    const known = this.#places.getOrInsert(queue, place);
    if (known !== place)
      throw notSupported(
        `the queue ${queue} in two Redis databases, ${known} and ${place}`,
        "give each its own prefix, or remove connection if they are one queue",
      );
  }
}

/** `connection` holds options, or is a client of ioredis. The result has no password. */
function placeOf(connection: unknown): string | undefined {
  if (typeof connection !== "object" || connection === null) return undefined;
  const given: RedisOptions = Reflect.get(connection, "options") ?? connection;
  const url = given.url && URL.canParse(given.url) ? new URL(given.url) : undefined;
  const [host, port, db] = url
    ? [url.hostname, url.port, url.pathname.slice(1)]
    : [given.host, given.port, given.db];
  if (!host && !port && !db) return undefined;
  return `${!host || host === "127.0.0.1" ? "localhost" : host}:${port || 6379}/${db || 0}`;
}
