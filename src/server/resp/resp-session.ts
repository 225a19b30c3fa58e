/** One RESP connection: requests in, answers out in order, with one write per turn. */
import { unreachable } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Address, Connection } from "../../base/network.ts";
import { type ErrorOutcome, done, errorOutcome, outcomeOf } from "../../machines/outcome.ts";
import type { Owner } from "../../machines/owner.ts";
import { RespDecoder } from "../../protocol/resp-decoder.ts";
import type { RespWriter } from "../../protocol/resp-writer.ts";
import { Admission } from "../admission.ts";
import type { Call } from "../call.ts";
import type { CommandIndex } from "../command-index.ts";
import { ConnectionFlow } from "../connection-flow.ts";
import { CountedWriter } from "./counted-writer.ts";
import { RequestRunner } from "./request-runner.ts";
import type { ServerContext } from "../server-context.ts";
import { type CommandSession, writeError } from "./session.ts";
import { Subscriptions } from "./subscriptions.ts";
import type { Transactions } from "./transactions.ts";

export class RespSession implements CommandSession {
  readonly protocol = "resp";
  readonly id: number;
  readonly context: ServerContext;
  readonly reply: RespWriter;
  readonly remote: Address;
  readonly local: Address;
  readonly connectedMs: number;
  readonly admission: Admission;
  readonly subscriptions: Subscriptions;
  readonly transactions: Transactions;
  name = "";
  libraryName = "";
  libraryVersion = "";
  lastCommand = "";
  readsLocally = false;
  readonly #connection: Connection;
  readonly #decoder = new RespDecoder();
  readonly #flow: ConnectionFlow;
  readonly #runner: RequestRunner;
  #owner: Owner | undefined;
  #gone: AbortController | undefined;
  /** Requests that have their turn, or wait for it. */
  #turns = 0;

