/** Dispatches one RESP connection's requests: writes go to their partitions, reads run in turn. */
import { type ErrorOutcome, type Outcome, errorOutcome } from "../../machines/outcome.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import { type Call, CopiedCall, isWord, withoutRequestId } from "../call.ts";
import type { CommandIndex } from "../command-index.ts";
import type { ConnectionFlow } from "../connection-flow.ts";
import {
  type Command,
  type LogCommand,
  type ManyCommand,
  type WriteCommand,
  isRefused,
  keysCount,
  neededRole,
} from "../command.ts";
import { LogRequests } from "./log-requests.ts";
import { type Operation, makesRoom } from "../../machines/operation.ts";
import { ReadRequests } from "./read-requests.ts";
import type { Render, ReplyQueue } from "../reply-queue.ts";
import { checkRequestId } from "../request-id.ts";
import { RequestOrder } from "../request-order.ts";
import type { ServerContext } from "../server-context.ts";
import { type CommandSession, writeError } from "./session.ts";
import { Transactions } from "./transactions.ts";
import { unknownCommand } from "./unknown-command.ts";

interface RequestRunnerParts {
  readonly session: CommandSession;
  readonly commands: CommandIndex;
  readonly flow: ConnectionFlow;
}

export class RequestRunner {
  readonly transactions: Transactions;
  readonly #session: CommandSession;
  readonly #context: ServerContext;
  readonly #commands: CommandIndex;
  readonly #queue: ReplyQueue;
  readonly #flow: ConnectionFlow;
  readonly #order: RequestOrder;
  readonly #log: LogRequests;
  readonly #reads: ReadRequests;
  #rendered: WriteCommand | LogCommand | undefined;
  #render: Render = () => {};

  constructor({ session, commands, flow }: RequestRunnerParts) {
    this.#session = session;
    this.#context = session.context;
    this.#commands = commands;
    this.#queue = flow.queue;
    this.#flow = flow;
    this.#order = new RequestOrder(session.context.node.partitions.length);
    this.#log = new LogRequests(flow, this.#order);
    this.#reads = new ReadRequests(session, flow, this.#order);
    this.transactions = new Transactions(session, flow, this.#order);
  }

  dispatch(call: Call): void {
    const command = this.#commands.find(call);
    if (!this.#isAllowed(command, call)) return;
    if (command === undefined) {
      this.transactions.reject(unknownCommand(call));
      return;
    }
    this.#session.lastCommand = command.name;
    if (command.arity > 0 ? call.count !== command.arity : call.count < -command.arity) {
      this.transactions.reject(
        errorOutcome(
          "ERR",
          `wrong number of arguments for '${command.name.toLowerCase()}' command`,
        ),
      );
      return;
    }
    const { idRoom } = this.#context.node.requests;
    const requestId = idRoom.isTight ? this.#idToRemember(command, call) : undefined;
    if (requestId !== undefined && idRoom.isFull(requestId)) {
      const copy = new CopiedCall(call);
      this.#flow.holdUntil(idRoom.wait(), () => this.#take(command, copy));
    } else this.#take(command, call);
  }

  #take(command: Command, call: Call): void {
    if (command.kind !== "control") {
      if (this.transactions.isOpen) this.transactions.queue(command, call);
      else this.#run(command, call);
    } else if (
      this.transactions.isOpen &&
      (command.queued !== undefined || command.flags.includes("no_multi"))
    )
      this.transactions.queue(command.queued ?? command, call);
    else command.control(call, this.#session);
  }

  #run(command: Exclude<Command, { kind: "control" }>, call: Call): void {
    if (this.#flow.isTight && !this.#hasRoomFor(command)) {
      const copy = new CopiedCall(call);
      const ready = (): boolean => this.#hasRoomFor(command);
      this.#flow.hold({ ready, take: () => this.#run(command, copy) });
    } else if (command.kind === "write") this.#write(command, call);
    else if (command.kind === "many") this.#writeMany(command, call);
    else if (command.kind === "log") this.#logRequest(command, call);
    else this.#reads.take(command, call);
  }

  /** Whether the node has room for a write, or for a read's answer. */
  #hasRoomFor({ kind, flags }: Command): boolean {
    if (kind === "write" || kind === "many" || kind === "log") return this.#flow.admits();
    return !flags.includes("readonly") || this.#flow.admitsAnswer();
  }

  /** The connection is gone: cancels its wait and discards an open group. */
  close(): void {
    this.transactions.forget();
    this.#log.giveUp();
  }

  /** The client will send no more. */
  inputEnded(): void {
    this.#log.inputEnded();
  }

  /** Records a request whose partitions are unknown. */
  beginElsewhere(): void {
    this.#order.writeAnywhere();
  }

