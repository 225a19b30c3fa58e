/** A cluster of real processes on loopback. Each node keeps its ports and data over restarts. */
import { join } from "node:path";
import { must } from "../../../src/base/assert.ts";
import type { MemberStatus } from "../../../src/protocol/cluster-status.ts";
import { eventually } from "../checks.ts";
import { TemporaryDirectory } from "../resources.ts";
import { type ServerOptions, anyPort, fourPartitions, ServerProcess } from "./program.ts";

export interface ClusterOptions {
  /** The number of nodes. Default: 3. */
  readonly nodes?: number;
  /** Flags for every node. */
  readonly flags?: readonly string[];
  /** The token for status requests, if the nodes require one. */
  readonly token?: string;
}

/** `await using` kills all nodes and removes their data directories. */
export class ProcessCluster implements AsyncDisposable {
  /** The nodes, in the order in which they joined. */
  readonly nodes: ServerProcess[] = [];
  readonly directory = new TemporaryDirectory();
  readonly #options: ClusterOptions;

  /** Creates an empty cluster; see {@link add}. */
  constructor(options: ClusterOptions = {}) {
    this.#options = options;
  }

  /**
   * Starts nodes named n1, n2, …, and waits until the cluster is healthy. It has four partitions,
   * unless the flags name another number.
   */
  static async start(options: ClusterOptions = {}): Promise<ProcessCluster> {
    const flags = [...fourPartitions, ...(options.flags ?? [])];
    const cluster = new ProcessCluster({ ...options, flags });
    try {
      for (let n = 1; n <= (options.nodes ?? 3); n++)
        await cluster.add({ flags: ["--name", `n${n}`] });
      await cluster.whole();
      return cluster;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
  }

  get running(): ServerProcess[] {
    return this.nodes.filter(({ isRunning }) => isRunning);
  }

  /** Nodes whose log is in a database neither join nor vote. */
  get #isOnDatabase(): boolean {
    return this.#options.flags?.includes("--log") === true;
  }

  node(at: number): ServerProcess {
    return must(this.nodes[at]);
  }

  /** Starts another node. It joins through `join` or the first node, unless it uses a database. */
  async add({
    join: given,
    ...own
  }: ServerOptions & { join?: string[] } = {}): Promise<ServerProcess> {
    const joins = this.nodes.length > 0 && !this.#isOnDatabase;
    const addresses = given ?? (joins ? [this.node(0).address] : []);
    const joining = addresses.length > 0 ? ["--join", addresses.join()] : [];
    const flags = [...joining, ...(this.#options.flags ?? []), ...(own.flags ?? [])];
    const data = join(this.directory.path, `data-${this.nodes.length + 1}`);
    const node = new ServerProcess({ data, http: anyPort, ...own, flags });
    this.nodes.push(node);
    await node.start();
    return node;
  }

  async status(node: ServerProcess): Promise<{ ready: boolean; nodes: MemberStatus[] }> {
    const { token } = this.#options;
    const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
    const response = await fetch(`${node.url}/v1/status`, { headers });
    return (await response.json()) as { ready: boolean; nodes: MemberStatus[] };
  }

  /** Waits until all running nodes are ready and connected, and three vote if three exist. */
  async whole(): Promise<void> {
    let seen: unknown;
    const isWhole = async (): Promise<boolean> => {
      const all = await Promise.all(this.running.map((node) => this.status(node)));
      seen = all.map(({ ready, nodes }) => ({ ready, nodes }));
      return all.every(
        ({ ready, nodes }) =>
          ready &&
          nodes.some(({ role }) => role === "leader") &&
          nodes.filter(({ up }) => up).length === all.length &&
          (nodes.length < 3 ||
            this.#isOnDatabase ||
            nodes.filter(({ votes }) => votes).length >= 3),
      );
    };
    await eventually(isWhole, () => `the cluster is not healthy: ${JSON.stringify(seen)}`);
  }

  /** Waits for a running node that leads a partition. */
  async leader(): Promise<ServerProcess> {
    let leader: ServerProcess | undefined;
    const isFound = async (): Promise<boolean> => {
      const { nodes } = await this.status(must(this.running[0]));
      leader = this.nodes[nodes.findIndex(({ role }) => role === "leader")];
      return leader?.isRunning === true;
    };
    await eventually(isFound, () => "no node leads");
    return must(leader);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()));
    this.directory[Symbol.dispose]();
  }
}
