/**
 * A worker holds a task or session that never times out, and reclaims it at any node whenever its
 * connection ends. The work must stay its own for the grace period after each reclaim, and beyond
 * that while its node is reachable. Work that it leaves reserved must be released in the end.
 */
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { limits } from "../../src/base/limits.ts";
import { chance, randomBelow } from "../../src/base/random.ts";
import type { AnyRequest } from "../../src/protocol/verbs/requests.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import { Connection } from "./connection.ts";
import { type HeldWork, heldTask, isHeld } from "./held-work.ts";
import type { PlacementPort } from "./placement-port.ts";
import { type Scene, foreverMs, kindOf } from "./placement-shape.ts";
import { Probe } from "./probe.ts";

export const reclaimedKind = kindOf("reclaimed", 24, foreverMs);

const expected = ["LEASELOST", "FENCED"] as const;

interface Holding {
  readonly work: HeldWork;
  readonly reclaim: AnyRequest;
  connection: Connection;
  /** When the request was sent that made the connection its holder. */
  sinceMs: number;
  /** The earliest time at which a reservation may have begun since then. */
  reservedMs: number;
  /** An unanswered reclaim may still move the work to a closed connection, at any time. */
  hasStrayReclaim: boolean;
}

export class Reclaimer extends Probe {
  readonly goal: string;
  /** `undefined`: it holds sessions. */
  readonly #queue: string | undefined;
  /** By host. A declaration of death may be committed long after it was proposed. */
  readonly #suspectedAtMs = new Map<number, number>();
  readonly #abandoned: Holding[] = [];
  /** How likely it leaves a working node in each round. */
  readonly #leaveChance: number;
  #holding: Holding | undefined;

  constructor(scene: Scene, port: PlacementPort, work: "tasks" | "sessions") {
    super(scene);
    this.goal = `reserved ${work} are reclaimed or released`;
    this.#queue = work === "tasks" ? `{${pick(this.random, scene.tags)}}reclaimed` : undefined;
    this.#leaveChance = pick(this.random, [0.02, 0.2]);
    port.onHostSuspected((host) => this.#suspectedAtMs.set(host, this.#nowMs));
  }

  get #nowMs(): number {
    return this.scene.world.time.monotonicMs();
  }

  protected async prepare(): Promise<void> {
    const queue = this.#queue;
    const settings = { leaseMs: foreverMs, maxDeliveries: 0, ifAbsent: true };
    if (queue !== undefined) await this.insist("queue.create", { queue, ...settings });
    // The first holding is never reclaimed, and the second one immediately.
    const first = await this.#take();
    if (first !== undefined) this.#abandoned.push(first);
    first?.connection.leave();
    this.#holding = await this.#take();
    this.#holding?.connection.leave();
  }

  protected async round(): Promise<void> {
    const holding = (this.#holding ??= await this.#take());
    await this.pause(randomBelow(this.random, 1_000));
    if (holding === undefined) return;
    if (chance(this.random, this.#leaveChance)) holding.connection.leave();
    // A reclaim would resume work that was released too early, so look first.
    const isLost =
      (await this.#isLost(holding)) || (!holding.connection.isOpen && (await this.#move(holding)));
    if (!isLost) return;
    this.#judgeLoss(holding);
    holding.connection.close();
    this.#holding = undefined;
  }

  protected async finish(): Promise<void> {
    this.#holding?.connection.close();
    for (const holding of [...this.#abandoned, ...(this.#holding ? [this.#holding] : [])])
      while (!(await this.#isLost(holding))) await this.pause(500);
    if (this.#queue === undefined) await this.removeSessions(reclaimedKind.name);
  }

  async #take(): Promise<Holding | undefined> {
    const connection = await Connection.openReclaiming(this.scene, this.random);
    const sinceMs = this.#nowMs;
    const requests = await this.#hold(connection);
    if (requests === undefined) {
      connection.close();
      return undefined;
    }
    const holding = { ...requests, connection, sinceMs, reservedMs: 0, hasStrayReclaim: false };
    this.#attach(holding, connection, sinceMs);
    return holding;
  }

  async #hold(connection: Connection): Promise<Pick<Holding, "work" | "reclaim"> | undefined> {
    const queue = this.#queue;
    if (queue === undefined) {
      const tag = pick(this.random, this.scene.tags);
      const request = await connection.call("session.new", { kind: reclaimedKind.name, tag });
      if (request instanceof TrubaError) return undefined;
      return {
        work: request,
        reclaim: { verb: "session.reclaim", request },
      };
    }
    void connection.call("queue.push", { queue, payload: Buffer.from("reclaimed") });
    const answer = await connection.call("queue.pop", { queue });
    if (answer instanceof TrubaError || answer.tasks.length === 0) return undefined;
    const request = { queue, leases: answer.tasks.map(({ task, lease }) => ({ task, lease })) };
    return {
      work: heldTask(queue, must(answer.tasks[0])),
      reclaim: { verb: "queue.reclaim", request },
    };
  }

  #attach(holding: Holding, connection: Connection, sinceMs: number): void {
    Object.assign(holding, { connection, sinceMs, reservedMs: Infinity });
    connection.onEnd(() => (holding.reservedMs = this.#nowMs));
    const text = `${JSON.stringify(holding.work)} is held at ${connection.host.name}`;
    this.scene.world.trace.say("client", -1, text);
  }

  /** Tries one reclaim. Resolves with whether the work has moved on. */
  async #move(holding: Holding): Promise<boolean> {
    const { verb, request } = holding.reclaim;
    const connection = await Connection.openReclaiming(this.scene, this.random);
    const sinceMs = this.#nowMs;
    const answer = await connection.call(verb, request, { expected });
    if (answer instanceof TrubaError) {
      holding.hasStrayReclaim ||= answer.code === "UNKNOWNOUTCOME";
      connection.leave();
    } else {
      this.scene.counts[holding.connection.state === "died" ? "reclaimsAfterDeaths" : "reclaims"]++;
      this.#attach(holding, connection, sinceMs);
    }
    return isLoss(answer);
  }

  async #isLost({ work }: Holding): Promise<boolean> {
    const other = await this.connect();
    const holds = await isHeld(other, work);
    other.close();
    return holds === false;
  }

  #judgeLoss({ work, connection, sinceMs, reservedMs, hasStrayReclaim }: Holding): void {
    const suspectedMs = this.#suspectedAtMs.get(connection.host.number) ?? -Infinity;
    const isInDoubt = hasStrayReclaim || suspectedMs > sinceMs - 1_000;
    if (this.#nowMs - (isInDoubt ? sinceMs : reservedMs) >= limits.reclaimGraceMs) return;
    const name = JSON.stringify(work);
    throw new Violation(-1, `Q28: ${name} was taken from its worker without the grace period`);
  }
}

function isLoss(answer: unknown): boolean {
  return answer instanceof TrubaError && expected.some((code) => code === answer.code);
}
