/** A spread cluster as the general workload (workloads/workload.ts) and its checkers see it. */
import type { Node } from "../../src/node/node.ts";
import type { ClusterPort, Oracle } from "../cluster/cluster-port.ts";
import { LogTimes } from "../cluster/checkers/log-times.ts";
import { lastOperationMs } from "../cluster/checkers/operation-time.ts";
import { Violation } from "../cluster/violation.ts";
import type { MemberHost } from "../members/member-host.ts";
import type { Scene } from "./placement-shape.ts";

export class PlacementPort implements ClusterPort {
  readonly forwards = true;
  readonly partitions: number;
  readonly oracle: Oracle;
  readonly #scene: Scene;
  readonly #suspicionListeners: ((host: number) => void)[] = [];
  readonly #stopListeners: ((host: number) => void)[] = [];
  /** By partition: the highest position that a replica has applied. */
  readonly #applied: number[];
  /** By partition and position: the first digest seen there. */
  readonly #digests = new Map<string, number>();

  constructor(scene: Scene) {
    const { world, shape } = scene;
    this.#scene = scene;
    this.partitions = shape.partitions;
    this.#applied = scene.tags.map(() => 0);
    this.oracle = {
      committed: (partition) => this.#applied[partition] ?? 0,
      times: new LogTimes(),
      violate: ({ message }) => world.violate(new Violation(-1, message)),
    };
    world.stopListeners.add(({ number }) => this.#stopping(number));
    world.checks.push(() => {
      for (const host of world.hosts) this.#observe(host);
    });
  }

  get hosts(): readonly number[] {
    return this.#scene.outages.members.map(({ number }) => number);
  }

  nodeOn(host: number): Node | undefined {
    return this.#scene.world.host(host).node;
  }

  arrive(host: number, task: () => void): void {
    const { clock } = this.#scene.world.host(host);
    if (clock === undefined) task();
    else clock.soon(task);
  }

  onHostDown(listener: (host: number) => void): void {
    this.#scene.world.endListeners.add(({ number }) => listener(number));
  }

  /** Called repeatedly while a host is stopping or a leader cannot reach it. */
  onHostSuspected(listener: (host: number) => void): void {
    this.#suspicionListeners.push(listener);
  }

  onHostStopping(listener: (host: number) => void): void {
    this.#stopListeners.push(listener);
  }

  #stopping(host: number): void {
    for (const listener of [...this.#stopListeners, ...this.#suspicionListeners]) listener(host);
  }

  #observe({ name, number: host, node, isStopping }: MemberHost): void {
    if (node === undefined) return;
    if (isStopping) this.#stopping(host);
    else if (this.#isUnheard(node)) for (const listener of this.#suspicionListeners) listener(host);
    for (const replica of node.replicas) {
      const { id, position, number, digest } = replica;
      this.oracle.times.note(id, number, lastOperationMs(replica), { level: replica.level });
      this.#applied[id] = Math.max(this.oracle.committed(id), position);
      const known = this.#digests.get(`${id} ${position}`);
      if (known === undefined) this.#digests.set(`${id} ${position}`, digest);
      else if (known !== digest && node.partitions[id]?.serves === true)
        throw new Violation(
          id,
          `P5: partition ${id} at position ${position} has digest ${digest} on ${name}; it had ${known}`,
        );
    }
  }

  #isUnheard(node: Node): boolean {
    return this.#scene.world.hosts.some(
      ({ node: other }) =>
        other !== undefined &&
        other !== node &&
        other.partitions.some(({ ledTerm }) => ledTerm > 0) &&
        !other.peers.heard(node.identity.nodeId),
    );
  }
}
