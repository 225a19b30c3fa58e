/**
 * Each partition has a permanent record, queue and session. At any node, a read or list must show
 * them all or fail. An unreachable partition must never appear as "not found" or as a shorter list.
 */
import { TrubaError } from "../../src/base/errors.ts";
import { chance } from "../../src/base/random.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import type { Connection } from "./connection.ts";
import { foreverMs, kindOf } from "./placement-shape.ts";
import { Probe } from "./probe.ts";

export const lastingKind = kindOf("lasting", 20, foreverMs);

export class Lister extends Probe {
  readonly goal = "lists are answered";
  /** The names of the records and queues. */
  readonly #names = this.scene.tags.map((tag) => `{${tag}}lasting`);
  #sessions: string[] = [];

  protected async prepare(): Promise<void> {
    const value = Buffer.from("lasting");
    const made = this.scene.tags.map(async (tag) => {
      await this.insist("record.set", { key: `{${tag}}lasting`, value });
      await this.insist("queue.create", { queue: `{${tag}}lasting`, ifAbsent: true });
      const request = { kind: lastingKind.name, tag, afterMs: foreverMs, detached: true };
      return (await this.insist("session.new", request)).session;
    });
    this.#sessions = await Promise.all(made);
  }

  protected async round(): Promise<void> {
    await this.pause(300);
    void this.#read(await this.connect());
  }

  protected async finish(): Promise<void> {
    await Promise.all(
      this.scene.outages.members.map(async (host) => {
        while (!(await this.#read(await this.connect(host)))) await this.pause(100);
      }),
    );
    this.#sessions = [];
    await this.removeSessions(lastingKind.name);
  }

  /** Resolves with whether it was answered. */
  async #read(connection: Connection): Promise<boolean> {
    const { world, counts } = this.scene;
    const what = pick(this.random, ["records", "queues", "sessions"] as const);
    const found = await this.#find(connection, what);
    connection.close();
    if (found instanceof TrubaError) return false;
    counts.lists++;
    const lasting = what === "sessions" ? this.#sessions : this.#names;
    const missing = lasting.filter((name) => !found.includes(name));
    const text = `Placement: the ${what} at ${connection.host.name} lack ${missing.join(", ")}`;
    if (missing.length > 0) world.violate(new Violation(-1, text));
    return true;
  }

  async #find(connection: Connection, what: string): Promise<readonly string[] | TrubaError> {
    if (what === "queues") {
      const list = await connection.call("queue.list", { count: 1_000 });
      return list instanceof TrubaError ? list : list.queues.map(({ queue }) => queue);
    }
    if (what === "sessions") {
      const list = await connection.call("session.list", { kind: lastingKind.name });
      return list instanceof TrubaError ? list : list.sessions.map(({ session }) => session);
    }
    // A local read that finds nothing takes the barrier, so a new replica must not miss one.
    const consistency = chance(this.random, 0.5) ? "local" : undefined;
    const reads = this.#names.map((key) => connection.call("record.get", { key }, { consistency }));
    const answers = await Promise.all(reads);
    // One partition that fails must not hide the miss of another.
    return this.#names.filter((_, at) => {
      const answer = answers[at];
      return answer instanceof TrubaError || answer?.value !== null;
    });
  }
}
