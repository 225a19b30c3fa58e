/** How a client chooses nodes, and which it avoids (docs/operations/cluster.md#clients). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { minLevel } from "../../src/base/feature-level.ts";
import { limits } from "../../src/base/limits.ts";
import { SystemRandom } from "../../src/base/system-random.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import { connect } from "../../src/embedded/connect.ts";
import { HttpChannel } from "../../src/client/http/http-channel.ts";
import { HttpFailover } from "../../src/client/http/http-failover.ts";
import { KnownNodes } from "../../src/client/known-nodes.ts";
import { RespChannel } from "../../src/client/resp/resp-channel.ts";
import { Truba } from "../../src/client/truba.ts";
import { open } from "../../src/embedded/open.ts";
import { until } from "../support/checks.ts";
import { ScriptedCluster, ScriptedNode } from "../cli/repl/scripted-node.ts";
import { TestNode } from "./test-node.ts";

const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";

function knowing(given: string, listed: readonly string[], discovers = true): KnownNodes {
  const known = new KnownNodes([given], discovers);
  known.learn({ clusterId: "13", listed, reached: [given] });
  return known;
}

/** Less than the timeout of one attempt. */
const promptly = { maxMs: limits.clientConnectMaxMs - 1 };

/** A client of the hosts a to d, which records the host of each request. */
function httpClient(
  clock: SimulatedClock,
  stateOf: (host: string) => "silent" | "slow" | "up" | "stopping" | "dead",
) {
  const asked: string[] = [];
  const status = { timeMs: 0, ready: true, level: minLevel, clusterId: "13", nodes: [{}, {}] };
  const channel = new HttpChannel({
    clock,
    url: "http://a",
    others: ["http://b", "http://c", "http://d"],
    fetch: (address, { signal }) =>
      new Promise((resolve, reject) => {
        const { host } = new URL(address);
        const state = stateOf(host);
        asked.push(host);
        signal?.addEventListener("abort", () => reject(new Error("aborted")));
        if (state === "dead") reject(new TypeError("fetch failed"));
        else if (state !== "silent")
          clock.after(state === "slow" ? 1.5 * limits.clientHeadStartMs : 0, () =>
            resolve(Response.json({ ...status, ready: state !== "stopping" })),
          );
      }),
  });
  return { channel, asked };
}

suite("KnownNodes", () => {
  test("candidates list configured nodes first, then the newest members, and failed nodes last", () => {
    const known = knowing("a:1", ["a:1", "b:1", "c:1"]);
    assert.deepEqual(known.candidates(), ["a:1", "c:1", "b:1"]);
    known.failed(["c:1", "a:1"]);
    assert.deepEqual(known.candidates(), ["b:1", "c:1", "a:1"]);
  });

  test("a node that is down is remembered until the cluster id changes", () => {
    const known = knowing("a:1", ["a:1", "b:1"]);
    known.learn({ clusterId: "13", listed: ["a:1"], reached: ["a:1"] });
    assert.deepEqual(known.candidates(), ["a:1", "b:1"]);
    known.learn({ clusterId: "14", listed: ["a:1"], reached: ["a:1"] });
    assert.deepEqual(known.candidates(), ["a:1"]);
  });

  test("no nodes are discovered through a proxy or when discovery is off", () => {
    assert.deepEqual(knowing("proxy:1", ["a:1", "b:1"]).candidates(), ["proxy:1"]);
    assert.deepEqual(knowing("a:1", ["a:1", "b:1"], false).candidates(), ["a:1"]);
  });

  test("discovery ignores wildcard addresses and a remote machine's loopback addresses", () => {
    const listed = ["a:1", "0.0.0.0:1", "[::]:1", "127.0.0.1:1", "localhost:1", "[::1]:1"];
    assert.deepEqual(knowing("a:1", listed).candidates(), ["a:1"]);
  });
});

suite("failover over RESP", () => {
  test("a discovered address that another cluster has taken over gets no request", async () => {
    await using own = await ScriptedNode.start(new ScriptedCluster());
    await using other = await ScriptedNode.start(new ScriptedCluster());
    other.cluster.id = "14";
    own.cluster.nodes.push(other.text);
    await using next = await ScriptedNode.start(own.cluster);
    own.cluster.nodes = [own.text, next.text, other.text];
    await using db = await connect(own.text);
    await own.die();
    await db.records().set(key, "v");
    assert.deepEqual(
      other.cluster.requests.map(([, command]) => command),
      ["HELLO", "CLIENT", "CLIENT", "CLIENT", "HEARTBEAT"],
    );
    assert.equal(own.cluster.records.get(key), "v");
  });

  test("a new client, a failover and a move do not wait for a silent node's timeout", async () => {
    const cluster = new ScriptedCluster();
    await using silent = await ScriptedNode.start(cluster);
    await using first = await ScriptedNode.start(cluster);
    await using second = await ScriptedNode.start(cluster);
    await using third = await ScriptedNode.start(cluster);
    await using fourth = await ScriptedNode.start(cluster);
    await using fifth = await ScriptedNode.start(cluster);
    for (const node of [silent, second, third, fourth, fifth]) node.frozen = true;
    const channel = new RespChannel({
      network: cluster.network,
      clock: new SystemClock({ keepsAlive: true }),
      random: new SystemRandom(),
      addresses: [silent, first, second, third, fourth, fifth].map(({ address }) => address),
      patience: { connectMs: 3_600_000, beatMs: 3_600_000, silentBeats: 1 },
    });
    await using db = new Truba(channel, { clock: new SystemClock(), random: new SystemRandom() });
    await db.records().set(key, "v");
    third.frozen = false;
    await first.die();
    await db.records().set(key, "v");
    fifth.frozen = false;
    third.isCutOff = true;
    await db.records().set(key, "v");
    const asked = cluster.requests.filter(([, command]) => command === "RECORD.SET");
    const used = [first, third, fifth].map(({ text }) => text);
    assert.deepEqual([...new Set(asked.map(([node]) => node))], used);
    await until(() => silent.connectionsCount === 0, "the silent node's connection is closed");
  });

  test("a client moves from an isolated node to one that is ready", async () => {
    const cluster = new ScriptedCluster();
    await using first = await ScriptedNode.start(cluster);
    await using second = await ScriptedNode.start(cluster);
    await using third = await ScriptedNode.start(cluster);
    await using db = await connect(first.text);
    first.isCutOff = true;
    third.isCutOff = true;
    await db.records().set(key, "v");
    const asked = cluster.requests.filter(([, command]) => command === "RECORD.SET");
    assert.deepEqual([...new Set(asked.map(([node]) => node))], [first.text, second.text]);
  });
});

