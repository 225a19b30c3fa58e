/**
 * A subscription to pages of events. Nothing is buffered: a page that does not fit is read again.
 */
import { limits } from "../../base/limits.ts";
import { errorOf, outcomeOf } from "../../machines/outcome.ts";
import { checkedCount } from "../../protocol/checked-count.ts";
import type { ResponseOf } from "../../protocol/verbs/requests.ts";
import { hasNews } from "../routing/queries.ts";
import type { ItemsSink, TakeSubscription } from "./work-dispatcher.ts";

export class PageFeed<
  Page extends ResponseOf<"queue.events" | "workflow.events">,
> implements TakeSubscription {
  /** The last event that was delivered. */
  after: number | undefined;
  readonly #closed = new AbortController();
  readonly signal: AbortSignal = this.#closed.signal;
  readonly #sink: ItemsSink<Page>;
  readonly #read: (feed: PageFeed<Page>) => Promise<void>;
  #left = 0;
  #isReading = false;
  /** The sink was full, and has given no credit since. */
  #isPaused = false;

  /** `read` is repeated while there is credit, and passes what it finds to {@link offer}. */
  constructor(
    after: number | undefined,
    credit: number,
    sink: ItemsSink<Page>,
    read: (feed: PageFeed<Page>) => Promise<void>,
  ) {
    this.after = after;
    this.#sink = sink;
    this.#read = read;
    this.credit(credit);
  }

  credit(count: number): void {
    this.#left += checkedCount("credit", count, 0, limits.creditMaxCount);
    this.#isPaused = false;
    if (this.#isReading) return;
    this.#run().catch((error: unknown) => {
      if (!this.signal.aborted) this.#sink.ended(errorOf(outcomeOf(error)));
    });
  }

  close(): void {
    this.#closed.abort();
  }

  /** Returns whether another page is wanted. */
  offer(page: Page): boolean {
    this.#isPaused = hasNews(page) && this.#sink.isFull?.() === true;
    if (!this.#wantsMore) return false;
    this.after = page.last;
    if (!hasNews(page)) return true;
    this.#left--;
    this.#sink.items([page]);
    if ("ended" in page) this.close();
    return this.#wantsMore;
  }

  get #wantsMore(): boolean {
    return this.#left > 0 && !this.#isPaused && !this.signal.aborted;
  }

  async #run(): Promise<void> {
    this.#isReading = true;
    while (this.#wantsMore) await this.#read(this);
    this.#isReading = false;
  }
}
