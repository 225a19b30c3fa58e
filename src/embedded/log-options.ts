/** The options of `open` for a log in PostgreSQL. */
import type { Clock } from "../base/clock.ts";
import { unitsMs } from "../base/duration.ts";
import { TrubaError } from "../base/errors.ts";
import { bareText } from "../base/given-text.ts";
import type { Logger } from "../base/logger.ts";
import { shown } from "../base/shown-value.ts";
import { optionalMs } from "../client/duration.ts";
import { optionsOf } from "../client/options.ts";
import type { StoreOptions } from "../node/store/store-start.ts";
import { defaultSchema, readPostgresAddress, readSchemaName } from "../postgres/address.ts";
import { PostgresStore } from "../postgres/postgres-store.ts";

interface Given {
  readonly log?: unknown;
  readonly logSchema?: unknown;
  readonly deadAfter?: Parameters<typeof optionalMs>[0];
  readonly documents?: { readonly keep: unknown };
  readonly clock?: unknown;
}

/** `undefined` for the own log. Throws TrubaError BADCONFIG. */
export function storeOptionsOf(
  given: Given,
  parts: { clock: Clock; logger: Logger },
): StoreOptions | undefined {
  const { log = "own", logSchema = defaultSchema } = given;
  const { keep } = optionsOf(given.documents, { keep: true }, "documents", "BADCONFIG");
  if (keep !== undefined && keep !== "disk")
    refuse(`documents.keep is ${shown(keep)}; it must be "disk"`);
  const deadAfterMs = optionalMs(given.deadAfter, "deadAfter");
  if (deadAfterMs !== undefined && (deadAfterMs < unitsMs.s || deadAfterMs > unitsMs.d))
    refuse(`deadAfter is ${deadAfterMs} ms; it must be from 1s to 1d`);
  const schema = readSchemaName(typeof logSchema === "string" ? logSchema : "");
  if (typeof schema !== "string") refuse(`logSchema is ${shown(logSchema)}; it ${schema.problem}`);
  if (log === "own") return undefined;
  const address = readPostgresAddress(bareText(String(log)));
  if ("problem" in address) refuse(`log ${address.problem}`);
  if (given.clock !== undefined)
    refuse("clock cannot go with a log in PostgreSQL: the database keeps the time");
  const store = new PostgresStore({ address, schema }, parts);
  return { store, deadAfterMs, keepsDocuments: keep === "disk" };
}

function refuse(text: string): never {
  throw new TrubaError("BADCONFIG", text);
}
