/**
 * A fake node for failover tests. It speaks RESP, shares records and request ids with its cluster,
 * and can die, freeze, restart or send scripted replies.
 */
import type { Address, Connection, Listener, Network } from "../../../src/base/network/network.ts";
import { must } from "../../../src/base/assert.ts";
import { maxLevel } from "../../../src/base/feature-level.ts";
import { NodeNetwork } from "../../../src/base/network/node-network.ts";
import { addressText } from "../../../src/base/network/addresses.ts";
import { RespReplyDecoder } from "../../../src/protocol/resp/resp-reply-decoder.ts";
import { freePort } from "../../support/resources.ts";

/** The state that all nodes of a cluster share. */
export class ScriptedCluster {
  readonly name = "Warehouse 13";
  network: Network = new NodeNetwork();
  wallMs = (): number => Date.now();
  id = "13";
  replicationFactor = 1;
  /** The addresses that heartbeats list. */
  nodes: string[] = [];
  readonly records = new Map<string, string>();
  readonly outcomes = new Map<string, string>();
  /** Every request received: the node's address, followed by the arguments. */
  readonly requests: string[][] = [];
  /** Scripted replies by command name. Each replaces the normal reply once. */
  readonly replies = new Map<string, string[]>();
  /** The token that AUTH must present, if any. */
  token: string | undefined;
}

export class ScriptedNode implements AsyncDisposable {
  readonly cluster: ScriptedCluster;
  #listener: Listener | undefined;
  #address: Address | undefined;
  readonly #connections = new Set<Connection>();
  /** When true, the node reads requests but never replies. */
  frozen = false;
  /** When true, the node reports that it is not ready and rejects record commands with NOQUORUM. */
  isCutOff = false;
  /** The node dies when it receives this command, before or after executing it. */
  diesOf:
    | {
        readonly command: string;
        readonly afterDoing: boolean;
        /** Restart immediately, and die again at the next such command. */
        readonly again?: boolean;
      }
    | undefined;

  private constructor(cluster: ScriptedCluster) {
    this.cluster = cluster;
  }

  static async start(cluster: ScriptedCluster): Promise<ScriptedNode> {
    const node = new ScriptedNode(cluster);
    await node.listen();
    cluster.nodes.push(node.text);
    return node;
  }

  get address(): Address {
    return must(this.#address);
  }

  get text(): string {
    return addressText(this.address);
  }

  get connectionsCount(): number {
    return this.#connections.size;
  }

  /** Starts listening, on the node's previous address if it had one. */
  async listen(): Promise<void> {
    this.frozen = false;
    this.diesOf = undefined;
    const isReal = this.cluster.network instanceof NodeNetwork;
    const address = this.#address ?? { host: "127.0.0.1", port: isReal ? await freePort() : 0 };
    this.#listener = await this.cluster.network.listen(address, (connection) =>
      this.#accept(connection),
    );
    this.#address = this.#listener.address;
  }

  /** Drops the listener and all connections, as kill -9 would. */
  async die(): Promise<void> {
    const listener = this.#listener;
    this.#listener = undefined;
    for (const connection of this.#connections) connection.destroy();
    await listener?.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.die();
  }

  #accept(connection: Connection): void {
    this.#connections.add(connection);
    // A request is an array of bulk strings, so the reply decoder can parse it too.
    const decoder = new RespReplyDecoder();
    let known = this.cluster.token === undefined;
    // Like a real node, send no replies after a blocking pop.
    let waits = false;
    connection.bind({
      data: (chunk) => {
        decoder.push(chunk);
        while (decoder.next() === "reply") {
          const words = (decoder.value as Buffer[]).map(String);
          this.cluster.requests.push([this.text, ...words]);
          waits ||= words[0] === "QUEUE.POP";
          if (this.frozen || waits) continue;
          known ||= words[2] === "AUTH" && words[4] === this.cluster.token;
          if (known) this.#do(connection, words);
          else connection.writeText("-NOAUTH a token is required\r\n");
        }
      },
      drained() {},
      ended: () => connection.destroy(),
      closed: () => this.#connections.delete(connection),
    });
  }

  #do(connection: Connection, words: readonly string[]): void {
    const [command = ""] = words;
    const dies = this.diesOf?.command === command ? this.diesOf : undefined;
    if (dies?.afterDoing !== false) {
      const reply = this.cluster.replies.get(command)?.shift() ?? this.#reply(words);
      if (dies === undefined) connection.writeText(reply);
    }
    if (dies !== undefined) void this.#dieOf(dies);
  }

  async #dieOf(dies: NonNullable<ScriptedNode["diesOf"]>): Promise<void> {
    await this.die();
    if (dies.again !== true) return;
    await this.listen();
    this.diesOf = dies;
  }

  /** Returns the reply's bytes as a latin1 string. */
  #reply(words: readonly string[]): string {
    const { cluster } = this;
    const [command = "", key = "", value = ""] = words;
    if (command === "HELLO") return `%1\r\n+time_ms\r\n:${this.cluster.wallMs()}\r\n`;
    if (command === "AUTH" || command === "CLIENT") return "+OK\r\n";
    if (command === "HEARTBEAT") return this.#heartbeat();
    if (this.isCutOff) return "-NOQUORUM no majority\r\n";
    if (command === "RECORD.GET") {
      const found = cluster.records.get(key);
      return found === undefined ? status("missing", 0, "_\r\n") : status("found", 1, bulk(found));
    }
    if (key.length !== 36) return "-BADKEY Key is not a proper UUID4\r\n";
    const copies = cluster.replicationFactor;
    const id = words.at(-2) === "REQUEST" ? must(words.at(-1)) : "";
    const before = cluster.outcomes.get(id);
    if (before !== undefined) return before;
    let outcome = "-ERR unknown command\r\n";
    if (command === "RECORD.SET") {
      outcome = status(cluster.records.has(key) ? "updated" : "created", copies);
      cluster.records.set(key, value);
    } else if (command === "RECORD.DELETE") {
      outcome = cluster.records.delete(key) ? status("deleted", copies) : status("missing", 0);
    }
    if (id !== "") cluster.outcomes.set(id, outcome);
    return outcome;
  }

  #heartbeat(): string {
    const { name, nodes, replicationFactor } = this.cluster;
    const list = nodes.map((node) => `%1\r\n${bulk("address")}${bulk(node)}`).join("");
    return (
      `%7\r\n+level\r\n:${maxLevel}\r\n+clusterId\r\n+${this.cluster.id}\r\n+ready\r\n#${this.isCutOff ? "f" : "t"}\r\n` +
      `${bulk("cluster")}${bulk(name)}${bulk("nodes")}*${nodes.length}\r\n${list}` +
      `${bulk("replicationFactor")}:${replicationFactor}\r\n${bulk("timeMs")}:${this.cluster.wallMs()}\r\n`
    );
  }
}

function status(word: string, copies: number, value?: string): string {
  const rest = value === undefined ? "" : bulk("value") + value;
  const size = value === undefined ? 2 : 3;
  return `%${size}\r\n${bulk("status")}${bulk(word)}${bulk("copies")}:${copies}\r\n${rest}`;
}

function bulk(text: string): string {
  return `$${text.length}\r\n${text}\r\n`;
}
