/**
 * A consumer waits at one node for the tasks of its own queue or the sessions of its own kind. A
 * producer at another node adds work only when all earlier work has arrived, so no later hint can
 * hide a lost one. A subscription never gets more than its credit.
 */
import { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import type { ItemsSink } from "../../src/node/requests/work-dispatcher.ts";
import type { DeliveredSession, DeliveredTask } from "../../src/protocol/verbs/requests.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import { type Connection, recoveryMs } from "./connection.ts";
import { type Scene, kindOf } from "./placement-shape.ts";
import { Probe } from "./probe.ts";

/** The work of a pop whose answer was lost returns after this time. */
const leaseMs = 1_000;
const waitMs = limits.waitMaxMs;

export const consumedKind = kindOf("consumed", 21, leaseMs);
const kinds = [consumedKind.name];

type Item = DeliveredTask | DeliveredSession;

export class Consumer extends Probe {
  readonly goal: string;
  /** `undefined`: it consumes sessions. */
  readonly #queue: string | undefined;
  /** The stamps of the work that has arrived. */
  readonly #arrived = new Set<string>();
  #stamps = 0;
  #connection: Connection | undefined;

  constructor(scene: Scene, work: "tasks" | "sessions") {
    super(scene);
    this.goal = `ready ${work} reach their waiter`;
    this.#queue = work === "tasks" ? `{${pick(this.random, scene.tags)}}consumed` : undefined;
  }

  protected async prepare(): Promise<void> {
    const queue = this.#queue;
    if (queue !== undefined)
      await this.insist("queue.create", { queue, leaseMs, maxDeliveries: 0, ifAbsent: true });
  }

  protected async round(): Promise<void> {
    if (chance(this.random, 0.15)) this.#connection?.close();
    await this.#keepWaiting();
    // Routes change while the waiter is idle.
    await this.pause(randomBelow(this.random, 800));
    await this.#deliver();
  }

  protected async finish(): Promise<void> {
    await this.#deliver();
    this.#connection?.close();
    if (this.#queue === undefined) await this.removeSessions(consumedKind.name);
  }

  async #deliver(): Promise<void> {
    const { outages, counts } = this.scene;
    const count = 1 + randomBelow(this.random, 3);
    const made = await Promise.all(Array.from({ length: count }, () => this.#produce()));
    const stamps = made.flat();
    const stepMs = 50;
    for (let waitedMs = 0; !stamps.every((stamp) => this.#arrived.has(stamp)); waitedMs += stepMs) {
      const before = this.#connection;
      const { host } = await this.#keepWaiting();
      if (before !== this.#connection) waitedMs = 0;
      if (Math.min(waitedMs, outages.quietMs) > recoveryMs)
        throw new Violation(
          -1,
          `Placement: the waiter at ${host.name} does not get ${this.#queue ?? "sessions"} ${stamps.join(", ")}`,
        );
      await this.pause(stepMs);
    }
    counts.wakeUps += Number(stamps.length > 0);
  }

  /** Resolves with the stamp of the work, if it was acknowledged. */
  async #produce(): Promise<string[]> {
    const stamp = `#${++this.#stamps}`;
    const data = Buffer.from(stamp);
    const afterMs = pick(this.random, [0, 0, 200]);
    const queue = this.#queue;
    const session = { kind: consumedKind.name, tag: pick(this.random, this.scene.tags), data };
    const producer = await this.connect();
    const answer = await (queue === undefined
      ? producer.call("session.new", { ...session, afterMs, detached: true })
      : producer.call("queue.push", { queue, payload: data, delayMs: afterMs }));
    producer.close();
    if (answer instanceof TrubaError) return [];
    this.#say(`${stamp} is made at ${producer.host.name}`);
    return [stamp];
  }

  async #keepWaiting(): Promise<Connection> {
    if (this.#connection?.isOpen === true) return this.#connection;
    const connection = await this.connect();
    const subscribes = chance(this.random, 0.6);
    this.#connection = connection;
    this.#say(`${subscribes ? "subscribes" : "waits"} at ${connection.host.name}`);
    void (subscribes ? this.#subscribe(connection) : this.#take(connection));
    return connection;
  }

  async #take(connection: Connection): Promise<void> {
    const queue = this.#queue;
    for (;;) {
      const answer = await (queue === undefined
        ? connection.call("session.take", { kinds, waitMs })
        : connection.call("queue.pop", { queue, waitMs }));
      if (answer instanceof TrubaError) return connection.close();
      for (const item of "tasks" in answer ? answer.tasks : answer.sessions)
        await this.#settle(connection, item);
    }
  }

  async #subscribe(connection: Connection): Promise<void> {
    const { owner, node, host } = connection;
    const { takes } = node.requests;
    const queue = this.#queue;
    let credit = 1 + randomBelow(this.random, 2);
    const renew = (): void => {
      credit++;
      if (!(subscription instanceof TrubaError)) subscription.credit(1);
    };
    const sink: ItemsSink<Item> = {
      items: (items) => {
        credit -= items.length;
        const text = `Placement: the subscription at ${host.name} got ${-credit} beyond its credit`;
        if (credit < 0) this.scene.world.violate(new Violation(-1, text));
        for (const item of items)
          void this.#settle(connection, item).then(() => connection.run("credit", renew));
      },
      ended: (error) => {
        if (connection.isOpen) connection.judge("a subscription", error);
        connection.close();
      },
    };
    const subscription = await connection.run("subscribe", async () => {
      await node.requests.checkSubscription(queue === undefined ? { kinds } : { queue });
      const made =
        queue === undefined
          ? takes.sessions({ kinds, credit }, owner, sink)
          : takes.tasks({ queue, credit }, owner, sink);
      connection.onEnd(() => host.clock?.soon(() => made.close()));
      return made;
    });
    if (subscription instanceof TrubaError) connection.close();
  }

  async #settle(connection: Connection, item: Item): Promise<void> {
    const stamp = Buffer.from(("task" in item ? item.payload : item.records[0]) ?? []).toString();
    this.#arrived.add(stamp);
    this.#say(`${stamp} arrives at ${connection.host.name}`);
    const options = { expected: ["LEASELOST", "FENCED", "NOSESSION"] } as const;
    await ("task" in item
      ? connection.call("queue.ack", { queue: this.#queue ?? "", leases: [item] }, options)
      : connection.call("session.delete", { session: item.session, epoch: item.epoch }, options));
  }

  #say(text: string): void {
    this.scene.world.trace.say("client", -1, `consumer of ${this.#queue ?? "sessions"}: ${text}`);
  }
}
