/** A spread cluster of one partition, in which the last nodes to join have no replica. */
import assert from "node:assert/strict";
import { SimulatedNetwork } from "../../../simulator/simulated-network.ts";
import { RecordOperation } from "../../../src/machines/records/record-request.ts";
import { type Owner, detached } from "../../../src/machines/owner.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import type { NodeOptions } from "../../../src/node/node.ts";
import type { RequestOf, ResponseOf, Verb } from "../../../src/protocol/verbs/requests.ts";
import { type Machine, Machines } from "../../cluster/machines.ts";

export const dayMs = 86_400_000;

export class GatewayWorld extends Machines {
  /** Equal delays, so that the order of sending decides every race. */
  override readonly network = new SimulatedNetwork({
    clock: this.time,
    random: this.random,
    latencyMs: { min: 0.5, max: 0.5 },
  });

  /** Starts nodes a, b, …: first `hosts` nodes with a replica, then `gateways` nodes without. */
  static async open(
    { hosts, gateways = 1 }: { hosts: 1 | 3; gateways?: number },
    own: Partial<Omit<NodeOptions, "cluster">> = {},
    rebalanceAfterMs = dayMs,
  ): Promise<GatewayWorld> {
    const world = new GatewayWorld();
    const options = { partitions: 1, walSegmentBytes: 8_388_608, cluster: { rebalanceAfterMs } };
    const first = { ...options, replicationFactor: hosts, placement: "spread" } as const;
    await world.machine("a").start({ ...first, ...own, kinds: undefined });
    for (const host of "bcdefgh".slice(0, hosts + gateways - 1)) {
      const isGateway = world.all.length >= hosts;
      await world.join(host, { ...options, ...own, kinds: isGateway ? own.kinds : undefined });
      await world.pass(1_000);
    }
    for (const { node } of world.all.slice(hosts)) assert.deepEqual(node.replicas, []);
    return world;
  }

  at(host: string): Machine {
    const machine = this.all.find(({ address }) => address.host === host);
    assert.ok(machine);
    return machine;
  }

  call<V extends Verb>(
    host: string,
    verb: V,
    request: RequestOf<V>,
    owner: Owner = detached,
  ): Promise<ResponseOf<V>> {
    return this.time.drive(this.at(host).node.requests.call(verb, request, { owner }));
  }

  /** Increments the record `n` without a request id and without advancing the clock. */
  increment(host: string, answers: Outcome[]): void {
    const operation = new RecordOperation().at(Buffer.from("n")).increment(1n);
    const at = answers.push({ kind: "done" }) - 1;
    const sink = { settle: (tag: number, outcome: Outcome) => (answers[tag] = outcome) };
    this.at(host).node.routeOf(operation.slot).submit(operation, sink, at);
  }
}

/** Returns the outcomes of `count` increments from 0, each applied once and in order. */
export function counted(count: number): Outcome[] {
  return Array.from({ length: count }, (_, at) => ({ kind: "integer", value: BigInt(at + 1) }));
}