  /** The only check of a connection's permissions. */
  #isAllowed(command: Command | undefined, call: Call): boolean {
    const { admission } = this.#session;
    const failed = admission.refusalOf(neededRole(command, call), command?.name ?? "");
    if (failed !== undefined) this.transactions.reject(failed);
    if (admission.exhausted) this.#session.closeAfterAnswers();
    return failed === undefined;
  }

  #logRequest(command: LogCommand, call: Call): void {
    const requestId = command.takesRequestId ? this.#requestIdOf(call, command) : undefined;
    const bare = requestId === undefined ? call : withoutRequestId(call);
    const failed = requestId === undefined ? undefined : checkRequestId(requestId);
    const prepared = failed ?? command.prepare(bare, this.#session);
    if (isRefused(prepared)) this.transactions.reject(prepared);
    else this.#log.take(prepared, requestId?.toString("latin1"), this.#renderOf(command));
  }

  /** Holds a request until the reads that it must not overtake have run. */
  #hold(take: () => void): void {
    this.#flow.hold({ ready: () => !this.#order.holds("all") && this.#flow.admits(), take });
  }

  #write(command: WriteCommand, call: Call): void {
    const requestId = this.#requestIdOf(call, command);
    const parsed =
      requestId === undefined
        ? command.parse(call, this.#session)
        : this.#parseWithId(command, call, requestId);
    if (isRefused(parsed)) this.transactions.reject(parsed);
    else if (this.#order.holds(parsed.slot)) {
      const copy = new CopiedCall(call);
      this.#hold(() => this.#write(command, copy));
    } else {
      this.#order.write(parsed.slot, this.#queue.length);
      const tag = this.#queue.expect(this.#renderOf(command));
      this.#context.node.partitionOf(parsed.slot).submit(parsed, this.#queue, tag, requestId);
    }
  }

  #parseWithId(command: WriteCommand, call: Call, requestId: Buffer): Operation | ErrorOutcome {
    const failed = checkRequestId(requestId);
    if (failed !== undefined) return failed;
    const context = { requestId: requestId.toString("latin1") };
    return command.parse(withoutRequestId(call), this.#session, context);
  }

  /** The request id of the current write. */
  #idToRemember(command: Command, call: Call): Buffer | undefined {
    if (!this.transactions.isOpen) return this.#requestIdOf(call, command);
    return command.name === "EXEC" ? this.transactions.requestId : undefined;
  }

  /** The id in a trailing `REQUEST id`. */
  #requestIdOf(call: Call, command: Command): Buffer | undefined {
    const bare = call.count - 2;
    if (bare < Math.abs(command.arity) || !isWord(call, bare, "REQUEST")) return undefined;
    return Buffer.from(call.buffer.subarray(call.start(bare + 1), call.end(bare + 1)));
  }

  /** Each key is an operation of its own. The first error, if any, is the answer. */
  #writeMany(command: ManyCommand, call: Call): void {
    const requestId = this.#requestIdOf(call, command);
    const bare = requestId === undefined ? call : withoutRequestId(call);
    const count = keysCount(command, bare);
    const failed = requestId === undefined ? undefined : checkRequestId(requestId);
    if (failed !== undefined) return this.transactions.reject(failed);
    if (command.isAtomic) return this.transactions.executeOne(command, bare, requestId);
    if (requestId !== undefined && count > 1)
      return this.transactions.reject(
        errorOutcome("ERR", "a request id goes with one key; put several into MULTI"),
      );
    let slot = 0;
    for (let i = 1; i <= count; i++) {
      const parsed = command.parse(call, i, this.#session);
      if (isRefused(parsed)) {
        this.transactions.reject(parsed);
        return;
      }
      slot = parsed.slot;
      const refusal = this.#context.node.partitionOf(slot).admit(makesRoom(parsed.code), requestId);
      if (refusal !== undefined) {
        this.#queue.inTurn(() => writeError(this.#session.reply, refusal));
        return;
      }
    }
    if (this.#order.holds(count === 1 ? slot : "all")) {
      const copy = new CopiedCall(call);
      this.#hold(() => this.#writeMany(command, copy));
      return;
    }
    if (count === 1) this.#order.write(slot, this.#queue.length);
    else this.#order.writeAnywhere();
    const outcomes: Outcome[] = [];
    const tag = this.#queue.expect((outcome) => {
      if (outcome.kind === "error") writeError(this.#session.reply, outcome);
      else command.render(outcomes, this.#session.reply);
    });
    const collect: OutcomeSink = {
      settle: (_, outcome) => {
        outcomes.push(outcome);
        if (outcomes.length < count) return;
        this.#queue.settle(tag, outcomes.find((each) => each.kind === "error") ?? outcome);
      },
    };
    for (let i = 1; i <= count; i++) {
      const parsed = command.parse(call, i, this.#session);
      if (isRefused(parsed)) continue;
      this.#context.node.partitionOf(parsed.slot).submit(parsed, collect, 0, requestId);
    }
  }

  /** Clients mostly repeat a command, so caching the last renderer saves a closure per write. */
  #renderOf(command: WriteCommand | LogCommand): Render {
    if (this.#rendered !== command) {
      this.#rendered = command;
      this.#render = (outcome) => {
        if (outcome.kind === "error") writeError(this.#session.reply, outcome);
        else command.render(outcome, this.#session.reply, this.#session);
      };
    }
    return this.#render;
  }
}
