/**
 * Reads a plain peer's entire log, then its new transactions. Nothing is sent to the peer, not even
 * a ping. Invalid messages are counted and skipped, so one bad message does not close the link.
 *
 * A plain peer resends only on a new connection. So if this node rejects transactions, for example
 * because its disk is full, the link is closed and redialed.
 */
import type { Gap, ReceivedSummary, WireTransaction } from "../exchange.ts";
import { LinkInbox, describeViolation, refusalText } from "./link-inbox.ts";
import { type MessageLink, type MessageLinkEvents, closeCodes } from "./message-link.ts";
import { SkippedIds, type SkippedIdsParts, plainSender } from "./skipped-ids.ts";
import { decodePlain } from "./wire.ts";

export interface PlainSubscriberParts extends Omit<SkippedIdsParts, "reconnect"> {
  readonly link: MessageLink;
  ended(trouble: string): void;
}

export class PlainSubscriber implements MessageLinkEvents {
  readonly link: MessageLink;
  readonly openedMs: number;
  readonly skipped: SkippedIds;
  readonly #parts: PlainSubscriberParts;
  readonly #inbox: LinkInbox;
  #garbage = 0;
  #lastGarbage = "";
  #offence = "";
  #gap: Gap | undefined;
  #refusal = "";
  #isClosed = false;
  /** The transactions received in this turn, and the total length of their messages. */
  #gathered: WireTransaction[] = [];
  #gatheredWeight = 0;

  constructor(parts: PlainSubscriberParts) {
    const { exchange, clock, link, document } = parts;
    this.#parts = parts;
    this.link = link;
    this.openedMs = clock.monotonicMs();
    const reconnect = (): void => this.end(closeCodes.goingAway, "fetching the log again");
    this.skipped = new SkippedIds({ ...parts, reconnect });
    this.#inbox = new LinkInbox({
      exchange,
      link,
      taken: (_document, summary) => this.#taken(summary),
      refused: (_document, error) => {
        this.#refusal = `rejected the peer's transactions for ${document}: ${refusalText(error)}`;
        this.end(closeCodes.goingAway, error.code);
      },
    });
  }

  begin(): void {
    this.link.bind(this);
  }

  get transactionsReceived(): number {
    return this.#inbox.received;
  }

  /** Describes the problems found in the peer's messages. */
  get trouble(): string {
    const gap = this.#gap;
    return [
      this.#refusal,
      this.#offence,
      gap === undefined || !this.skipped.has(gap.source)
        ? ""
        : `transactions ${gap.source}:${gap.from} to ${gap.source}:${gap.to} are missing; later ones are held back`,
      this.#garbage === 0
        ? ""
        : `the peer sent ${this.#garbage} messages that are not transactions; last problem: ${this.#lastGarbage}`,
    ]
      .filter((text) => text !== "")
      .join("; ");
  }

  end(code: number, reason: string): void {
    if (this.#isClosed) return;
    this.link.close(code, reason);
    this.closed("");
  }

  message(text: string): void {
    if (this.#isClosed) return;
    const { transactions, problem } = decodePlain(text);
    if (problem !== undefined) this.#countInvalid(problem);
    if (transactions.length === 0) return;
    // Each message has only one transaction, so the messages of one turn are batched.
    if (this.#gathered.length === 0) this.#parts.clock.soon(() => this.#flush());
    this.#gathered.push(...transactions);
    this.#gatheredWeight += text.length;
  }

  binary(byteCount: number): void {
    this.#countInvalid(`a message of ${byteCount} bytes is not text`);
  }

  drained(): void {}

  closed(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#parts.ended(reason);
  }

  #flush(): void {
    const transactions = this.#gathered;
    const weight = this.#gatheredWeight;
    this.#gathered = [];
    this.#gatheredWeight = 0;
    for (const transaction of transactions) this.skipped.note(transaction);
    this.#inbox.take(this.#parts.document, transactions, weight, plainSender);
  }

  #countInvalid(problem: string): void {
    this.#garbage++;
    this.#lastGarbage = problem;
  }

  #taken(summary: ReceivedSummary): void {
    this.#refusal = "";
    [this.#gap] = summary.missing;
    const problemText = describeViolation(summary, this.#parts.document);
    if (problemText === undefined || problemText === this.#offence) return;
    this.#offence = problemText;
    this.#parts.logger.warn({ peer: this.link.remote }, problemText);
  }
}
