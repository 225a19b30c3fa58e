/** The public API for reading, changing and watching a document. */
import { TrubaError } from "../../base/errors.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import { guardMethods } from "../../base/surplus-arguments.ts";
import { epochMsOf } from "../../base/time/temporal.ts";
import { parseJson } from "../../patch/json-text.ts";
import type {
  Accepted,
  Conflict,
  DocumentStatus,
  HistoryPage,
  HistoryQuery,
  VectorClock,
} from "../../protocol/documents.ts";
import { momentOf } from "../../protocol/moment.ts";
import { type CallLimits, limitNames } from "../caller.ts";
import { whenFinal } from "./document-finality.ts";
import {
  type DocumentSubscribeOptions,
  DocumentSubscription,
  subscribeNames,
} from "./document-subscription.ts";
import type { DocumentParts } from "./document-values.ts";
import { whenReady } from "../values.ts";
import { jsonText } from "../json-value.ts";
import { withoutLibraryIds } from "./retried-change.ts";
import type { Time } from "../duration.ts";
import { type NamesOf, optionsOf, switchGuard } from "../options.ts";

/**
 * One operation of a JSON Patch (RFC 6902). `path` and `from` are JSON Pointers, such as `/list/0`
 * or `/list/-` (after the last element). `~1` is a slash and `~0` a tilde.
 */
export interface PatchOperation {
  readonly op: "add" | "remove" | "replace" | "move" | "copy" | "test";
  readonly path: string;
  /** The source location for `move` and `copy`. */
  readonly from?: string;
  /** For `add`, `replace` and `test`: any JSON value. */
  readonly value?: unknown;
}

/** Selects the version of a document to read. */
export interface DocumentGetOptions {
  /**
   * Reads the document as it was after this number of transactions, or at this time. A time is a
   * `Time`, text such as `2026-01-31T12:00:00Z`, or milliseconds since 1970 (12 digits or more).
   * Default: now.
   */
  readonly at?: number | Time | string | undefined;
}

const getNames: NamesOf<DocumentGetOptions & CallLimits> = { at: true, ...limitNames };

/** Options of `patch` and `put`. */
export interface DocumentChangeOptions {
  /**
   * When the call resolves. With `"durable"`, the change is on disk, but a patch from another node
   * may still precede it and change its verdict. With `"final"`, the verdict can no longer change.
   * Default `"durable"`.
   */
  readonly until?: "durable" | "final" | undefined;
  /**
   * Changes the document only if it has this hash (else HASHCONFLICT). `*` means that the document
   * must exist, and `none` that it must not.
   */
  readonly ifHash?: string;
  /** Reports the result, with the document as `text`, and changes nothing. */
  readonly dryRun?: boolean;
  /**
   * Makes the change take effect once across calls and processes. Each document has its own ids. A
   * repeat within ten minutes returns the first transaction with its current verdict, and no
   * `hash`.
   *
   * Another node knows the id only after the change has reached it. 1 to 64 printable characters
   * without spaces, ideally a UUID.
   */
  readonly requestId?: string | undefined;
}

const changeNames: NamesOf<DocumentChangeOptions & CallLimits> = {
  until: true,
  ifHash: {
    ifMissing:
      'pass old?.hash ?? "none", where "none" means that the document must not exist, or omit it to write without a condition',
  },
  dryRun: switchGuard,
  requestId: true,
  ...limitNames,
};
const historyNames: NamesOf<HistoryQuery & CallLimits> = {
  from: true,
  count: true,
  source: true,
  verdict: true,
  ...limitNames,
};

/** A document as it was at one moment. */
export interface DocumentState<Out> {
  readonly value: Out;
  /** SHA-256 of its canonical JSON (RFC 8785), for `ifHash`. Equal documents hash the same. */
  readonly hash: string;
  readonly vclock: VectorClock;
  /** The number of transactions; `final` and `rejected` count subsets of them. */
  readonly transactions: number;
  readonly final: number;
  readonly rejected: number;
}

/** How long one request waits for members to agree; shorter than a connection's silence limit. */
const evictWaitMs = 2_000;

/**
 * A JSON document that several nodes write independently and that converges on all of them:
 * `db.document(name)`. Changes are JSON Patches (RFC 6902). All nodes put them into one order, in
 * which each is applied or rejected.
 *
 * A change takes effect at most once. If its response is lost, it is retried only if it has a
 * `requestId`; a patch over HTTP gets one automatically. Otherwise the call rejects with
 * UNKNOWNOUTCOME.
 */
export class SharedDocument<In, Out = In> {
  static {
    guardMethods(this, "document");
  }

  readonly name: string;
  readonly #parts: DocumentParts<In, Out>;

  constructor(parts: DocumentParts<In, Out>) {
    this.name = parts.name;
    this.#parts = parts;
  }

  /**
   * Reads the document now, or at an earlier point. Rejects with NODOCUMENT (`default` always
   * exists), BADVALUE if it does not fit the schema, or HISTORYTRIMMED if that point is no longer
   * kept.
   * @example const { value, hash } = await board.get();
   */
  async get(options?: DocumentGetOptions & CallLimits): Promise<DocumentState<Out>> {
    const given = optionsOf(options, getNames, "get");
    const { at } = given;
    const request = { document: this.name, ...(at === undefined ? {} : { at: momentText(at) }) };
    const view = await this.#parts.caller.call("doc.get", request, given);
    const { text, hash, vclock, transactions, final, rejected } = view;
    const value = await this.#parts.values.check(parseJson(text, "the document"));
    return { value, hash, vclock, transactions, final, rejected };
  }

