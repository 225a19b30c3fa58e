/** One RESP connection. Replies are sent in request order, with one socket write per turn. */
import { unreachable } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { addressText } from "../../base/network/addresses.ts";
import {
  type ErrorOutcome,
  type Outcome,
  done,
  errorOutcome,
  outcomeOf,
} from "../../machines/outcome.ts";
import type { Owner } from "../../machines/owner.ts";
import { creationAdvice } from "../../protocol/matched-texts.ts";
import { withRetryAfter } from "../../protocol/resp/error-details.ts";
import { RespDecoder } from "../../protocol/resp/resp-decoder.ts";
import { RespWriter } from "../../protocol/resp/resp-writer.ts";
import type { Call } from "./call.ts";
import { ClientConnection, type ConnectionParts } from "./client-connection.ts";
import type { CommandIndex } from "./command-index.ts";
import { RequestRunner } from "./request-runner.ts";
import type { RespClient, WriteReply } from "./resp-client.ts";
import { Subscriptions } from "./subscriptions.ts";
import { Transactions } from "./transactions.ts";

export class RespConnection extends ClientConnection implements RespClient {
  readonly reply = new RespWriter();
  readonly subscriptions: Subscriptions = new Subscriptions(this.reply, this);
  readonly transactions: Transactions = new Transactions(this);
  readsLocally = false;
  getsNotices = false;
  protected readonly decoder = new RespDecoder();
  readonly #runner: RequestRunner;
  #owner: Owner | undefined;
  #gone: AbortController | undefined;
  #ended: AbortController | undefined;
  #hasQuit = false;
  #reclaims = false;
  /** The number of unfinished {@link answerInTurn} requests. */
  #turns = 0;

  constructor(parts: ConnectionParts, commands: CommandIndex) {
    super(parts);
    this.#runner = new RequestRunner(this, this.transactions, commands);
  }

