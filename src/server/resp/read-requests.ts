/**
 * The commands of one connection that write nothing. Each runs in its turn. In a cluster a read of
 * the state also waits for a barrier, unless the connection reads locally and finds its keys.
 */
import type { ErrorOutcome } from "../../machines/outcome.ts";
import { slotOf } from "../../placement/slots.ts";
import { type Call, CopiedCall } from "../call.ts";
import { type PlainCommand, type ReadCommand, keysCount } from "../command.ts";
import type { ConnectionFlow } from "../connection-flow.ts";
import { findRecord } from "../record-read.ts";
import type { ReadScope, RequestOrder } from "../request-order.ts";
import { type CommandSession, writeError } from "./session.ts";

type Read = PlainCommand | ReadCommand;

export class ReadRequests {
  readonly #session: CommandSession;
  readonly #flow: ConnectionFlow;
  readonly #order: RequestOrder;

  constructor(session: CommandSession, flow: ConnectionFlow, order: RequestOrder) {
    this.#session = session;
    this.#flow = flow;
    this.#order = order;
  }

  take(command: Read, call: Call): void {
    const session = this.#session;
    const isLocal = session.context.node.requests.isAlone || this.#findsLocally(command, call);
    if (isLocal && this.#flow.queue.length === 0) command.run(call, session, session.reply);
    else this.#takeInTurn(command, new CopiedCall(call), isLocal);
  }

  #takeInTurn(command: Read, call: Call, isLocal: boolean): void {
    const session = this.#session;
    const { requests } = session.context.node;
    const scope = this.#scopeOf(command, call);
    const ordered = scope !== undefined && this.#order.readWaits(scope, !requests.isAlone);
    const run = (why?: ErrorOutcome): void => {
      if (ordered) this.#order.readDone(scope);
      if (why === undefined) command.run(call, session, session.reply);
      else writeError(session.reply, why);
    };
    if (scope === undefined || requests.isAlone) {
      this.#flow.queue.inTurn(run);
      return;
    }
    // The key of a local read may be gone when its turn comes.
    const ifGone = (): Promise<void> | undefined =>
      this.#findsLocally(command, call) ? undefined : requests.barrier(scope);
    this.#flow.readBehind((isLocal ? undefined : requests.barrier(scope)) ?? ifGone, run);
  }

  #findsLocally(command: Read, call: Call): boolean {
    const session = this.#session;
    if (!session.readsLocally) return false;
    if (command.kind === "plain" && command.finds !== undefined)
      return command.finds(call, session);
    const [first] = command.keys;
    for (let i = first; i < first + keysCount(command, call); i++) {
      const found = findRecord(call, i, session.context);
      if (found.failure === undefined && found.address === 0) return false;
    }
    return true;
  }

  /** `undefined` if the command does not read the state. */
  #scopeOf(command: Read, call: Call): ReadScope | undefined {
    // A subscription looks for its queue or kinds, which another node may just have made.
    if (!command.flags.includes("readonly") && command.group !== "subscriptions") return undefined;
    const [first] = command.keys;
    if (keysCount(command, call) !== 1) return "all";
    if (command.group !== "records") return slotOf(call.buffer, call.start(first), call.end(first));
    const { key } = this.#session.context;
    const failed = key.parse(call.buffer, call.start(first), call.end(first));
    return failed === undefined ? key.slot : undefined;
  }
}