  /**
   * Applies a JSON Patch atomically, given as operations or as text. A missing document begins as
   * `{}`. Resolves when the patch is durable, or with `until: "final"` when its verdict, possibly a
   * rejection, is final. If an operation fails now, nothing changes and the call rejects with
   * PATCHFAILED; the cause names `operation`, `path` and `reason`.
   * @example await board.patch([{ op: "add", path: "/cards/-", value: "buy pears" }]);
   */
  async patch(
    operations: readonly PatchOperation[] | string,
    options?: DocumentChangeOptions & CallLimits,
  ): Promise<Accepted> {
    const given = optionsOf(options, changeNames, "patch");
    const patch = typeof operations === "string" ? operations : jsonText(operations, "the patch");
    const request = { document: this.name, patch, ...conditions(given) };
    const { caller } = this.#parts;
    return this.#until(await caller.call("doc.patch", request, given), given);
  }

  /**
   * Replaces the whole document in one transaction. Otherwise it behaves like {@link patch}.
   * @example await board.put({ cards: [] }, { ifHash: (await board.get()).hash });
   */
  async put(value: In, options?: DocumentChangeOptions & CallLimits): Promise<Accepted> {
    const given = optionsOf(options, changeNames, "put");
    const { caller, values } = this.#parts;
    const fields = { document: this.name, ...conditions(given) };
    const encoded = values.textOf(value, given.requestId !== undefined);
    const request = whenReady(encoded, (text) => ({ ...fields, value: text }));
    return this.#until(await caller.callWhenReady("doc.put", fields, request, given), given);
  }

  /**
   * Returns a page of transactions; pass `next` as `from` to continue. Rejects with NODOCUMENT.
   * @example const { transactions } = await board.history({ from: -10 }); // the last ten
   */
  async history(query?: HistoryQuery & CallLimits): Promise<HistoryPage> {
    const { signal, ...rest } = optionsOf(query, historyNames, "history");
    const request = { document: this.name, ...present(rest) };
    return withoutLibraryIds(await this.#parts.caller.call("doc.history", request, { signal }));
  }

  /**
   * Lists the changes that concurrent transactions overwrote, shifted or caused to fail. It
   * examines the last `count` transactions (default 1,000). Rejects with NODOCUMENT.
   * @example for (const { path, lost } of await board.conflicts()) console.log(path, lost);
   */
  async conflicts(
    options?: { readonly count?: number | undefined } & CallLimits,
  ): Promise<readonly Conflict[]> {
    const { count, signal } = optionsOf(options, { count: true, ...limitNames }, "conflicts");
    const request = { document: this.name, ...(count === undefined ? {} : { count }) };
    const limits = { signal };
    return (await this.#parts.caller.call("doc.conflicts", request, limits)).conflicts;
  }

  /**
   * Reports whether the members agree (`Agreement`), and each `MemberStatus`, as the connected node
   * sees them. Rejects with NODOCUMENT.
   * @example const { members } = await board.status();
   */
  async status(options?: CallLimits): Promise<DocumentStatus> {
    const limited = optionsOf(options, limitNames, "status");
    return this.#parts.caller.call("doc.status", { document: this.name }, limited);
  }

  /**
   * Excludes a permanently lost member, so that transactions can become final without it. Once the
   * others agree, resolves with the number of its transactions that stay; later ones are refused
   * everywhere. Aborting the call does not cancel the eviction. Rejects with NOMEMBER.
   * @example await board.evict("lost-laptop");
   */
  async evict(source: string, options?: CallLimits): Promise<number> {
    const limited = optionsOf(options, limitNames, "evict");
    const request = { document: this.name, source, waitMs: evictWaitMs };
    for (;;) {
      const { cut } = await this.#parts.caller.call("doc.evict", request, limited);
      if (cut !== null) return cut;
    }
  }

  /**
   * Yields the current document, then each change from any node. Survives lost connections and node
   * restarts. If changes were missed or the loop is too slow, one update with `kind: "snapshot"`
   * replaces them.
   * @example for await (const { value } of board.subscribe()) console.log(value);
   */
  subscribe(options?: DocumentSubscribeOptions): DocumentSubscription<Out> {
    return new DocumentSubscription(this.#parts, optionsOf(options, subscribeNames, "subscribe"));
  }

  async #until(
    accepted: Accepted,
    { until = "durable", signal }: DocumentChangeOptions & CallLimits,
  ): Promise<Accepted> {
    const { source, id, final } = accepted;
    if (until === "durable" || final || source === undefined || id === undefined) return accepted;
    const { caller, name } = this.#parts;
    const verdict = await whenFinal(this.#parts, { source, id }, signal);
    const { view } = await caller.call("doc.status", { document: name }, { signal });
    return { source, id, verdict, final: true, vclock: view.vclock, hash: view.hash };
  }
}

function conditions({ until = "durable", ifHash, dryRun, requestId }: DocumentChangeOptions) {
  if (until !== "durable" && until !== "final")
    throw new TrubaError("BADVALUE", `until is ${shown(until)}; it must be durable or final`);
  return present({ ifHash, dryRun, requestId });
}

/** Formats a position or a time as text that every version of a node understands. */
function momentText(at: number | Time | string): string {
  const ms = epochMsOf(at, "at") ?? NaN;
  const given: unknown = Number.isNaN(ms) ? at : new Date(ms).toISOString();
  const moment = momentOf(String(given));
  return "position" in moment ? String(moment.position) : new Date(moment.timeMs).toISOString();
}
