/** A cluster with known items, some small disks, and a queue that fills them. */
import assert from "node:assert/strict";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import {
  type DamageShape,
  DamageWorld,
  damageLimits,
} from "../../simulator/damage/damage-world.ts";
import type { HostOptions, MemberHost } from "../../simulator/members/member-host.ts";
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { detached } from "../../src/machines/owner.ts";
import type { RequestOf, ResponseOf, Verb } from "../../src/protocol/verbs/requests.ts";

export const queue = "default";
export const reserveBytes = 65_536;
export const nodeOf = ({ node }: MemberHost) => must(node);
export const replicasOf = (host: MemberHost) => nodeOf(host).raftGroups.map((it) => it?.replica);

export type Scene = { world: FullWorld } & Record<"a" | "b" | "c", MemberHost>;

class FullWorld extends DamageWorld {
  call<V extends Verb>(host: MemberHost, verb: V, request: RequestOf<V>): Promise<ResponseOf<V>> {
    return this.result(nodeOf(host).requests.call(verb, request, { owner: detached }));
  }

  /** Pushes a tenth of the reserve every 10 ms. Resolves with the refusal, if one ends it. */
  async push(host: MemberHost, count: number, to = queue): Promise<string> {
    try {
      for (let left = count; left > 0; left--)
        await this.call(host, "queue.push", { queue: to, payload: Buffer.alloc(6_000, left) });
      return "accepted";
    } catch (error) {
      assert.ok(error instanceof TrubaError, String(error));
      return `${error.code} ${error.message}`;
    }
  }

  /** What the status of another member says about the host. */
  problemOf(host: MemberHost): string {
    const { cluster } = nodeOf(must(this.hosts.find((each) => each !== host && each.node)));
    return cluster.health?.problemOf(nodeOf(host).identity.nodeId)?.text ?? "";
  }

  override async until(goal: string, holds: () => boolean): Promise<void> {
    if (await this.within(40_000, holds)) return;
    const states = this.hosts.map((host) =>
      [host.name, host.node && this.problemOf(host), ...new Set(host.warnings.slice(-5))].join(
        "\n  ",
      ),
    );
    assert.fail(`timed out waiting until ${goal}\n${states.join("\n")}`);
  }

  async restart(host: MemberHost): Promise<void> {
    host.end("kill");
    this.start([host]);
    await this.until("it has started", () => host.node !== undefined);
  }

  /** Waits for strict health, and reads all items from the host while another member is down. */
  async expectWhole(host: MemberHost): Promise<void> {
    await this.until("all are healthy", () => this.isHealthy);
    must(this.hosts.find((each) => each !== host)).end("kill");
    await this.pass(500);
    await this.write(1);
    assert.equal((await this.read(nodeOf(host))).readable.length, this.items.length);
  }
}

export function leaveFree({ files }: MemberHost, bytes: number): void {
  files.capacityBytes = 2 ** 40;
  files.capacityBytes += bytes - files.freeBytesSync("/srv");
}

/** `a` leads partition 0. */
export function withCluster(
  play: (scene: Scene) => Promise<void>,
  shape: Partial<DamageShape> & HostOptions & { seed?: number } = {},
): Promise<void> {
  return withLimits({ ...damageLimits, valueBlockBytes: 8_192 }, async () => {
    const options = { hosts: 3, partitions: 2, diskReserveBytes: reserveBytes, ...shape };
    const world = new FullWorld(shape.seed ?? 1, options);
    world.start(world.hosts);
    await world.until("it has formed", () => world.isHealthy);
    await world.write(10);
    const a = must(world.hosts.find((host) => nodeOf(host).partitions[0]?.ledTerm !== 0));
    const [b, c] = world.hosts.filter((host) => host !== a);
    await play({ world, a, b: must(b), c: must(c) });
  });
}
