/**
 * `ctx.atomic`, and the push of `ctx.task`: a group that is applied exactly once. On the run's
 * partition, the history record is written as part of the group. On another partition the group
 * includes a receipt instead, and the record is written afterward. So do the atomic groups of a batch.
 */
import { must } from "../../../../base/assert.ts";
import { hasCode } from "../../../../base/errors.ts";
import { limits } from "../../../../base/limits.ts";
import { present } from "../../../../base/present.ts";
import type { AnyRequest } from "../../../../protocol/verbs/requests.ts";
import type { SessionKeeper } from "../../../sessions/session-keeper.ts";
import { placeOfAtomic, placeOfRequest } from "../../../resp/request-place.ts";
import { inStepSpan, type Traced } from "../../../traced-caller.ts";
import { payloadOfTask, requestsOfAtomic } from "../calls/call-inputs.ts";
import type { Call } from "../calls/call-tree.ts";
import type { AtomicAsk, TaskAsk } from "../calls/asks.ts";
import type { CallOutcome, Entry, EventEncoder } from "../history/event-encoder.ts";
import type { HistoryWriter } from "../history/history-writer.ts";
import type { RunKeys } from "../calls/run-keys.ts";
import { checkTask, pushRequestOf } from "../calls/tasks.ts";
import type { Turns } from "../history/turns.ts";
import { AtomicFailure, classifyError, refusedIndex } from "./atomic-failure.ts";
import type { AtomicCall } from "./call-batch.ts";
import type { Receipt, Receipts } from "./receipts.ts";

interface AtomicParts {
  readonly keeper: SessionKeeper;
  readonly id: string;
  readonly turns: Turns;
  readonly encoder: EventEncoder;
  readonly history: HistoryWriter;
  readonly keys: RunKeys;
  readonly receipts: Receipts;
  readonly pushed: PushExperience;
}

/** What a run's earlier pushes have shown. It only saves requests. */
export interface PushExperience {
  /** The size of the next batch. It is small while a queue is nearly full. */
  maxCount: number;
  /** The queues on other partitions. */
  remoteQueues?: Set<string>;
}

/** The group itself is at fault, so its call fails with `cause`. Other errors end the delivery. */
export interface Refusal {
  readonly call: AtomicCall;
  readonly cause: unknown;
}

interface CallGroup extends Receipt {
  readonly call: AtomicCall;
  readonly requests: AnyRequest[];
}

export class AtomicSteps {
  readonly #parts: AtomicParts;

  constructor(parts: AtomicParts) {
    this.#parts = parts;
  }

  /**
   * Applies and records the first call, which must be admitted, and as many of the others as it can.
   * The remaining ones stay due. Flush the turns first.
   */
  async apply(calls: readonly Call<TaskAsk>[] | readonly Call<AtomicAsk>[]): Promise<Refusal[]> {
    const first = must(calls[0]);
    try {
      const groups = calls.length === 1 ? [] : await this.#groupsOf(calls);
      if (groups.length < 2)
        await this.#inSpan(first, async () => this.#applyAll([await this.#groupOf(first)]));
      else if (first.type === "task") await this.#pushAll(groups);
      else return await this.#applyEach(groups);
      return [];
    } catch (error) {
      if (!(error instanceof AtomicFailure)) throw error;
      return [{ call: first, cause: error.cause }];
    }
  }

  /**
   * Takes over calls that have no outcome in the history, and returns those that a previous worker
   * has applied. For the others that worker is fenced off, since they may still fail.
   */
  async takeOver(calls: readonly AtomicCall[]): Promise<AtomicCall[]> {
    const { turns, receipts, history } = this.#parts;
    const found = await Promise.all(
      calls.map(async (call) => {
        const group = await this.#groupOf(call).catch(() => undefined);
        return group !== undefined && (await receipts.existsOrFence(group)) ? [group] : [];
      }),
    );
    for (const group of found.flat()) {
      await history.addValues();
      if (turns.hasUnwritten) await turns.flush();
      await this.#recordEarlier(group);
    }
    return found.flat().map(({ call }) => call);
  }

  /** Ends before the first call that must be sent alone. */
  async #groupsOf(calls: readonly AtomicCall[]): Promise<CallGroup[]> {
    const groups: CallGroup[] = [];
    let bytes = 0;
    for (const call of calls) {
      const group = await this.#groupOf(call).catch(() => undefined);
      // Without a key, an operation takes its partition from the run's turn.
      if (group === undefined || (call.type === "atomic" && !group.requests.every(hasSlot))) break;
      if (groups.length > 0 && this.#parts.history.space.admit(call) !== undefined) break;
      groups.push(group);
      if (call.type === "task") bytes += (await payloadOfTask(call)).length;
      if (bytes > limits.callBatchMaxBytes) break;
    }
    return groups;
  }

