/** Models a worker process as a channel and a clock. A test can kill or stall it at any write. */
import type { Clock } from "../../../../src/base/time/clock.ts";
import type { CallOptions, Channel, Subscription } from "../../../../src/protocol/channel.ts";
import { LocalChannel, type LocalNode } from "../../../../src/node/local-channel.ts";
import type { AnyRequest, DeliveredSession } from "../../../../src/protocol/verbs/requests.ts";

export interface Observer {
  delivered(session: DeliveredSession): void;
  /** Intercepts each write of a run. `send` performs the write and returns the node's response. */
  write<T>(requests: readonly AnyRequest[], send: () => Promise<T>, id?: string): Promise<T>;
}

export class WorkerProcess {
  readonly channel: Channel;
  readonly clock: Clock;
  isDead = false;
  readonly #local: LocalChannel;
  readonly #subscriptions: Subscription[] = [];
  #hasStalled = false;
  /** The callbacks to run on resuming. Defined only while the process is stalled. */
  #overdue: (() => void)[] | undefined;

  constructor(node: LocalNode, clock: Clock, observer: Observer) {
    const local = new LocalChannel(node, clock, () => Promise.resolve());
    this.#local = local;
    this.clock = {
      wallMs: () => clock.wallMs(),
      monotonicMs: () => clock.monotonicMs(),
      soon: (task) => clock.soon(() => this.#run(task)),
      after: (delayMs, task) => clock.after(delayMs, () => this.#run(task)),
    };
    const awake = (): Promise<void> => new Promise((resolve) => this.#run(resolve));
    const pass = async <T>(
      requests: readonly AnyRequest[],
      call: () => Promise<T>,
      options?: CallOptions,
    ) => {
      const send = (): Promise<T> => new Promise((resolve) => this.#run(() => resolve(call())));
      if (this.isDead) return never();
      const isOfRun = /^workflow\.(turn|emit|receipt|cancel|checktask)$/.test(
        requests[0]?.verb ?? "",
      );

      const answer = isOfRun ? observer.write(requests, send, options?.requestId) : send();
      return answer.finally(awake);
    };

    // Acts like a network channel: writes have request ids, and only the node detects silence.
    this.channel = {
      // The library of the last release, which shares runs in test/long/upgrade/, reads the level.
      level: local.level,
      call: (verb, request, options) =>
        pass([{ verb, request } as AnyRequest], () => local.call(verb, request, options), options),
      atomic: (requests, options) => pass(requests, () => local.atomic(requests, options), options),
      sessions: (demand, sink) => {
        const items = (sessions: readonly DeliveredSession[]): void => {
          for (const session of sessions) observer.delivered(session);
          this.#run(() => sink.items(sessions));
        };
        const subscription = local.sessions(demand, { ...sink, items });
        this.#subscriptions.push(subscription);
        // A worker subscribes again after it has isolated a run.
        if (this.#hasStalled) subscription.close();
        return subscription;
      },
      onNotice: (listener) => local.onNotice((notice) => this.#run(() => listener(notice))),
      serverNowMs: () => local.serverNowMs(),
      askTime: () => Promise.resolve(),
      close: () => local.close(),
      tasks: (demand, sink) =>
        local.tasks(demand, { ...sink, items: (tasks) => this.#run(() => sink.items(tasks)) }),
      watch: unused,
    };
  }

  /** Kills the process. The node sees the connection close. */
  kill(): void {
    this.isDead = true;
    void this.#local.close();
  }

  /** Pauses the process. It takes no new runs, and keeps its own until their silence timeout. */
  stall(): void {
    this.#overdue ??= [];
    this.#hasStalled = true;
    for (const subscription of this.#subscriptions) subscription.close();
  }

  resume(): void {
    const overdue = this.#overdue ?? [];
    this.#overdue = undefined;
    for (const task of overdue) this.#run(task);
  }

  #run(task: () => void): void {
    if (this.#overdue !== undefined) this.#overdue.push(task);
    else if (!this.isDead) task();
  }
}

function unused(): never {
  throw new Error("a worker of workflows does not need this");
}

export function never(): Promise<never> {
  return new Promise(() => {});
}
