/** A payment service outside Truba. It honours idempotency keys, and sometimes loses an answer. */
import { type Clock, delay } from "../../src/base/time/clock.ts";
import { FatalError } from "../../src/client/fatal-error.ts";
import { type CallId, callText, type Evidence } from "./evidence.ts";
import { type Fault, people, type Work } from "./program.ts";

export const declinedStatus = 402;

export interface Order extends Work {
  /** What is paid for. It is unique in its program, whatever the calls are named. */
  readonly item: string;
  /** Of the loops and maps around the call, outermost first, as in `ann-bob`. */
  readonly person: string;
  readonly call: CallId;
  /** The scopes and child calls around the call, outermost first. */
  readonly path: readonly CallId[];
  readonly undoes: "never" | "if finished" | "always";
  /** The questions that the call helps to answer. */
  readonly questions: readonly Taking[];
  readonly attempts?: number;
  /** From `ctx.uuid()`. */
  readonly uuid?: string;
}

/** A question, and the part of the program that has taken it. */
export interface Taking {
  readonly question: string;
  readonly by: string;
}

export interface Receipt {
  readonly item: string;
  readonly number: number;
}

/** The process that sends a request. */
export interface Sender {
  readonly clock: Clock;
  /** Whether an answer that reached it at this monotonic time may have stayed unrecorded. */
  mayHaveLost(atMs: number): boolean;
}

export interface Request {
  readonly order: Order;
  readonly key: string;
  readonly at: number;
  /** Set once a payment has returned or thrown. */
  end?: { readonly at: number; wasHeard(): boolean };
}

/** Its `at` is the number of its receipt. */
export interface Effect extends Request {
  readonly answers: { readonly sender: Sender; readonly atMs: number }[];
}

interface Attempt {
  readonly key: string;
  readonly signal: AbortSignal;
}

export class Ledger {
  readonly requests: Request[] = [];
  /** By key. */
  readonly effects = new Map<string, Effect>();
  /** What atomic groups have pushed, by the id of the task. */
  readonly bookings = new Map<string, Order>();
  /** By the key of the payment, or the id of the child. */
  readonly refunds = new Map<string, Request>();
  readonly hanging: Request[] = [];
  repairsCount = 0;
  readonly #evidence: Evidence;
  readonly #failedOnce = new Set<string>();
  readonly #refundKeys = new Set<string>();

  constructor(evidence: Evidence) {
    this.#evidence = evidence;
  }

  async pay(order: Order, { key, signal }: Attempt, sender: Sender): Promise<Receipt> {
    const at = this.#evidence.note(`${callText(order.call)} requests ${order.item}, key ${key}`);
    const request: Request = { order, key, at };
    this.requests.push(request);
    const effect = await this.#serve(`payment of ${order.item}`, request, sender, () => {
      // A refund by key also blocks a payment that is still on its way.
      if (!this.effects.has(key) && this.refunds.has(key)) throw new Error("the key is void");
      const paid = this.effects.get(key) ?? { ...request, answers: [] };
      if (paid.at === at) this.#evidence.note(`paid ${order.item}, receipt ${at}`);
      this.effects.set(key, paid);
      return paid;
    }).finally(() => {
      const [atMs, isAborted] = [sender.clock.monotonicMs(), signal.aborted];
      const wasHeard = (): boolean => !isAborted && !sender.mayHaveLost(atMs);
      request.end = { at: this.#evidence.story.length, wasHeard };
    });
    if (order.heedsAbort === true) signal.throwIfAborted();
    effect.answers.push({ sender, atMs: sender.clock.monotonicMs() });
    return { item: effect.order.item, number: effect.at };
  }

  /** `target` is a receipt, the key of a payment, or the id of a child. */
  refund(order: Order, target: Receipt | string, { key }: Attempt, sender: Sender): Promise<void> {
    const evidence = this.#evidence;
    const request = { order, key, at: evidence.note(`undo of ${order.item} begins, key ${key}`) };
    const paid = typeof target === "string" ? this.effects.get(target) : this.effectOf(target);
    if (paid !== undefined && paid.order.item !== order.item)
      evidence.violate(
        "an item gets another's result",
        `the undo of ${order.item} gets ${paid.order.item}`,
      );
    const refunded = paid?.key ?? (target as string);
    return this.#serve(`refund of ${order.item}`, request, sender, () => {
      if (this.#refundKeys.has(key)) return;
      this.#refundKeys.add(key);
      if (this.refunds.has(refunded)) evidence.violate("an item is refunded twice", order.item);
      this.refunds.set(refunded, request);
      evidence.note(`refunded ${order.item}`);
    });
  }

  effectOf({ number }: Receipt): Effect | undefined {
    return [...this.effects.values()].find(({ at }) => at === number);
  }

  async #serve<T>(what: string, request: Request, { clock }: Sender, act: () => T): Promise<T> {
    const { ms = 0, person } = request.order;
    const how = this.#faultOf(what, request.order);
    const failure = (): string => {
      const text = `request ${request.at}, the ${what}, fails: the ledger ${how}`;
      this.#evidence.note(text);
      this.#evidence.count(`the ledger ${how}`);
      return text;
    };
    // The items of a loop finish in another order after each repair.
    const rank = people.findIndex((each) => person.endsWith(each)) + 1;
    if (ms > 0) await delay(clock, ms + 4 * ((rank * (3 + this.#evidence.retries.length)) % 5));
    if (how === "declines")
      throw Object.assign(new FatalError(failure()), { status: declinedStatus });
    if (how === "is down") throw new Error(failure());
    const result = act();
    if (how === undefined) return result;
    const error = new Error(failure());
    if (how === "loses the answer") throw error;
    this.hanging.push(request);
    return new Promise(() => {});
  }

  #faultOf(what: string, { fault, person }: Order): Fault["how"] | undefined {
    if (fault === undefined || (person !== "" && !person.endsWith(fault.person ?? "")))
      return undefined;
    const fails =
      fault.repairs === 0 ? !this.#failedOnce.has(what) : this.repairsCount < fault.repairs;
    this.#failedOnce.add(what);
    return fails ? fault.how : undefined;
  }
}
