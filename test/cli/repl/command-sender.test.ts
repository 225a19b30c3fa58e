/**
 * The REPL's failover, notifications, retries and timeouts, in virtual time
 * (docs/reference/shell.md#the-repl).
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { SimulatedNetwork } from "../../../simulator/simulated-network.ts";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { plainText } from "../../../src/cli/repl/answer-text.ts";
import { ClusterMessages } from "../../../src/cli/repl/cluster-messages.ts";
import { CommandSender } from "../../../src/cli/repl/command-sender.ts";
import { LineRunner } from "../../../src/cli/repl/line-runner.ts";
import { readTypedLine, type TypedRequest } from "../../../src/cli/repl/typed-line.ts";
import { RespError } from "../../../src/protocol/resp/resp-reply.ts";
import type { RespReply } from "../../../src/protocol/resp/resp-reply.ts";
import { ScriptedCluster, ScriptedNode } from "./scripted-node.ts";

const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";
const patience = { beatMs: 20, silentBeats: 8, connectMs: 150, unreachableMs: 300, outcomeMs: 600 };
const never = new AbortController().signal;
const set = (client: CommandSender) => client.call(request(`SET ${key} v`), never);

/** A scripted cluster with its clients, and the notifications that they print. */
class World {
  readonly clock = new SimulatedClock();
  readonly cluster = new ScriptedCluster();
  readonly nodes: ScriptedNode[] = [];
  readonly told: string[] = [];
  readonly news = new ClusterMessages();
  /** The lines printed below `Known nodes:` at each reconnection. */
  readonly lists: string[][] = [];
  readonly #clients: CommandSender[] = [];

  async start(count: number, replicationFactor = 1): Promise<void> {
    const { clock, cluster } = this;
    cluster.network = new SimulatedNetwork({ clock, random: new SeededRandom(1) });
    cluster.wallMs = () => clock.wallMs();
    cluster.replicationFactor = replicationFactor;
    for (let i = 0; i < count; i++) this.nodes.push(await ScriptedNode.start(cluster));
  }

  async connect(token?: string): Promise<CommandSender> {
    this.news.print = (text) => {
      const address = /^Reconnected .* at (.*)/.exec(text)?.[1];
      if (address !== undefined) this.lists.push(text.split("\n").slice(2));
      this.told.push(address === undefined ? text : `reconnected ${this.#name(address)}`);
    };
    const options = {
      network: this.cluster.network,
      clock: this.clock,
      random: new SeededRandom(7),
      addresses: [this.node(0).address],
      token,
      patience,
    };
    const client = new CommandSender(options, this.news);
    this.#clients.push(client);
    await client.connected.catch(async (error: unknown) => {
      await client.close();
      throw error;
    });
    return client;
  }

  /** Starts the nodes, and connects a client to the first. */
  async connected(count: number, replicationFactor = 1): Promise<CommandSender> {
    await this.start(count, replicationFactor);
    return this.connect();
  }

  node(at: number): ScriptedNode {
    return must(this.nodes[at]);
  }

  /** Returns the names of the nodes that received `command`, in order. */
  whoGot(command: string): string[] {
    const got = this.cluster.requests.filter(([, word]) => word === command);
    return got.map(([address = ""]) => this.#name(address));
  }

  async until(holds: () => boolean): Promise<void> {
    for (let ms = 0; !holds(); ms++) {
      assert.ok(ms < 5_000, `timed out waiting for ${String(holds)}; printed: ${this.told.join()}`);
      await new Promise<void>((resolve) => void this.clock.after(1, resolve));
    }
  }

  hears(text: string): Promise<void> {
    return this.until(() => this.told.includes(text));
  }

  /** Waits for more than `count` further heartbeats. */
  beats(count: number): Promise<void> {
    const before = this.whoGot("HEARTBEAT").length;
    return this.until(() => this.whoGot("HEARTBEAT").length > before + count);
  }

  #name(address: string): string {
    return `node ${this.cluster.nodes.indexOf(address)}`;
  }

