/**
 * Request ids of document changes, for all surfaces (P3). The id is stored as a member of the
 * change's first operation, where RFC 6902 §4 requires it to be ignored. So it is as durable as the
 * change, and every node that has the change knows the id. This file only indexes recent history.
 */
import { TrubaError } from "../base/errors.ts";
import { Fifo } from "../base/fifo.ts";
import type { Json } from "../base/json.ts";
import { limits } from "../base/limits.ts";
import { sha256Hex } from "../base/sha256.ts";
import type { Clock } from "../base/time/clock.ts";
import { pause } from "../base/time/pause.ts";
import { checkRequestId } from "../machines/once/request-id.ts";
import { canonicalRequestId } from "../protocol/request-id-spelling.ts";
import { requestIdMember } from "../protocol/documents.ts";
import type {
  Accepted,
  ChangeOptions,
  DocumentService,
  HistoryQuery,
  PlacedTransaction,
} from "./vocabulary.ts";

const checksumLength = 16;
const landmarksMaxCount = 64;
const finalPollMs = 100;
/** The memory of a known id, with its place and checksum. */
const entryBytes = 320;

type HistoryPlace = Pick<PlacedTransaction, "source" | "id" | "position">;

interface KeyedChange extends ChangeOptions {
  readonly name: string;
  readonly requestId: string;
  readonly operations: readonly Json[];
}

/** The operation that replaces a whole document. */
export function replacement(value: Json): readonly Json[] {
  return [{ op: "add", path: "", value }];
}

export class RequestIndex {
  /** Above this size the index is under pressure, however few entries it has. */
  pressureBytes = Infinity;
  readonly #documents: DocumentService;
  readonly #clock: Clock;
  /** Keyed by document name and request id, oldest first. */
  readonly #known = new Map<string, HistoryPlace & { checksum: string; seenMs: number }>();
  readonly #inFlight = new Map<string, Promise<Accepted>>();
  /** The entries of each library client, recorded only while the index is under pressure. */
  readonly #clients = new Map<string, Fifo<{ entry: string; number: number }>>();
  /**
   * The last transaction of each earlier scan of a document's history. While it keeps its position,
   * no late transaction has been inserted before it, so the next scan can start there.
   */
  readonly #landmarks = new Map<string, readonly HistoryPlace[]>();

  constructor(documents: DocumentService, clock: Clock) {
    this.#documents = documents;
    this.#clock = clock;
  }

  get memoryBytes(): number {
    return entryBytes * this.#known.size;
  }

  /** Also called every second, so that a full node regains this memory without a change. */
  forgetExpired(): void {
    const sinceMs = this.#clock.monotonicMs() - limits.onceWindowMs;
    for (const [entry, { seenMs }] of this.#known) {
      if (seenMs >= sinceMs) break;
      this.#known.delete(entry);
      this.#clients.delete(libraryIdIn(entry)?.[1] ?? "");
    }
  }

