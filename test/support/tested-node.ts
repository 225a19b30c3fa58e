/**
 * The node that the suites of the surfaces talk to: a lone node, or a gateway. A gateway is a
 * member without any replica, whose data is on a second node in this process, the host.
 * TRUBA_TEST_GATEWAY=1 makes every such node a gateway.
 */
import assert from "node:assert/strict";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SimulatedNetwork } from "../../simulator/simulated-network.ts";
import { must } from "../../src/base/assert.ts";
import { type Clock, delay } from "../../src/base/time/clock.ts";
import { MemoryFileSystem } from "../../src/base/files/memory-file-system.ts";
import type { Address, Connection, Listener, Network } from "../../src/base/network/network.ts";
import { NodeNetwork } from "../../src/base/network/node-network.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import type { Node } from "../../src/node/node.ts";
import { readinessError } from "../../src/node/readiness.ts";
import { type NodeSetup, keepAlive, openNode, stopNode } from "./node-builder.ts";

export const isGatewayRun = process.env["TRUBA_TEST_GATEWAY"] === "1";

/** The options of a test that cannot run through a gateway, and why not. */
export function notThroughGateway(reason: string): { skip: string | false } {
  return { skip: isGatewayRun && `not through a gateway: ${reason}` };
}

export interface GatewayChoice {
  /** Default: as TRUBA_TEST_GATEWAY says. */
  readonly gateway?: boolean | undefined;
}

/** Long enough that no replica moves to the gateway. */
const neverMs = 10 * 365 * 24 * 3_600_000;
const startMaxMs = 20_000;

interface Member {
  readonly node: Node;
  readonly listener?: Listener;
}

/** With a simulated clock, pass the promises of its methods to `clock.drive`. */
export class TestedNode {
  readonly #setup: NodeSetup & { readonly clock: Clock };
  /** The disk of the setup goes to the host, which has the data. */
  readonly #gatewayDisk = {
    files: new MemoryFileSystem(),
    dataDirectory: "gateway",
    log: undefined,
  };
  #network: Network = new NodeNetwork();
  #tested: Member | undefined;
  #host: Member | undefined;

  private constructor(setup: NodeSetup) {
    this.#setup = {
      files: new MemoryFileSystem(),
      ...setup,
      clock: setup.clock ?? new SystemClock(),
    };
  }

  static async open({ gateway = isGatewayRun, ...setup }: NodeSetup & GatewayChoice) {
    const tested = new TestedNode(setup);
    if (gateway) await tested.#startHost();
    await tested.#start();
    return tested;
  }

  get node(): Node {
    return must(this.#tested).node;
  }

  /** The node that has the replicas. A lone node is its own host. */
  get host(): Node {
    return (this.#host ?? must(this.#tested)).node;
  }

  /** Stops the node and its client port, and starts the node again. A host keeps running. */
  async restart(port?: Parameters<typeof stopNode>[1]): Promise<void> {
    await stopMember(must(this.#tested), port);
    await this.#start();
  }

  async stop(port?: Parameters<typeof stopNode>[1]): Promise<void> {
    using _ = keepAlive();
    const held = this.#host === undefined ? [] : this.node.replicas;
    await stopMember(must(this.#tested), port);
    if (this.#host !== undefined) await stopMember(this.#host);
    assert.equal(held.length, 0, "the gateway got a replica during the test");
  }

  async #startHost(): Promise<void> {
    const { clock, ...setup } = this.#setup;
    // Without latency, an answer takes no virtual time, as on a lone node.
    if (clock instanceof SimulatedClock) {
      const way = { latencyMs: { min: 0, max: 0 }, splitProbability: 0, windowBytes: 4_194_304 };
      this.#network = new SimulatedNetwork({ clock, random: new SeededRandom(2), ...way });
    }
    const spread = { placement: "spread", replicationFactor: 1, log: undefined } as const;
    this.#host = await this.#startMember({ ...setup, clock, name: "host", ...spread }, []);
  }

  async #start(): Promise<void> {
    if (this.#host === undefined) {
      this.#tested = { node: await openNode(this.#setup) };
      return;
    }
    using _ = keepAlive();
    const { clock } = this.#setup;
    const setup = { random: new SeededRandom(3), ...this.#setup, ...this.#gatewayDisk };
    const join = [must(this.#host.listener).address];
    this.#tested = await this.#startMember(setup, join, this.#tested?.listener?.address.port);
    const { node } = this.#tested;
    const endMs = clock.monotonicMs() + startMaxMs;
    const reachesAll = (): Promise<boolean> =>
      Promise.all(node.routes.map((route) => route.query("records.count", {}))).then(
        () => true,
        () => false,
      );
    while (!(await reachesAll()) || readinessError(node) !== undefined) {
      assert.ok(clock.monotonicMs() < endMs, "the gateway does not become ready");
      await delay(clock, 10);
    }
    assert.equal(node.replicas.length, 0, "the gateway has a replica");
    assert.ok(node.routes.every(({ local }) => local === undefined));
    assert.ok(node.partitions.every(({ isAbsent }) => isAbsent));
  }

  async #startMember(setup: NodeSetup, join: readonly Address[], port = 0): Promise<Member> {
    const network = this.#network;
    const credentials = { version: "0.1.0", secret: undefined, admits: () => true };
    const cluster = {
      ...credentials,
      join,
      network,
      deadAfterMs: 10_000,
      rebalanceAfterMs: neverMs,
    };
    const node = await openNode({ ...setup, network, cluster });
    const accept = (connection: Connection): void => connection.bind(node.peers.accept(connection));
    const listener = await network.listen({ host: "127.0.0.1", port }, accept);
    node.peers.start({ address: listener.address, http: undefined });
    return { node, listener };
  }
}

async function stopMember({ node, listener }: Member, port?: Parameters<typeof stopNode>[1]) {
  await stopNode(node, port);
  await listener?.close();
}