suite("failover over HTTP", () => {
  test("an HTTP failover keeps TLS, and skips other clusters and nodes that are not ready", async () => {
    const nodes = ["a", "b", "loading", "foreign"].map((host) => ({ http: `${host}:443` }));
    const status = (url: string) => ({
      timeMs: 0,
      level: minLevel,
      nodes,
      ready: !url.endsWith("loading"),
      clusterId: url.endsWith("foreign") ? "14" : "13",
    });
    const failover = new HttpFailover({
      urls: ["https://a"],
      discover: true,
      clock: new SimulatedClock(),
      status: async (url) => status(url),
      moved() {},
    });
    await failover.check("https://a", status("https://a"));
    failover.failed("https://a");
    await failover.moving;
    assert.equal(failover.url, "https://b");
  });

  test("a new client and a failover do not wait for a silent node's timeout", async () => {
    const clock = new SimulatedClock();
    const states: Record<string, "silent" | "up" | "dead"> = { a: "silent", b: "up" };
    const { channel, asked } = httpClient(clock, (host) => states[host] ?? "silent");
    await clock.drive(assert.rejects(channel.reach(), /switched to another node/), promptly);
    await clock.drive(channel.reach(), promptly);
    assert.deepEqual(asked.splice(0), ["a", "b", "b"]);
    Object.assign(states, { b: "dead", d: "up" });
    await clock.drive(channel.askTime(), promptly);
    await clock.drive(channel.where(key), promptly);
    assert.deepEqual(asked, ["b", "c", "d", "d"]);
    await channel.close();
  });

  test("a new client keeps a slow node, and stops waiting for the silent ones", async () => {
    const clock = new SimulatedClock();
    const { channel, asked } = httpClient(clock, (host) => (host === "a" ? "slow" : "silent"));
    await clock.drive(channel.reach(), promptly);
    await clock.drive(channel.where(key), promptly);
    assert.deepEqual(asked, ["a", "b", "a"]);
    await channel.close();
  });

  for (const [title, others, expected] of [
    ["an idle client finds its node stopping, and sends the request to another", "up", "b"],
    ["a node that is not ready gets the request if the others are silent", "silent", "a"],
  ] as const)
    test(title, async () => {
      const clock = new SimulatedClock();
      let own: "up" | "stopping" = "up";
      const { channel, asked } = httpClient(clock, (host) => (host === "a" ? own : others));
      await clock.drive(channel.ready());
      own = "stopping";
      clock.advance(limits.stopLingerMs);
      await clock.drive(channel.where(key), promptly);
      assert.equal(asked.at(-1), expected);
      await channel.close();
    });

  test("P3: a patch that a lost node may hold is not sent to another node", async (t) => {
    const nodes = [await TestNode.start(), await TestNode.start()];
    t.after(() => Promise.all(nodes.map((node) => node.stop())));
    const urls = await Promise.all(nodes.map((node) => node.httpUrl()));
    const patched: string[] = [];
    await using db = await connectHttp(urls.join(), {
      timeout: "2s",
      async fetch(address, init) {
        // The node stays lost. Otherwise a retry that times out would lead the client back to it.
        if (patched[0]?.startsWith(`${new URL(address).origin}/`))
          throw new TypeError("Failed to fetch");
        const response = await fetch(address, init);
        const isPatch = init.method === "PATCH" && !address.includes("dry-run");
        if (isPatch && patched.push(address) === 1) throw new TypeError("Failed to fetch");
        if (!address.endsWith("/v1/status")) return response;
        // The two nodes simulate members of one cluster that have not exchanged the patch yet.
        return Response.json({ ...((await response.json()) as object), clusterId: "13" });
      },
    });
    const patch = [{ op: "add", path: "/a", value: 1 }] as const;
    await assert.rejects(db.document("default").patch(patch), { code: "UNKNOWNOUTCOME" });
    assert.equal(patched.length, 1);
    // The client begins with whichever node responds first.
    const other = nodes[urls.findIndex((url) => !patched[0]?.startsWith(url))];
    assert.equal((await db.document("default").patch(patch)).source, other?.node.identity.name);
  });
});

test("in an embedded database, where() reports a single leader for a key", async () => {
  await using db = await open({ memory: true });
  const { slot, nodes } = await db.where("foo");
  assert.deepEqual([slot, nodes.map(({ role }) => role)], [12_182, ["leader"]]);
  await assert.rejects(db.where(""), { code: "BADKEY" });
});