  /**
   * Calls `apply` with the patch that stores the id, unless the id is known. Also rejects with
   * BADVALUE for a malformed id, REQUESTREUSED, REQUESTDONE or OVERLOADED.
   */
  async once(change: KeyedChange, apply: (patch: string) => Promise<Accepted>): Promise<Accepted> {
    checkRequestId(Buffer.from(change.requestId, "utf8"));
    const key = canonicalRequestId(change.requestId);
    const entry = `${change.name}\n${key}`;
    const run = async (): Promise<Accepted> => {
      await this.#catchUp(change.name);
      const checksum = sha256Hex(JSON.stringify(change.operations)).slice(0, checksumLength);
      const known = this.#known.get(entry);
      if (known?.checksum === checksum) return this.#recall(change, known);
      if (known !== undefined)
        throw new TrubaError("REQUESTREUSED", `request id ${key} was used with another change`);
      this.#checkCapacity();
      const marked = change.operations.map((each, i) =>
        i === 0 && isObject(each) ? { ...each, [requestIdMember]: checksum + key } : each,
      );
      return apply(JSON.stringify(marked));
    };
    const running = this.#inFlight.get(entry)?.then(run, run) ?? run();
    this.#inFlight.set(entry, running);
    try {
      return await running;
    } finally {
      if (this.#inFlight.get(entry) === running) this.#inFlight.delete(entry);
    }
  }

  /**
   * The result has no hash: the document may contain later changes that the caller has not seen.
   */
  async #recall({ name, untilFinal, signal }: KeyedChange, place: HistoryPlace): Promise<Accepted> {
    const { source, id, position: from } = place;
    for (;;) {
      const found = (await this.#page(name, { from, source })).find((each) => each.id === id);
      if (found === undefined)
        throw new TrubaError(
          "REQUESTDONE",
          `the request was already applied, as transaction ${id} of ${source}`,
        );
      const { verdict, final } = found;
      if (final || untilFinal !== true) {
        const { vclock } = (await this.#documents.status(name)).view;
        return { source, id, verdict, final, vclock };
      }
      await pause(this.#clock, finalPollMs, signal);
    }
  }

  async #catchUp(name: string): Promise<void> {
    let landmarks = this.#landmarks.get(name) ?? [];
    for (;;) {
      const last = landmarks.at(-1);
      const page = await this.#page(name, {
        from: last?.position ?? (await this.#recentFrom(name)),
      });
      if (last !== undefined && (page[0]?.id !== last.id || page[0].source !== last.source)) {
        landmarks = landmarks.slice(0, -1);
        continue;
      }
      for (const transaction of page) this.#note(name, transaction);
      const end = page.at(-1);
      if (end === undefined || end.position === last?.position) return;
      const { source, id, position, final } = end;
      landmarks = [...(final ? [] : landmarks.slice(-landmarksMaxCount)), { source, id, position }];
      this.#landmarks.set(name, landmarks);
      if (page.length < limits.documentHistoryMaxCount) return;
    }
  }

  /** A position before which all request ids have expired. */
  async #recentFrom(name: string): Promise<number> {
    const [oldest] = await this.#page(name, { count: 1 });
    const [newest] = await this.#page(name, { from: -1 });
    if (oldest === undefined || newest === undefined) return 1;
    const sinceMs = this.#clock.wallMs() - limits.onceWindowMs;
    for (let back = 1; newest.position - back > oldest.position; back *= 2) {
      const from = newest.position - back;
      const [probed] = await this.#page(name, { from, count: 1 });
      if ((probed?.stamp?.ms ?? Infinity) < sinceMs) return from;
    }
    return oldest.position;
  }

  #note(name: string, { source, id, position, operations: [first] }: PlacedTransaction): void {
    const mark = isObject(first) ? first[requestIdMember] : undefined;
    if (typeof mark !== "string" || mark.length > checksumLength + limits.requestIdMaxBytes) return;
    const entry = `${name}\n${mark.slice(checksumLength)}`;
    const checksum = mark.slice(0, checksumLength);
    if (!this.#known.delete(entry)) this.#forgetAnswered(entry);
    this.#known.set(entry, { source, id, position, checksum, seenMs: this.#clock.monotonicMs() });
  }

  /**
   * A library id says which earlier requests its client will never resend. Under pressure these are
   * forgotten early, so that the size of the index does not limit the library's rate of changes.
   */
  #forgetAnswered(entry: string): void {
    const [, client, number, pending] = libraryIdIn(entry) ?? [];
    const isPressed =
      this.#known.size >= limits.documentKeysMaxCount / 2 || this.memoryBytes >= this.pressureBytes;
    if (client === undefined || !isPressed) return;
    const entries = this.#clients.get(client) ?? new Fifo();
    this.#clients.set(client, entries);
    const floor = Number(number) - Number(pending);
    for (let old = entries.first; old !== undefined && old.number < floor; old = entries.first) {
      this.#known.delete(old.entry);
      entries.shift();
    }
    entries.push({ entry, number: Number(number) });
  }

  #checkCapacity(): void {
    this.forgetExpired();
    if (this.#known.size < limits.documentKeysMaxCount) return;
    const text = `the node has reached its limit of ${limits.documentKeysMaxCount} request ids for document changes; nothing was done`;
    throw new TrubaError("OVERLOADED", text, { retryAfterMs: limits.requestIdRetryAfterMs });
  }

  async #page(name: string, query: HistoryQuery): Promise<readonly PlacedTransaction[]> {
    try {
      const count = limits.documentHistoryMaxCount;
      return (await this.#documents.history(name, { count, ...query })).transactions;
    } catch (error) {
      if (error instanceof TrubaError && /^(NODOCUMENT|HISTORYTRIMMED)$/.test(error.code))
        return [];
      throw error;
    }
  }
}

/** Parses `~CLIENT~N~B` at the end of an entry; see machines/once/request-id.ts. */
function libraryIdIn(entry: string): RegExpExecArray | null {
  return /\n~([\w-]{16})~(\d+)~(\d+)$/.exec(entry);
}

function isObject(value: Json | undefined): value is Readonly<Record<string, Json>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
