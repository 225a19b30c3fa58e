/**
 * One peer's progress in each document, kept as two counts per source instead of a queue.
 *
 *     said ≤ the peer's count      as reported by the peer
 *     said ≤ sent ≤ our count      transactions between said and sent are in flight, or lost
 *
 * Transactions that the peer has not confirmed are resent after two heartbeats, then with backoff.
 * If the peer has its own link to a source, that link delivers the source's transactions, unless
 * the peer lags for two heartbeats.
 */
import { limits } from "../../base/limits.ts";
import { countIn } from "../vector-clock.ts";
import type { Source, VectorClock } from "../vocabulary.ts";

interface SourceCursor {
  /** The number of transactions that the peer has reported holding. */
  said: number;
  /** The number of transactions that the peer has been sent or has reported holding. */
  sent: number;
  /** The time of the last progress or resend. */
  movedMs: number;
  /** How long sent transactions may stay unconfirmed. */
  resendAfterMs: number;
  /** Since when delivery has been left to the peer's direct link, or -1 if it has not. */
  leftSinceMs: number;
}

const resendMinMs = 2 * limits.documentHeartbeatMs;
const resendMaxMs = 64 * limits.documentHeartbeatMs;

/** A source that has transactions to send. */
export interface Behind {
  readonly source: Source;
  /** Sending starts after this many transactions. */
  readonly count: number;
}

export class PeerCursors {
  readonly #documents = new Map<string, Map<Source, SourceCursor>>();
  #direct: ReadonlySet<Source> = new Set();

  /** Sets the sources that the peer has direct links to, including its own. */
  setDirect(sources: Iterable<Source>): void {
    this.#direct = new Set(sources);
  }

  isDirect(source: Source): boolean {
    return this.#direct.has(source);
  }

  /** Records the peer's vector clock. Returns whether a resend is due. */
  said(document: string, vclock: VectorClock, nowMs: number): boolean {
    const cursors = this.#of(document);
    let again = false;
    for (const [source, cursor] of cursors) {
      const count = countIn(vclock, source);
      if (count > cursor.said) {
        cursor.said = count;
        cursor.movedMs = nowMs;
        cursor.resendAfterMs = resendMinMs;
        // The peer is making progress, so give its direct link more time.
        if (cursor.leftSinceMs >= 0) cursor.leftSinceMs = nowMs;
      }
      if (cursor.sent <= cursor.said) {
        cursor.sent = cursor.said;
        continue;
      }
      if (nowMs - cursor.movedMs < cursor.resendAfterMs) continue;
      cursor.sent = cursor.said;
      cursor.movedMs = nowMs;
      cursor.resendAfterMs = Math.min(2 * cursor.resendAfterMs, resendMaxMs);
      again = true;
    }
    for (const [source, count] of Object.entries(vclock)) {
      if (!cursors.has(source)) cursors.set(source, cursorAt(count, nowMs));
    }
    return again;
  }

  /** Records that the peer sent this transaction, so it holds at least `id` from the source. */
  holds(document: string, source: Source, id: number, nowMs: number): void {
    const cursors = this.#of(document);
    const cursor = cursors.get(source);
    if (cursor === undefined) cursors.set(source, cursorAt(id, nowMs));
    else if (id > cursor.said) {
      cursor.said = id;
      cursor.sent = Math.max(cursor.sent, id);
    }
  }

  /** Handles the peer's request to resend after these counts. Repeats must not prolong any wait. */
  wanted(document: string, from: VectorClock): void {
    const cursors = this.#of(document);
    for (const [source, count] of Object.entries(from)) {
      const cursor = cursors.get(source);
      if (cursor === undefined) continue;
      cursor.said = Math.min(cursor.said, count);
      cursor.sent = Math.min(cursor.sent, count);
    }
  }

  /** Rewinds to the peer's last report, after the peer has rejected transactions. */
  rewind(document: string): void {
    for (const cursor of this.#of(document).values()) cursor.sent = cursor.said;
  }

  /** The sources to send, given our `vclock`. Calls `left` for each source left to another link. */
  behind(
    document: string,
    vclock: VectorClock,
    own: readonly Source[],
    nowMs: number,
    left: () => void,
  ): readonly Behind[] {
    const cursors = this.#of(document);
    const behind: Behind[] = [];
    for (const [source, held] of Object.entries(vclock)) {
      let cursor = cursors.get(source);
      if (cursor === undefined) {
        cursor = cursorAt(0, nowMs);
        cursors.set(source, cursor);
      }
      if (cursor.sent >= held) {
        cursor.leftSinceMs = -1;
        continue;
      }
      if (!own.includes(source) && this.#direct.has(source)) {
        if (cursor.leftSinceMs < 0) cursor.leftSinceMs = nowMs;
        if (nowMs - cursor.leftSinceMs < resendMinMs) {
          left();
          continue;
        }
      }
      behind.push({ source, count: cursor.sent });
    }
    return behind;
  }

  /** Advances the cursor by `more`. Returns false, and does nothing, unless it is at `from`. */
  sent(document: string, source: Source, from: number, more: number, nowMs: number): boolean {
    const cursor = this.#of(document).get(source);
    if (cursor === undefined || cursor.sent !== from) return false;
    cursor.sent += more;
    cursor.movedMs = nowMs;
    return true;
  }

  /** Whether sent transactions await the peer's confirmation. */
  unconfirmed(document: string): boolean {
    for (const cursor of this.#of(document).values()) if (cursor.sent > cursor.said) return true;
    return false;
  }

  /** The number of the source's transactions that the peer has reported as durable. */
  reported(document: string, source: Source): number {
    return this.#documents.get(document)?.get(source)?.said ?? 0;
  }

  /** Whether the peer has reported holding any transaction of the document. */
  holdsAny(document: string): boolean {
    for (const cursor of this.#of(document).values()) if (cursor.said > 0) return true;
    return false;
  }

  /** The number of transactions not yet sent to the peer. */
  backlog(document: string, vclock: VectorClock): number {
    const cursors = this.#of(document);
    let backlog = 0;
    for (const [source, held] of Object.entries(vclock))
      backlog += Math.max(0, held - (cursors.get(source)?.sent ?? 0));
    return backlog;
  }

  #of(document: string): Map<Source, SourceCursor> {
    let cursors = this.#documents.get(document);
    if (cursors === undefined) {
      cursors = new Map();
      this.#documents.set(document, cursors);
    }
    return cursors;
  }
}

function cursorAt(count: number, nowMs: number): SourceCursor {
  return {
    said: count,
    sent: count,
    movedMs: nowMs,
    resendAfterMs: resendMinMs,
    leftSinceMs: -1,
  };
}
