/** A client that checks one promise of forwarding, in rounds, for as long as a run lasts. */
import { delay } from "../../src/base/time/clock.ts";
import { TrubaError, errorText } from "../../src/base/errors.ts";
import type { Random } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { RequestOf, ResponseOf, Verb } from "../../src/protocol/verbs/requests.ts";
import { Violation } from "../cluster/violation.ts";
import type { MemberHost } from "../members/member-host.ts";
import { Connection } from "./connection.ts";
import type { Scene } from "./placement-shape.ts";

export abstract class Probe {
  /** What it is waiting for, as a clause. */
  abstract readonly goal: string;
  state: "preparing" | "running" | "ending" | "ended" = "preparing";
  protected readonly scene: Scene;
  protected readonly random: Random;

  constructor(scene: Scene) {
    this.scene = scene;
    this.random = new SeededRandom(scene.world.random.u32());
  }

  start(): void {
    this.#run().catch((cause: unknown) => {
      const violation = new Violation(-1, errorText(cause), { cause });
      this.scene.world.violate(cause instanceof Violation ? cause : violation);
    });
  }

  /**
   * Called once faults have ended. The probe finishes its round, runs its final checks and cleans
   * up.
   */
  end(): void {
    this.state = "ending";
  }

  protected abstract prepare(): Promise<void>;
  /** `round` and `finish` throw Violation. */
  protected abstract round(): Promise<void>;
  protected abstract finish(): Promise<void>;

  protected get isRunning(): boolean {
    return this.state === "running";
  }

  protected connect(host?: MemberHost): Promise<Connection> {
    return Connection.open(this.scene, this.random, host);
  }

  protected pause(ms: number): Promise<void> {
    return delay(this.scene.world.time, ms);
  }

  /** Repeats a request, at any nodes, until it is answered. */
  protected async insist<V extends Verb>(verb: V, request: RequestOf<V>): Promise<ResponseOf<V>> {
    for (;;) {
      const connection = await this.connect();
      const answer = await connection.call(verb, request);
      connection.close();
      if (!(answer instanceof TrubaError)) return answer;
      await this.pause(100);
    }
  }

  protected async removeSessions(kind: string): Promise<void> {
    const { sessions } = await this.insist("session.list", { kind, count: 1_000 });
    await Promise.all(sessions.map(({ session }) => this.insist("session.remove", { session })));
  }

  async #run(): Promise<void> {
    await this.prepare();
    this.state = "running";
    while (this.isRunning) await this.round();
    await this.finish();
    this.state = "ended";
  }
}