  get owner(): Owner {
    this.#owner ??= this.context.node.requests.openOwner({
      reclaims: this.#reclaims,
      isOnThisMachine: this.context.isOfDirectory,
      reportsRequests: true,
      cutOff: () => this.destroy(),
      describe: () => ({
        via: "resp",
        // The client of a Unix socket has no address.
        address: this.remote.port === 0 ? undefined : addressText(this.remote),
        client: this.name,
        process: this.process,
      }),
      notice: (notice) => {
        if (this.getsNotices && this.reply.resp3) this.subscriptions.notify(notice);
      },
    });
    return this.#owner;
  }

  get gone(): AbortSignal {
    this.#gone ??= new AbortController();
    return this.#gone.signal;
  }

  get ended(): AbortSignal {
    this.#ended ??= new AbortController();
    return this.#ended.signal;
  }

  /** An open transaction counts as an incomplete request. */
  override get hasPartialRequest(): boolean {
    return super.hasPartialRequest || this.transactions.heldBytes > 0;
  }

  get respVersion(): 2 | 3 {
    return this.reply.resp3 ? 3 : 2;
  }

  override get heldBytes(): number {
    return this.decoder.heldBytes + this.transactions.heldBytes;
  }

  override data(chunk: Uint8Array): void {
    if (this.#owner !== undefined) this.context.node.requests.owners.heardFrom(this.#owner);
    super.data(chunk);
    this.decoder.copyUnread();
  }

  override inputEnded(): void {
    this.subscriptions.closeAll();
    super.inputEnded();
    this.#runner.log.inputEnded();
    this.#ended?.abort();
  }

  override connectionClosed(): void {
    super.connectionClosed();
    this.transactions.forget();
    this.#runner.log.giveUp();
    this.subscriptions.closeAll();
    this.#gone?.abort();
    this.#ended?.abort();
    if (this.#owner === undefined) return;
    const { node, isStopping } = this.context;
    if (isStopping && !this.#hasQuit) node.requests.owners.expectReconnect(this.#owner);
    this.#runner.log.afterGiveBacks(() =>
      node.requests.closeOwner(this.owner, this.#hasQuit || isStopping),
    );
  }

  protected override flushed(): void {
    this.subscriptions.resume();
  }

  writeError(failed: ErrorOutcome): void {
    this.context.counters.errorsAnswered++;
    this.reply.error(failed.code, errorTextOf(failed));
  }

  answer(write: WriteReply): void {
    this.queue.inTurn(() => write(this.reply));
  }

  answerLater(work: Promise<WriteReply>, overdue?: ErrorOutcome): void {
    this.order.writeAnywhere();
    let write: WriteReply;
    const tag = this.queue.expect((outcome) => this.#render(outcome, write), overdue);
    void this.#orErrorReply(work).then((answer) => {
      write = answer;
      this.settleLate(tag, done);
    });
  }

  get hasTurns(): boolean {
    return this.#turns > 0;
  }

  answerInTurn(work: () => Promise<WriteReply>, overdue?: ErrorOutcome): void {
    let write: WriteReply;
    this.#turns++;
    const begin = async (tag: number): Promise<void> => {
      write = await this.#orErrorReply(work());
      this.#turns--;
      this.settleLate(tag, done);
    };
    this.queue.expectInTurn(
      (tag) => void begin(tag),
      (outcome) => this.#render(outcome, write),
      overdue,
    );
  }

  answerExclusively(work: () => Promise<WriteReply>): void {
    this.answerInTurn(work);
    this.hold({ ready: () => !this.hasTurns, take: () => {} });
  }

  /** An error means that the request was given up, and `write` is not set yet. */
  #render(outcome: Outcome, write: WriteReply): void {
    if (outcome.kind === "error") this.writeError(outcome);
    else write(this.reply);
  }

  #orErrorReply(work: Promise<WriteReply>): Promise<WriteReply> {
    return work.catch((error: unknown) => {
      // The disconnect aborted the work. Never settle, so that later requests do not start.
      if (this.closed && error === this.gone.reason) return new Promise<never>(() => {});
      const failed = outcomeOf(error);
      return () => this.writeError(failed);
    });
  }

  override closeAfterAnswers(): void {
    this.subscriptions.closeAll();
    super.closeAfterAnswers();
  }

  quit(): void {
    this.#hasQuit = true;
    this.answer((reply) => reply.ok());
    this.closeAfterAnswers();
  }

  maybeEnableReclaims(): boolean {
    this.#reclaims ||= this.#owner === undefined;
    return this.#reclaims;
  }

  reset(): void {
    this.subscriptions.closeAll();
    this.transactions.forget();
    this.admission.reset();
    this.name = "";
    this.readsLocally = false;
    this.getsNotices = false;
    this.answer((reply) => {
      reply.resp3 = false;
      reply.simple("RESET");
    });
  }

  /** Tells the library that it may send its unanswered requests to another node. */
  protected override announceClose(): void {
    if (!this.getsNotices || !this.reply.resp3) return;
    this.reply.push(1);
    this.reply.bulkText("truba.closing");
  }

  dispatch(call: Call): void {
    this.#runner.dispatch(call);
  }

  protected takeNext(): boolean {
    const event = this.decoder.next();
    switch (event) {
      case "command":
        this.context.counters.commandsProcessed++;
        this.#runner.dispatch(this.decoder);
        return true;
      case "toolarge":
        this.transactions.reject(tooLarge(this.decoder));
        return true;
      case "error":
        this.refuse(errorOutcome("ERR", this.decoder.errorText));
        super.closeAfterAnswers();
        return false;
      case "none":
        return false;
      default:
        return unreachable(event);
    }
  }
}

export function errorTextOf({ code, text, retryAfterMs }: ErrorOutcome): string {
  const hint = code === "NOQUEUE" ? creationAdvice("QUEUE.CREATE") : "";
  return withRetryAfter(text + hint, retryAfterMs);
}

function tooLarge({ tooLargeBytes, tooLargeCount, tooLargeLimitBytes }: RespDecoder): ErrorOutcome {
  const { respArgumentsMaxCount, respCommandMaxBytes, valueMaxBytes } = limits;
  if (tooLargeCount > respArgumentsMaxCount) {
    const text = `the command has ${tooLargeCount} arguments; the limit is ${respArgumentsMaxCount}`;
    return errorOutcome("TOOLARGE", text);
  }
  const whole =
    tooLargeLimitBytes === respCommandMaxBytes ? ` and ${respCommandMaxBytes} per command` : "";
  const text = `the command is ${tooLargeBytes} bytes; the limit is ${valueMaxBytes} per value${whole}`;
  return errorOutcome("TOOLARGE", text);
}
