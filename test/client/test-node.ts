/** An in-memory node with real loopback ports, for tests of the client. */
import { must } from "../../src/base/assert.ts";
import type { Clock } from "../../src/base/time/clock.ts";
import type { FileSystem } from "../../src/base/files/file-system.ts";
import { MemoryFileSystem } from "../../src/base/files/memory-file-system.ts";
import type { Address, Encryption } from "../../src/base/network/network.ts";
import { NodeNetwork } from "../../src/base/network/node-network.ts";
import { NodeTls, type TlsFiles } from "../../src/base/network/node-tls.ts";
import { present } from "../../src/base/present.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { SystemRandom } from "../../src/base/system-random.ts";
import type { SessionDefinition } from "../../src/client/definitions.ts";
import { kindDefaults } from "../../src/machines/sessions/kinds.ts";
import type { Node, NodeOptions } from "../../src/node/node.ts";
import type { ClientPort } from "../../src/server/resp/client-port.ts";
import { HttpPort } from "../../src/server/http/http-port.ts";
import type { ServerContext } from "../../src/server/server-context.ts";
import { engineLog } from "../support/engine.ts";
import { clientPort, type ContextOptions, serverContext } from "../server/ports.ts";
import { type GatewayChoice, TestedNode } from "../support/tested-node.ts";
import { freePort } from "../support/resources.ts";

export interface TestNodeOptions extends ContextOptions, GatewayChoice {
  readonly partitions?: number;
  readonly sessions?: readonly SessionDefinition<never, unknown>[];
  /** Enables TLS on the client port. */
  readonly tls?: TlsFiles;
  /** A file system with a data directory named `memory`. Default: an empty one. */
  readonly files?: FileSystem;
  readonly clock?: Clock;
  readonly requestIdsBytes?: number;
  readonly log?: NodeOptions["log"];
  readonly cluster?: NodeOptions["cluster"];
  readonly maxLevel?: number;
  readonly values?: NodeOptions["values"];
}

export class TestNode {
  readonly node: Node;
  readonly context: ServerContext;
  #port: ClientPort | undefined;
  readonly #http: { readonly port: HttpPort; readonly url: string }[] = [];
  #address: Address | undefined;

  readonly #tested: TestedNode;
  readonly #encryption: Encryption | undefined;

  private constructor(tested: TestedNode, context: ServerContext, tls: TlsFiles | undefined) {
    this.#tested = tested;
    this.node = tested.node;
    this.context = context;
    this.#encryption = tls === undefined ? undefined : new NodeTls(tls);
  }

  static async start(options: TestNodeOptions = {}): Promise<TestNode> {
    const { clock = new SystemClock(), files = new MemoryFileSystem() } = options;
    const tested = await TestedNode.open({
      gateway: options.gateway,
      clock,
      files,
      random: new SystemRandom(),
      dataDirectory: "memory",
      log: (options.clock ?? options.files) === undefined ? engineLog() : options.log,
      cluster: options.cluster,
      values: options.values,
      ...present({ maxLevel: options.maxLevel }),
      partitions: options.partitions ?? 4,
      requestIdsBytes: options.requestIdsBytes,
      kinds: (options.sessions ?? []).map(({ kind, settings }, number) => ({
        ...kindDefaults,
        number,
        ...settings,
        name: kind,
      })),
    });
    const context = serverContext(tested.node, clock, options);
    const made = new TestNode(tested, context, options.tls);
    await made.listen();
    return made;
  }

  /** The node that holds the replicas. */
  get host(): Node {
    return this.#tested.host;
  }

  /** `HOST:PORT`. */
  get address(): string {
    const { host, port } = must(this.#address);
    return `${host}:${port}`;
  }

  /** Returns `http://HOST:PORT`. The first call opens the HTTP port. */
  async httpUrl(): Promise<string> {
    return this.#http[0]?.url ?? this.otherHttpUrl();
  }

  /** Opens a further HTTP port, which a client takes for another node of the cluster. */
  async otherHttpUrl(number?: number): Promise<string> {
    const { context } = this;
    const port = new HttpPort({ context, access: context.access, origins: [] });
    const address = await port.listen({ host: "127.0.0.1", port: number ?? (await freePort()) });
    const url = `http://127.0.0.1:${address.port}`;
    this.#http.push({ port, url });
    return url;
  }

  /** Closes the last HTTP port as a stopping node does, and opens it again. */
  async restartHttp(): Promise<void> {
    const { port, url } = must(this.#http.pop());
    await port.close();
    await this.otherHttpUrl(Number(new URL(url).port));
  }

  /** Opens the client port, at its previous address if it had one. */
  async listen(): Promise<void> {
    const port = clientPort(this.context, this.#encryption);
    const wanted = this.#address ?? { host: "127.0.0.1", port: await freePort() };
    this.#address = await port.listen(new NodeNetwork(), wanted);
    this.#port = port;
  }

  /** Closes the client port and all its connections. The node keeps running. */
  async cut(): Promise<void> {
    const port = must(this.#port);
    this.#port = undefined;
    await port.close();
    await port.stop();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async stop(): Promise<void> {
    for (const { port } of this.#http) await port.close();
    await this.#tested.stop(this.#port);
  }
}
