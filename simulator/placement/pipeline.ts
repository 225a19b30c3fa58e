/**
 * A connection pushes numbered tasks to one queue, without request ids and without waiting for the
 * answers. Acknowledged pushes take effect in the order of sending, whatever happens to the route.
 * No push takes effect twice, and no refused one at all.
 */
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import { Violation } from "../cluster/violation.ts";
import type { MemberHost } from "../members/member-host.ts";
import type { Connection } from "./connection.ts";
import { type Scene, foreverMs } from "./placement-shape.ts";
import { Probe } from "./probe.ts";

interface Push {
  readonly connection: Connection;
  /** A number is the task id from the acknowledgement. */
  fate: "unknown" | "refused" | number;
}

/** Keeps the accumulated writes within one batch of the small log segments. */
const inFlightMaxCount = 16;

export class Pipeline extends Probe {
  readonly goal = "all pipelined writes are answered";
  readonly #partition: number;
  readonly #queue: string;
  readonly #pushes: Push[] = [];
  readonly #answers: Promise<void>[] = [];
  #inFlight = 0;

  constructor(scene: Scene, number: number) {
    super(scene);
    this.#partition = randomBelow(this.random, scene.tags.length);
    this.#queue = `{${scene.tags[this.#partition]}}pipeline${number}`;
  }

  protected async prepare(): Promise<void> {
    await this.insist("queue.create", { queue: this.#queue, ifAbsent: true });
  }

  /**
   * Writes quickly only around placement changes, since writes are the most expensive part of a
   * run.
   */
  protected async round(): Promise<void> {
    const { world, shape } = this.scene;
    const connection = await this.connect();
    const endMs = world.time.monotonicMs() + 2_000 + randomBelow(this.random, 6_000);
    let [seen, hurried] = [connection.node.cluster.placementVersion, 0];
    for (let tick = 0; this.isRunning && connection.isOpen; tick++) {
      if (world.time.monotonicMs() > endMs) break;
      const { placementVersion } = connection.node.cluster;
      if (placementVersion !== seen) [seen, hurried] = [placementVersion, 6];
      const isDue = hurried-- > 0 || tick % 15 === 0;
      if (isDue && this.#inFlight < inFlightMaxCount) this.#push(connection);
      await this.pause(Math.max(10, shape.latencyMaxMs));
    }
    this.#answers.push(Promise.all(this.#answers).then(() => connection.close()));
  }

  protected async finish(): Promise<void> {
    await Promise.all(this.#answers);
    const found = new Map<number, number>();
    for (;;) {
      // Delayed tasks are listed in task order, so they can be paged.
      const after = Math.max(0, ...found.values());
      const page = { state: "delayed", after, count: limits.listMaxCount } as const;
      const { tasks } = await this.insist("queue.peek", { queue: this.#queue, ...page });
      for (const { task, payload } of tasks) {
        const number = Number(Buffer.from(must(payload)).toString());
        if (found.has(number))
          this.#fail(number, `took effect twice, as tasks ${found.get(number)} and ${task}`);
        found.set(number, task);
      }
      if (tasks.length < page.count) break;
    }
    const last = new Map<Connection, number>();
    for (const [number, { connection, fate }] of this.#pushes.entries()) {
      const task = found.get(number);
      if (fate === "refused" && task !== undefined) this.#fail(number, "was refused, and is there");
      if (typeof fate !== "number") continue;
      if (task !== fate) this.#fail(number, `was acknowledged as task ${fate}, and is ${task}`);
      if (fate < (last.get(connection) ?? 0))
        this.#fail(number, `is task ${fate}, and has overtaken task ${last.get(connection)}`);
      last.set(connection, fate);
    }
  }

  #push(connection: Connection): void {
    const { counts, world } = this.scene;
    const push: Push = { connection, fate: "unknown" };
    const number = this.#pushes.push(push) - 1;
    const isForwarded = connection.node.routes[this.#partition]?.local === undefined;
    // Large enough that logs are trimmed, and new replicas need checkpoints.
    const payload = Buffer.from(`${number}`.padEnd(400));
    const request = { queue: this.#queue, payload, delayMs: foreverMs };
    this.#inFlight++;
    const answered = connection.call("queue.push", request).then((answer) => {
      this.#inFlight--;
      if (!(answer instanceof TrubaError)) {
        push.fate = answer.task;
        counts.forwardedWrites += Number(isForwarded);
      } else if (answer.code !== "UNKNOWNOUTCOME") push.fate = "refused";
      else if (connection.isOpen) counts.unknownOutcomes++;
      world.trace.say("client", this.#partition, `${this.#name(number)}: ${push.fate}`);
    });
    this.#answers.push(answered);
    if (isForwarded) this.#maybeDisturb(connection.host);
  }

  /** Random faults seldom hit the one link on which a write is in flight. */
  #maybeDisturb(gateway: MemberHost): void {
    const { world, outages, shape } = this.scene;
    if (shape.faultEveryMs === 0 || outages.isCalm || !chance(this.random, 0.03)) return;
    const leader = world.hosts.find(({ node }) => node?.partitions[this.#partition]?.ledTerm);
    if (leader === undefined || leader === gateway) return;
    const afterMs = randomBelow(this.random, 3 * shape.latencyMaxMs);
    // Long enough that the gateway prefers another host, and too short to break the link.
    const heldMs = chance(this.random, 0.5) ? 1_500 + randomBelow(this.random, 1_000) : 0;
    const text = `${heldMs > 0 ? "partition" : "cut"} of ${gateway.name} (${leader.name})`;
    world.trace.say("fault", this.#partition, `${text} for ${heldMs} ms`);
    outages.note(afterMs + heldMs);
    world.time.after(afterMs, () => {
      if (heldMs > 0) outages.partition(gateway, leader, heldMs);
      else world.network.cut(gateway.name, leader.name);
    });
  }

  #name(number: number): string {
    return `push ${number} to ${this.#queue} at ${must(this.#pushes[number]).connection.host.name}`;
  }

  #fail(number: number, text: string): never {
    throw new Violation(this.#partition, `Placement: ${this.#name(number)} ${text}`);
  }
}