  async stop(): Promise<void> {
    for (const client of this.#clients) await client.close();
    for (const node of this.nodes) await node.die();
  }
}

suite("the REPL's cluster client", () => {
  let world: World;

  /** Defines a test with a fresh world. Virtual time advances while the test waits. */
  function it(title: string, play: () => Promise<void>): void {
    void test(title, () => {
      world = new World();
      return world.clock.drive(play().finally(() => world.stop()));
    });
  }

  it("the REPL sends nothing to a different cluster at the same address, and names both ids", async () => {
    const client = await world.connected(2);
    await world.node(1).die();
    await world.node(0).die();
    world.cluster.id = "14";
    await world.node(0).listen();
    const runner = new LineRunner(client, { isTerminal: false, hasColors: false });
    const text = `Failed to read an entry (${world.node(0).text} belongs to cluster 14, but this client uses cluster 13; if the cluster was replaced on purpose, connect again)`;
    assert.deepEqual(await runner.run(Buffer.from(`GET ${key}`)), {
      kind: "unreachable",
      answer: { text, succeeded: false },
    });
    assert.deepEqual(world.whoGot("RECORD.GET"), []);
  });

  it("the REPL fails over to the newest live node and omits lost nodes from its list", async () => {
    await world.start(3, 2);
    const [first = "", second = "", third = ""] = world.cluster.nodes;
    await world.connect();
    assert.deepEqual(world.news.greeting.split("\n").slice(2), [first, second, third]);
    await world.node(0).die();
    await world.hears("reconnected node 2");
    assert.deepEqual(world.lists[0], [second, third]);
    await world.node(2).die();
    await world.hears("reconnected node 1");
    const warning = "WARNING: cluster size (1) is smaller than a replication factor (2)!";
    assert.deepEqual(world.lists[1], [second, warning]);
  });

  it("a lost node is listed again after it has left and rejoined the cluster", async () => {
    await world.connected(2);
    await world.node(0).die();
    await world.hears("reconnected node 1");
    const both = [...world.cluster.nodes];
    world.cluster.nodes = both.slice(1);
    await world.beats(2);
    world.cluster.nodes = both;
    await world.node(0).listen();
    await world.node(1).die();
    await world.hears("reconnected node 0");
    assert.deepEqual(world.lists.at(-1), [both[0]]);
  });

  it("a silent node counts as lost even though its connections stay open", async () => {
    const client = await world.connected(2);
    world.node(0).frozen = true;
    // The write is resent to the other node once the heartbeats time out.
    assert.equal(statusOf(await set(client)), "created");
    assert.deepEqual(world.told, ["reconnected node 1"]);
  });

  for (const verb of ["retry", "dryrun"])
    it(`a node may be silent for longer while it plans a ${verb}, and only then`, async () => {
      const client = await world.connected(2);
      const { beatMs, silentBeats } = patience;
      const command = `WORKFLOW.${verb.toUpperCase()}`;
      const pass = (ms: number) => new Promise<void>((done) => void world.clock.after(ms, done));
      world.node(0).frozen = true;
      const ending = new AbortController();
      const planned = client.call(request(`workflow ${verb} payroll r`), ending.signal);
      await pass(4 * silentBeats * beatMs);
      assert.deepEqual(world.told, []);
      ending.abort();
      await assert.rejects(planned, { reason: "interrupted" });
      await pass(silentBeats * beatMs);
      assert.deepEqual(world.told, ["reconnected node 1"]);
      assert.ok(!world.whoGot(command).includes("node 1"));
    });

  it("a blocking command does not make the node appear lost", async () => {
    const client = await world.connected(2);
    const ending = new AbortController();
    const popped = client.call(request("queue pop emails WAIT 60"), ending.signal);
    popped.catch(() => {});
    await world.beats(15);
    assert.deepEqual(world.told, []);
    ending.abort();
    await assert.rejects(popped, { reason: "interrupted" });
  });

  it("tab completion requests are not delayed by a blocking command", async () => {
    const client = await world.connected(1);
    const ending = new AbortController();
    const popped = client.call(request("queue pop emails WAIT 60"), ending.signal);
    popped.catch(() => {});
    await world.until(() => world.whoGot("QUEUE.POP").length === 1);
    world.cluster.replies.set("QUEUE.LIST", ["+list\r\n"]);
    assert.equal(await client.ask(["QUEUE.LIST"]), "list");
    ending.abort();
    await assert.rejects(popped, { reason: "interrupted" });
  });

  it("interrupting a command also ends it on the node, and the client stays usable", async () => {
    const client = await world.connected(1);
    const ending = new AbortController();
    const popped = client.call(request("queue pop emails WAIT 60"), ending.signal);
    await world.until(() => world.whoGot("QUEUE.POP").length === 1);
    ending.abort();
    await assert.rejects(popped, { reason: "interrupted" });
    assert.equal(statusOf(await set(client)), "created");
    await world.until(() => world.node(0).connectionsCount === 2);
    assert.deepEqual(world.told, [], "no node was lost, so nothing is printed");
  });

  for (const afterDoing of [false, true]) {
    const when = afterDoing ? "after applying it" : "before applying it";
    it(`P3: a write is resent with its request id and applied once if the node dies ${when}`, async () => {
      const client = await world.connected(2);
      world.node(0).diesOf = { command: "RECORD.SET", afterDoing };
      const reply = await set(client);
      assert.equal(statusOf(reply), "created");
      assert.deepEqual(world.whoGot("RECORD.SET"), ["node 0", "node 1"]);
      const ids = world.cluster.requests
        .filter(([, command]) => command === "RECORD.SET")
        .map((words) => words.at(-1));
      assert.match(ids[0] ?? "", /^~.{16}~1~0$/);
      assert.equal(ids[0], ids[1]);
    });
  }

  it("each write gets its own request id, and reads get none", async () => {
    const client = await world.connected(1);
    await set(client);
    await set(client);
    await client.call(request(`GET ${key}`), never);
    assert.equal(world.cluster.outcomes.size, 2);
    assert.deepEqual(world.cluster.requests.at(-1)?.slice(1), ["RECORD.GET", key]);
  });

  it("the REPL reconnects to the only node and completes the write in flight", async () => {
    const client = await world.connected(1);
    world.node(0).diesOf = { command: "RECORD.SET", afterDoing: true };
    const writing = set(client);
    await world.until(() => world.node(0).connectionsCount === 0);
    await world.node(0).listen();
    assert.equal(statusOf(await writing), "created");
    assert.deepEqual(world.told, ["reconnected node 0"]);
    assert.deepEqual(world.lists[0], world.cluster.nodes);
  });

  it("P7: a command fails when no known node responds, and reports whether it was sent", async () => {
    const client = await world.connected(2);
    await world.node(1).die();
    world.node(0).diesOf = { command: "RECORD.SET", afterDoing: false };
    for (const [line, wasSent, patienceMs] of [
      [`SET ${key} v`, true, patience.outcomeMs],
      [`SET ${key} v`, false, patience.unreachableMs],
      [`GET ${key}`, false, patience.unreachableMs],
    ] as const) {
      const started = world.clock.monotonicMs();
      await assert.rejects(client.call(request(line), never), isNoNode(wasSent));
      const tookMs = world.clock.monotonicMs() - started;
      assert.ok(tookMs >= patienceMs - 5, `${line} was given up after ${tookMs} ms`);
    }
    await world.node(1).listen();
    await world.hears("reconnected node 1");
    assert.equal(statusOf(await client.call(request(`GET ${key}`), never)), "missing");
  });

  it("transient errors are retried with the same request id; other errors are returned", async () => {
    const client = await world.connected(1);
    world.cluster.replies.set("RECORD.SET", [
      "-NOTLEADER this node does not lead\r\n",
      "-UNKNOWNOUTCOME the outcome is unknown\r\n",
      "-QUEUEFULL the queue is full\r\n",
    ]);
    const reply = await set(client);
    assert.ok(reply instanceof RespError && reply.code === "QUEUEFULL");
    const ids = world.cluster.requests.filter(([, word]) => word === "RECORD.SET");
    assert.equal(ids.length, 3);
    assert.equal(new Set(ids.map((words) => words.at(-1))).size, 1);
  });

  it("a transient error is returned if it persists until the timeout", async () => {
    const client = await world.connected(1);
    const refusals = Array.from({ length: 100 }, () => "-OVERLOADED not now\r\n");
    world.cluster.replies.set("RECORD.SET", refusals);
    const reply = await set(client);
    assert.ok(reply instanceof RespError && reply.code === "OVERLOADED");
  });

  it("P7: NOQUORUM is returned immediately, or UNKNOWNOUTCOME after an earlier attempt", async () => {
    const client = await world.connected(2);
    for (const code of ["NOQUORUM", "UNKNOWNOUTCOME"]) {
      world.cluster.replies.set("RECORD.SET", ["-NOQUORUM no majority\r\n"]);
      const reply = await set(client);
      assert.match(plainText(reply), new RegExp(`^${code} .*no majority$`));
      world.node(0).diesOf = { command: "RECORD.SET", afterDoing: false };
    }
  });

  it("P7: a full node's rejection of a resent write leaves its outcome unknown", async () => {
    const client = await world.connected(1);
    world.cluster.replies.set("RECORD.SET", ["-UNKNOWNOUTCOME lost\r\n", "-DISKFULL no space\r\n"]);
    assert.match(plainText(await set(client)), /^UNKNOWNOUTCOME .*no space$/);
  });

  it("the REPL switches to another node when its node is shutting down", async () => {
    const client = await world.connected(2);
    world.cluster.replies.set("RECORD.SET", ["-SHUTTINGDOWN the node is stopping\r\n"]);
    assert.equal(statusOf(await set(client)), "created");
    assert.deepEqual(world.whoGot("RECORD.SET"), ["node 0", "node 1"]);
  });

  it("a request that crashes every node is resent a limited number of times", async () => {
    const client = await world.connected(1);
    world.node(0).diesOf = { command: "RECORD.SET", afterDoing: false, again: true };
    await assert.rejects(set(client), isNoNode(true));
    assert.equal(world.whoGot("RECORD.SET").length, 8);
  });

  it("a new cluster warning is printed only once", async () => {
    await world.connected(2, 2);
    const both = world.cluster.nodes;
    world.cluster.nodes = both.slice(0, 1);
    const warning = "WARNING: cluster size (1) is smaller than a replication factor (2)!";
    await world.hears(warning);
    world.cluster.nodes = both;
    await world.beats(3);
    assert.deepEqual(world.told, [warning]);
  });

  it("the token is sent on both connections, and again after a failover", async () => {
    await world.start(2);
    world.cluster.token = "secret";
    await assert.rejects(world.connect(), { code: "NOAUTH" });
    const client = await world.connect("secret");
    await world.node(0).die();
    await world.hears("reconnected node 1");
    assert.equal(statusOf(await set(client)), "created");
  });

  it("a token given after connecting is used for later connections", async () => {
    const client = await world.connected(2);
    assert.equal(await client.authenticate("secret", never), "OK");
    world.cluster.token = "secret";
    await world.node(0).die();
    await world.hears("reconnected node 1");
  });

  it("a server that is not Truba is not mistaken for a node", async () => {
    await world.start(1);
    world.cluster.replies.set("HEARTBEAT", ["-ERR unknown command\r\n", "+PONG\r\n"]);
    await assert.rejects(world.connect(), /unknown command/);
    await assert.rejects(world.connect(), { code: "BADANSWER" });
  });
});

function request(line: string): TypedRequest {
  const typed = readTypedLine(Buffer.from(line));
  assert.ok(typed.kind === "request", `${line} is ${typed.kind}`);
  return typed;
}

function statusOf(reply: RespReply): string {
  assert.ok(reply instanceof Map, plainText(reply));
  const found = [...reply].find(([name]) => plainText(name) === "status");
  return plainText(found?.[1] ?? null);
}

function isNoNode(wasSent: boolean): object {
  return { reason: "unreachable", wasSent };
}
