/**
 * Dispatches one RESP connection's requests: writes go to their partitions, reads run in turn. In a
 * cluster a read also waits for a barrier, unless the connection reads locally and finds its keys.
 * A read of a partition that has no replica here is forwarded as a query, as is one that needs a
 * value from disk.
 *
 * A call's bytes are in the socket's read buffer, which the next read overwrites. So a command that
 * may finish later gets a copy.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { checkWriteId } from "../../machines/once/request-id.ts";
import { growthOf } from "../../machines/growth.ts";
import { type Outcome, type ValueOutcome, outcomeOf } from "../../machines/outcome.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import { slotOf } from "../../slots/slots.ts";
import { cacheMiss } from "../../values/answer-values.ts";
import { type Call, CallView, CopiedCall, bytesOf } from "./call.ts";
import type { CommandIndex } from "./command-index.ts";
import {
  type Command,
  type ControlCommand,
  type LogCommand,
  type ManyCommand,
  type PlainCommand,
  type ReadCommand,
  type WriteCommand,
  hasArity,
  keysCount,
  neededRole,
  queryOf,
  requestIdOf,
  runCommand,
  wrongArity,
} from "./command.ts";
import { type RecordRead, queryRecords } from "../record-query.ts";
import { findRecord, keyAt, missesCache } from "../record-read.ts";
import { unconfirmedWrite } from "./reply-deadline.ts";
import type { Render } from "./reply-queue.ts";
import type { ReadScope } from "./request-order.ts";
import { LogRequests } from "./log-requests.ts";
import type { RespClient } from "./resp-client.ts";
import type { Transactions } from "./transactions.ts";
import { unknownCommand } from "./unknown-command.ts";

export class RequestRunner {
  readonly log: LogRequests;
  readonly #client: RespClient;
  readonly #transactions: Transactions;
  readonly #commands: CommandIndex;
  #rendered: WriteCommand | LogCommand | undefined;
  #render: Render = () => {};

  constructor(client: RespClient, transactions: Transactions, commands: CommandIndex) {
    this.#client = client;
    this.#transactions = transactions;
    this.#commands = commands;
    this.log = new LogRequests(client);
  }

  dispatch(call: Call): void {
    const client = this.#client;
    const command = this.#commands.find(call);
    // The only check of a connection's permissions.
    const failed = client.admission.refusalOf(neededRole(command, call), command?.name ?? "");
    if (failed !== undefined) this.#transactions.reject(failed);
    if (client.admission.exhausted) client.closeAfterAnswers();
    if (failed !== undefined) return;
    if (command === undefined) return this.#transactions.reject(unknownCommand(call));
    client.lastCommand = command.name;
    if (!hasArity(call, command.arity))
      return this.#transactions.reject(outcomeOf(wrongArity(command.name)));
    const { idRoom } = client.context.node.requests;
    const requestId = idRoom.isTight ? this.#idToRemember(command, call) : undefined;
    if (requestId !== undefined && idRoom.isFull(requestId))
      client.holdUntil(idRoom.wait(), this.#retry(command, call));
    else this.#take(command, call);
  }

  #take(named: Command, call: Call): void {
    const { node, unread } = this.#client.context;
    try {
      const command = variantOf(named, call);
      if (command.kind === "control") this.#control(command, call);
      else if (this.#transactions.isOpen) this.#transactions.queue(command, call);
      else if (
        (node.requests.capacity.isTight || unread.isTight) &&
        !this.#hasRoomFor(command, call)
      )
        this.#waitForRoom(command, call);
      else if (command.kind === "write") this.#write(command, call);
      else if (command.kind === "many") this.#writeMany(command, call);
      else if (command.kind === "log") this.#logRequest(command, call);
      else this.#read(command, call);
    } catch (error) {
      this.#transactions.reject(outcomeOf(error));
    }
  }

  /** Copies the call and returns a function that processes it again. */
  #retry(command: Command, call: Call): () => void {
    const copy = new CopiedCall(call);
    return () => this.#take(command, copy);
  }

  /** Whether the node has capacity for a write, or for a read's reply. */
  #hasRoomFor(command: Command, call: Call): boolean {
    const { kind, flags } = command;
    if (kind === "write" || kind === "many" || kind === "log")
      return this.#client.admits(this.#firstSlotOf(command, call));
    return !flags.includes("readonly") || this.#client.admitsAnswer();
  }

  /** The slot of the command's first key; `undefined` if it has no valid one. */
  #firstSlotOf({ keys: [first], group }: Command, call: Call): number | undefined {
    if (first === 0 || first >= call.count) return undefined;
    const [start, end] = [call.start(first), call.end(first)];
    if (group !== "records") return slotOf(call.buffer, start, end);
    const { key } = this.#client.context;
    return key.parse(call.buffer, start, end) === undefined ? key.slot : undefined;
  }

  #waitForRoom(command: Command, call: Call): void {
    const copy = new CopiedCall(call);
    const isWrite = command.kind !== "read" && command.kind !== "plain";
    if (isWrite && this.#client.maybeRefuseWrite(this.#needsDeadline(command, copy))) return;
    this.#client.hold({
      isWrite,
      ready: () => this.#hasRoomFor(command, copy),
      take: () => this.#take(command, copy),
    });
  }

  #needsDeadline(command: Command, call: Call): boolean {
    if (requestIdOf(command, call) !== undefined) return false;
    return (
      command.kind !== "log" || command.prepare(call, this.#client).overdue === unconfirmedWrite
    );
  }

  /** The request id of the current write. */
  #idToRemember(command: Command, call: Call): Buffer | undefined {
    if (!this.#transactions.isOpen) return requestIdOf(command, call);
    return command.name === "EXEC" ? this.#transactions.requestId : undefined;
  }

  #control(command: ControlCommand, call: Call): void {
    const { queued, flags } = command;
    if (this.#transactions.isOpen && (queued !== undefined || flags.includes("no_multi")))
      this.#transactions.queue(queued ?? command, call);
    else command.control(new CopiedCall(call), this.#client);
  }

  #logRequest(command: LogCommand, call: Call): void {
    const requestId = requestIdOf(command, call);
    const prepared = command.prepare(
      new CopiedCall(withoutRequestId(requestId, call)),
      this.#client,
    );
    this.log.take(prepared, requestId?.toString("latin1"), this.#renderOf(command));
  }

  #write(command: WriteCommand, call: Call): void {
    const client = this.#client;
    const { order, queue, context } = client;
    const requestId = requestIdOf(command, call);
    if (client.maybeRefuseWrite(requestId === undefined)) return;
    const operation =
      requestId === undefined
        ? command.parse(call, client)
        : command.parse(withoutRequestId(requestId, call), client, {
            requestId: requestId.toString("latin1"),
          });
    if (order.blocksWrite(operation.slot))
      return client.holdWrite(this.#retry(command, call), operation.slot);
    order.write(operation.slot, queue.length);
    const tag = queue.expect(this.#renderOf(command), unconfirmedWrite);
    context.node.requests.submitOperation(operation, queue, tag, requestId);
  }

  /** Submits one operation per key. If any fails, the reply is the first error. */
  #writeMany(command: ManyCommand, call: Call): void {
    const client = this.#client;
    const { order, queue, context } = client;
    const requestId = requestIdOf(command, call);
    const bare = withoutRequestId(requestId, call);
    const count = keysCount(command, bare);
    if (command.isAtomic) return this.#transactions.executeOne(command, bare, requestId);
    if (requestId !== undefined && count > 1)
      throw new TrubaError("ERR", "a request id requires a single key; use MULTI for several keys");
    if (client.maybeRefuseWrite(requestId === undefined)) return;
    let scope: ReadScope = "all";
    for (let i = 1; i <= count; i++) {
      const operation = command.parse(call, i, client);
      const { slot, code } = operation;
      const refusal = context.node.routeOf(slot).admit(growthOf(code), requestId, operation);
      if (refusal !== undefined) return client.refuse(refusal);
      if (count === 1) scope = slot;
    }
    if (order.blocksWrite(scope)) return client.holdWrite(this.#retry(command, call));
    order.noteWritten(scope);
    if (scope === "all") order.writeAnywhere();
    else order.write(scope, queue.length);
    const outcomes: Outcome[] = [];
    const tag = queue.expect((outcome) => {
      if (outcome.kind === "error") client.writeError(outcome);
      else command.render(outcomes, client.reply);
    }, unconfirmedWrite);
    const collect: OutcomeSink = {
      settle: (_, outcome) => {
        outcomes.push(outcome);
        if (outcomes.length < count) return;
        queue.settle(tag, outcomes.find((each) => each.kind === "error") ?? outcome);
      },
    };
    for (let i = 1; i <= count; i++) {
      const operation = command.parse(call, i, client);
      context.node.requests.submitOperation(operation, collect, 0, requestId);
    }
  }

  /** Clients mostly repeat a command, so caching the last renderer saves a closure per write. */
  #renderOf(command: WriteCommand | LogCommand): Render {
    if (this.#rendered !== command) {
      this.#rendered = command;
      this.#render = (outcome) => {
        if (outcome.kind === "error") this.#client.writeError(outcome);
        else command.render(outcome, this.#client.reply, this.#client);
      };
    }
    return this.#render;
  }

  #read(command: PlainCommand | ReadCommand, call: Call): void {
    const client = this.#client;
    const { queue } = client;
    const { requests } = client.context.node;
    if (requests.isAlone && queue.length === 0) return this.#readNow(command, call);
    const scope = this.#scopeOf(command, call);
    if (scope !== undefined && command.kind === "read" && this.#isForwarded(command, call, scope))
      return this.#forward(command, new CopiedCall(call), scope);
    const isFound =
      scope === undefined || (requests.isLocal(scope) && this.#findsLocally(command, call));
    if (isFound && queue.length === 0) return this.#readNow(command, call);
    const copy = new CopiedCall(call);
    if (scope === undefined) queue.inTurn(() => runCommand(command, copy, client));
    else this.#readInTurn(command, copy, scope, isFound);
  }

  /** Reads in their turn would wait for their values one after another; forwarded ones together. */
  #isForwarded({ readsValues }: ReadCommand, call: Call, scope: ReadScope): boolean {
    const { context } = this.#client;
    if (!this.#client.readsRecordsHere(scope)) return true;
    return readsValues && missesCache(keyAt(call, 1, context), context.node);
  }

  #readNow(command: PlainCommand | ReadCommand, call: Call): void {
    try {
      command.run(call, this.#client, this.#client.reply);
    } catch (error) {
      if (error !== cacheMiss) throw error;
      const scope = must(this.#scopeOf(command, call));
      if (command.kind === "read") this.#forward(command, new CopiedCall(call), scope);
      else this.#readInTurn(command, new CopiedCall(call), scope, true);
    }
  }

  #readInTurn(
    command: PlainCommand | ReadCommand,
    call: Call,
    scope: ReadScope,
    isFound: boolean,
  ): void {
    const client = this.#client;
    const { requests } = client.context.node;
    const { readsLocally } = client;
    const ways = {
      read: () => runCommand(command, call, client),
      query: () => this.#query(command, call, readsLocally),
    };
    if (requests.isAlone) return client.readInTurn(scope, undefined, ways);
    // The key of a local read may be deleted before the read runs.
    const barrierIfMissing = (): Promise<void> | undefined =>
      readsLocally && this.#findsLocally(command, call) ? undefined : requests.barrier(scope);
    const isLate = isFound || !requests.isLocal(scope);
    client.readInTurn(
      scope,
      (isLate ? undefined : requests.barrier(scope)) ?? barrierIfMissing,
      ways,
    );
  }

  #forward(command: ReadCommand, call: Call, scope: ReadScope): void {
    const client = this.#client;
    const read = this.#recordRead(command, call, client.readsLocally);
    const render = (records: readonly ValueOutcome[]): void =>
      command.render(records, call, client);
    client.forwardedReads.add(scope, read, render);
  }

  async #query(
    command: PlainCommand | ReadCommand,
    call: Call,
    isLocal: boolean,
  ): Promise<() => void> {
    const client = this.#client;
    if (command.kind === "plain") {
      const write = await must(queryOf(command, call))(call, client, isLocal);
      return () => write(client.reply);
    }
    const read = this.#recordRead(command, call, isLocal);
    const records = await queryRecords(client.context.node, read);
    return () => command.render(records, call, client);
  }

  #recordRead(command: ReadCommand, call: Call, isLocal: boolean): RecordRead {
    const keys = Array.from({ length: keysCount(command, call) }, (_, i) => ({
      key: bytesOf(call, i + 1),
      slot: keyAt(call, i + 1, this.#client.context).slot,
    }));
    return { keys, withValues: command.readsValues, isLocal };
  }

  #findsLocally(command: PlainCommand | ReadCommand, call: Call): boolean {
    const client = this.#client;
    if (!client.readsLocally) return false;
    if (command.kind === "plain" && command.finds !== undefined) return command.finds(call, client);
    // A subscription needs a barrier: another node may have just created its queue or kinds.
    if (command.group === "subscriptions") return false;
    const { key, node } = client.context;
    const [first] = command.keys;
    for (let i = first; i < first + keysCount(command, call); i++) {
      const failed = key.parse(call.buffer, call.start(i), call.end(i));
      if (failed === undefined && findRecord(key, node).address === 0) return false;
    }
    return true;
  }

  /** `undefined` if the command does not read the state. */
  #scopeOf(command: PlainCommand | ReadCommand, call: Call): ReadScope | undefined {
    if (command.kind === "plain" && queryOf(command, call) === undefined) return undefined;
    const [first] = command.keys;
    if (keysCount(command, call) !== 1) return "all";
    if (command.group === "records") return keyAt(call, first, this.#client.context).slot;
    return slotOf(call.buffer, call.start(first), call.end(first));
  }
}

/** The call without its trailing `REQUEST id`. Throws TrubaError BADVALUE for a malformed id. */
function withoutRequestId(requestId: Buffer | undefined, call: Call): Call {
  if (requestId === undefined) return call;
  checkWriteId(requestId);
  return new CallView(call, { nameIndex: 0, firstIndex: 1, end: call.count - 2 });
}

function variantOf(command: Command, call: Call): Command {
  if (command.kind !== "write" || command.variantFor === undefined) return command;
  return command.variantFor(withoutRequestId(requestIdOf(command, call), call)) ?? command;
}