  /** Each push has its own span, whose context its task stores. Only the first can fail. */
  async #pushAll(groups: readonly CallGroup[]): Promise<void> {
    const traced: CallGroup[] = [];
    const applied = Promise.resolve().then(() => this.#applyAll(traced));
    const ended = applied.catch(() => {});
    await Promise.all(
      groups.map((group, at) =>
        this.#inSpan(group.call, (trace) => {
          traced.push(trace === undefined ? group : withTrace(group, trace));
          return at === 0 ? applied : ended;
        }),
      ),
    );
  }

  /** Applies the groups as one, and records them. If a later one is at fault, none is applied. */
  async #applyAll(groups: readonly CallGroup[]): Promise<void> {
    const { history, receipts, pushed } = this.#parts;
    let entries: Entry[] | undefined;
    let isNew: boolean;
    try {
      entries = await this.#maybeApplyHere(groups);
      isNew = entries !== undefined || (await receipts.applyWith(groups));
    } catch (error) {
      return this.#shrinkOrThrow(error, groups);
    }
    this.#checkTags(groups);
    if (groups.length === pushed.maxCount) pushed.maxCount *= 2;
    if (!isNew) await this.#recordEarlier(must(groups[0]));
    else if (entries === undefined) await this.#record(groups);
    else for (const entry of entries) await history.give(entry);
  }

  /** Throws unless a smaller batch may succeed. The next one ends before the push that is at fault. */
  #shrinkOrThrow(error: unknown, groups: readonly CallGroup[]): void {
    const { call } = must(groups[0]);
    const classified = classifyError(error, call);
    if (call.type === "atomic" || !(classified instanceof AtomicFailure)) throw classified;
    const index = refusedIndex(error);
    // The pushes follow one turn, or each follows its receipt.
    const at = index && (this.#isRemote(call) ? Math.floor(index / 2) : index - 1);
    this.#parts.pushed.maxCount = Math.max(1, at ?? 0);
    if (at === 0 || groups.length === 1) throw classified;
  }

  /** Returns their written entries, or `undefined` if they are not on the run's partition. */
  async #maybeApplyHere(groups: readonly CallGroup[]): Promise<Entry[] | undefined> {
    const { turns, pushed } = this.#parts;
    const { call } = must(groups[0]);
    if (this.#isRemote(call)) return undefined;
    const entries = this.#entriesOf(groups, false);
    const requests = groups.flatMap((group) => group.requests);
    try {
      await turns.writeWith(entries, requests);
      return entries;
    } catch (error) {
      if (!hasCode(error, "CROSSSLOT")) throw error;
      if (call.type === "task") (pushed.remoteQueues ??= new Set()).add(call.push.queue);
      return undefined;
    }
  }

  /** Sends all groups at once, each with its receipt, and records those that were applied. */
  async #applyEach(groups: readonly CallGroup[]): Promise<Refusal[]> {
    const errors = new Map<AtomicCall, unknown>();
    await Promise.all(
      groups.map((group) =>
        this.#inSpan(group.call, () => this.#parts.receipts.applyWith([group])).catch(
          (error: unknown) => errors.set(group.call, classifyError(error, group.call)),
        ),
      ),
    );
    const applied = groups.filter(({ call }) => !errors.has(call));
    this.#checkTags(applied);
    await this.#record(applied);
    return groups.flatMap(({ call }) => {
      const error = errors.get(call);
      if (error instanceof AtomicFailure) return [{ call, cause: error.cause }];
      if (errors.has(call)) throw error;
      return [];
    });
  }

  #checkTags(applied: readonly CallGroup[]): void {
    const { chanceGroups } = this.#parts.keeper.caller;
    for (const { call, requests } of applied)
      if (call.type === "atomic") chanceGroups.succeeded(requests);
  }

  /** A restored backup may have the receipt of a task whose reply it lacks. */
  async #recordEarlier(group: CallGroup): Promise<void> {
    const { keeper, keys } = this.#parts;
    const { call, key } = group;
    if (call.type === "task")
      await checkTask(keeper.caller, keys, { queue: call.push.queue, call: key });
    await this.#record([group]);
  }

  /** Writes the history records of groups whose receipts exist. */
  async #record(groups: readonly CallGroup[]): Promise<void> {
    const { turns, receipts, history } = this.#parts;
    if (groups.length === 0) return;
    const entries = this.#entriesOf(groups, true);
    await turns.writeWith(entries, []);
    await receipts.expire(groups);
    for (const entry of entries) await history.give(entry);
  }

  #entriesOf(groups: readonly CallGroup[], hasReceipts: boolean): Entry[] {
    const { turns, encoder } = this.#parts;
    const atMs = turns.nowMs;
    return groups.map(({ call, key, slot }) => {
      const outcome: CallOutcome =
        call.type === "atomic"
          ? { event: "done", startedAtMs: atMs }
          : {
              event: "begun",
              ...present({ graceMs: call.graceMs }),
              task: { queue: call.push.queue, call: key },
            };
      return must(encoder.entry(call, { ...outcome, atMs, ...(hasReceipts && { slot }) }));
    });
  }

  #isRemote(call: AtomicCall): boolean {
    return call.type === "task" && this.#parts.pushed.remoteQueues?.has(call.push.queue) === true;
  }

  /** Rejects with {@link AtomicFailure}. */
  async #groupOf(call: AtomicCall): Promise<CallGroup> {
    const { keeper, keys } = this.#parts;
    try {
      const requests: AnyRequest[] =
        call.type === "task"
          ? [{ verb: "workflow.pushtask", request: await pushRequestOf(call, keys) }]
          : await requestsOfAtomic(call, keeper);
      const { slot } = placeOfAtomic(requests);
      return { call, requests, key: keys.ofCall(call), slot: typeof slot === "number" ? slot : 0 };
    } catch (cause) {
      throw new AtomicFailure("", { cause });
    }
  }

  #inSpan<T>(call: AtomicCall, run: (trace?: Traced) => Promise<T>): Promise<T> {
    const { keeper, id } = this.#parts;
    const facts = { operation: call.type, destination: call.name, id, attempt: call.attempts + 1 };
    return inStepSpan(keeper.caller, facts, run);
  }
}

function hasSlot(request: AnyRequest): boolean {
  return typeof placeOfRequest(request)?.slot === "number";
}

function withTrace(group: CallGroup, trace: Traced): CallGroup {
  const requests = group.requests.map(
    ({ verb, request }) => ({ verb, request: { ...trace, ...request } }) as AnyRequest,
  );
  return { ...group, requests };
}
