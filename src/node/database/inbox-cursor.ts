/**
 * Where the next read of the inbox starts.
 *
 * While any database transaction stays open, deleted rows remain in the index, so reading from the
 * start would get slower and slower. But a cursor passes the invisible rows of open transactions,
 * and later pushes would overtake them. So it remembers where it stood when it first saw each open
 * transaction. The first read that sees a transaction's end starts there again.
 */
import { limits } from "../../base/limits.ts";
import type { InboxAnswer, InboxRead } from "../../log/database/inbox.ts";

type Start = Pick<InboxRead, "after" | "open">;

export class InboxCursor {
  #after = 0;
  #open: NonNullable<Start["open"]> = [];
  /** The lowest number of a waiting row that a summary has found. */
  #found = Infinity;

  /** Makes the next read include this row. */
  include(number: number): void {
    this.#found = Math.min(this.#found, number);
  }

  nextStart(): Start {
    const after = Math.min(this.#after, this.#found - 1);
    this.#found = Infinity;
    return { after, open: this.#open };
  }

  advance({ after }: Start, { first, open = [] }: InboxAnswer): void {
    const known = new Map(this.#open);
    this.#open = open.map((id) => [id, known.get(id) ?? after]);
    const ahead = Math.max(after, first - limits.inboxLookBackCount);
    this.#after = first === 0 ? after : Math.min(ahead, first - 1);
  }
}