  /** `answered` is told when answers wait to be flushed at the end of the turn. */
  constructor(parts: {
    id: number;
    context: ServerContext;
    connection: Connection;
    commands: CommandIndex;
    answered: (session: RespSession) => void;
  }) {
    this.id = parts.id;
    this.context = parts.context;
    this.reply = new CountedWriter(parts.context.counters);
    this.remote = parts.connection.remote;
    this.local = parts.context.addressAt(parts.connection.localHost);
    this.connectedMs = parts.context.clock.wallMs();
    const { access, logger } = parts.context;
    this.admission = new Admission({ access, logger, remote: this.remote });
    this.#connection = parts.connection;
    this.#flow = new ConnectionFlow({
      id: this.id,
      connection: parts.connection,
      clock: parts.context.clock,
      room: parts.context.node.requests.room,
      unread: parts.context.unread,
      logger,
      output: this.reply,
      decoder: this.#decoder,
      takeNext: () => this.#takeNext(),
      answered: () => parts.answered(this),
      flushed: () => this.subscriptions.resume(),
    });
    this.subscriptions = new Subscriptions(this.reply, this.#flow, () => this.#flow.flushSoon());
    this.#runner = new RequestRunner({
      session: this,
      commands: parts.commands,
      flow: this.#flow,
    });
    this.transactions = this.#runner.transactions;
  }

  get owner(): Owner {
    this.#owner ??= this.context.node.requests.openOwner(() => this.kill());
    return this.#owner;
  }

  get gone(): AbortSignal {
    this.#gone ??= new AbortController();
    return this.#gone.signal;
  }

  /** Whether it holds a partial request or transaction. A paused connection's input is exempt. */
  get holds(): boolean {
    return this.#flow.arrivingSinceMs !== undefined || this.transactions.heldBytes > 0;
  }

  get respVersion(): 2 | 3 {
    return this.reply.resp3 ? 3 : 2;
  }

  get heldBytes(): number {
    return this.#decoder.heldBytes + this.transactions.heldBytes;
  }

  /** When a partial request or the wait for the client's close began (monotonic), if any. */
  get arrivingSinceMs(): number | undefined {
    return this.#flow.arrivingSinceMs;
  }

  data(chunk: Uint8Array): void {
    // Behind QUIT or an error of the protocol nothing is taken, and nothing is kept.
    if (this.#flow.ending) return;
    this.#decoder.push(chunk);
    this.#flow.read();
  }

  /** The client will send no more: answer its requests, then close. */
  ended(): void {
    this.subscriptions.closeAll();
    this.#flow.inputEnded();
    this.#runner.inputEnded();
  }

  closed(): void {
    this.#flow.connectionClosed();
    this.#runner.close();
    this.subscriptions.closeAll();
    this.#gone?.abort();
    if (this.#owner !== undefined) this.context.node.requests.closeOwner(this.#owner);
  }

  drained(): void {
    this.#flow.flush();
  }

  kill(): void {
    this.#connection.destroy();
  }

  /** Sends the buffered answers. */
  flush(): void {
    this.#flow.flush();
  }

  refuse(failed: ErrorOutcome): void {
    this.#flow.queue.inTurn(() => writeError(this.reply, failed));
  }

  reject(failed: ErrorOutcome): void {
    this.transactions.reject(failed);
  }

  answer(write: (reply: RespWriter) => void): void {
    this.#flow.queue.inTurn(() => write(this.reply));
  }

  answerLater(): (write: (reply: RespWriter) => void) => void {
    this.#runner.beginElsewhere();
    let write: ((reply: RespWriter) => void) | undefined;
    const tag = this.#flow.queue.expect(() => write?.(this.reply));
    return (answer) => {
      write = answer;
      this.#flow.queue.settle(tag, done);
      this.#flow.flushSoon();
    };
  }

  get hasTurns(): boolean {
    return this.#turns > 0;
  }

  answerInTurn(begin: (answer: (write: (reply: RespWriter) => void) => void) => void): void {
    let write: ((reply: RespWriter) => void) | undefined;
    this.#turns++;
    this.#flow.queue.expectInTurn(
      (tag) => {
        begin((answer) => {
          this.#turns--;
          write = answer;
          this.#flow.queue.settle(tag, done);
          this.#flow.flushSoon();
        });
      },
      () => write?.(this.reply),
    );
  }

  answerAlone(work: () => Promise<(reply: RespWriter) => void>): void {
    let isDone = false;
    this.#flow.hold({ ready: () => isDone, take: () => {} });
    this.answerInTurn((answer) => {
      const end: typeof answer = (write) => {
        isDone = true;
        answer(write);
      };
      work().then(end, (error) => end((reply) => writeError(reply, outcomeOf(error))));
    });
  }

  quit(): void {
    this.answer((reply) => reply.ok());
    this.closeAfterAnswers();
  }

  closeAfterAnswers(): void {
    this.subscriptions.closeAll();
    this.#flow.closeAfterAnswers();
  }

  reset(): void {
    this.subscriptions.closeAll();
    this.transactions.forget();
    this.admission.reset();
    this.name = "";
    this.readsLocally = false;
    this.answer((reply) => {
      reply.resp3 = false;
      reply.simple("RESET");
    });
  }

  dispatch(call: Call): void {
    this.#runner.dispatch(call);
  }

  #takeNext(): boolean {
    const event = this.#decoder.next();
    switch (event) {
      case "command":
        this.context.counters.commandsProcessed++;
        this.#runner.dispatch(this.#decoder);
        return true;
      case "toolarge":
        this.reject(tooLarge(this.#decoder));
        return true;
      case "error":
        this.refuse(errorOutcome("ERR", this.#decoder.errorText));
        this.#flow.closeAfterAnswers();
        return false;
      case "none":
        return false;
      default:
        return unreachable(event);
    }
  }
}

function tooLarge({ tooLargeBytes, tooLargeCount, tooLargeLimitBytes }: RespDecoder): ErrorOutcome {
  const { respArgumentsMaxCount, respCommandMaxBytes, valueMaxBytes } = limits;
  if (tooLargeCount > respArgumentsMaxCount) {
    const text = `the command has ${tooLargeCount} arguments; the limit is ${respArgumentsMaxCount}`;
    return errorOutcome("TOOLARGE", text);
  }
  const whole =
    tooLargeLimitBytes === respCommandMaxBytes ? `, a command ${respCommandMaxBytes}` : "";
  const text = `the command is ${tooLargeBytes} bytes; a value may be ${valueMaxBytes}${whole}`;
  return errorOutcome("TOOLARGE", text);
}
