/** The handshake refuses nodes that are older than the previous release, or below its level. */
import assert from "node:assert/strict";
import { suite, test, type TestContext } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import { minLevel, minVersion } from "../../src/base/feature-level.ts";
import { parseAddress } from "../../src/base/network/addresses.ts";
import { NodeNetwork } from "../../src/base/network/node-network.ts";
import { SystemRandom } from "../../src/base/system-random.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { version } from "../../src/base/version.ts";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import { HttpChannel } from "../../src/client/http/http-channel.ts";
import { RespChannel, type RespChannelOptions } from "../../src/client/resp/resp-channel.ts";
import { RespLink } from "../../src/client/resp/resp-link.ts";
import { connect } from "../../src/index.ts";
import { until } from "../support/checks.ts";
import { TestNode } from "./test-node.ts";

interface Reported {
  version: string;
  level: number;
  ready: boolean;
}

const older: Reported = { version: "0.7.0", level: minLevel - 1, ready: true };
const unfinished: Reported = { ...older, version: minVersion };
const finished: Reported = { ...unfinished, level: minLevel };

/** A node that reports other facts than its own, on both ports. A test may change them. */
async function disguisedNode(t: TestContext, facts: Reported) {
  const node = await TestNode.start({ gateway: false });
  t.after(() => node.stop());
  const reported = { ...facts };
  const { requests, cluster, peers } = node.node;
  Object.defineProperty(node.context, "version", { get: () => reported.version });
  t.mock.getter(requests, "level", () => reported.level);
  t.mock.getter(peers.own, "unreadiness", () =>
    reported.ready ? undefined : new TrubaError("LOADING", "the node is catching up"),
  );
  const finishes = t.mock.method(cluster, "agreeOnLevel", async () => {
    reported.level = minLevel;
  });
  return { node, reported, finishes };
}

/** Nodes whose names are their URLs, and which answer only for their status. */
function statusFetch(nodes: Readonly<Record<string, Reported>>, asked: string[] = []) {
  return async (address: string): Promise<Response> => {
    const { origin, pathname } = new URL(address);
    asked.push(origin + pathname);
    if (nodes[origin] === undefined) throw new TypeError("fetch failed");
    return Response.json({ timeMs: 0, clusterId: origin, nodes: [], ...nodes[origin] });
  };
}

function channelTo(t: TestContext, node: TestNode, options?: Partial<RespChannelOptions>) {
  const channel = new RespChannel({
    network: new NodeNetwork(),
    clock: new SystemClock(),
    random: new SystemRandom(),
    addresses: [parseAddress(node.address)],
    ...options,
  });
  t.after(() => channel.close());
  return channel;
}

const refusals = [
  [older, /runs Truba 0\.7\.0, but .* needs 0\.8\.0 or later; upgrade the servers first/],
  [{ ...older, ready: false }, /upgrade the servers first/],
  [unfinished, /at feature level 4, but .* needs level 5; .* run "truba upgrade finish"/],
] as const;

function isRefusal(address: string, text: RegExp) {
  return (error: TrubaError): boolean => {
    assert.deepEqual([error.code, error.retryable], ["NOTSUPPORTED", false]);
    assert.ok(error.message.startsWith(address), error.message);
    assert.match(error.message, text);
    return true;
  };
}

suite("the version of a node, over RESP", () => {
  test("a link names its library and version before its process", async (t) => {
    const { node } = await disguisedNode(t, finished);
    const writes = t.mock.method(RespLink.prototype, "write");
    const channel = channelTo(t, node, { processLabel: "7@host" });
    await channel.ready();
    const own = writes.mock.calls.filter(
      (call) => (call.this as RespLink).address.port === parseAddress(node.address).port,
    );
    assert.deepEqual(
      own.slice(0, 4).map(({ arguments: [words] }) => words.join(" ")),
      [
        "HELLO 3",
        "CLIENT SETINFO LIB-NAME truba",
        `CLIENT SETINFO LIB-VER ${version}`,
        "CLIENT SETINFO PROCESS 7@host",
      ],
    );
    assert.equal(channel.level, minLevel);
  });

  for (const [facts, text] of refusals)
    test(`connect refuses ${JSON.stringify(facts)}`, async (t) => {
      const { node, finishes } = await disguisedNode(t, facts);
      await assert.rejects(connect(node.address), isRefusal(node.address, text));
      assert.equal(finishes.mock.callCount(), 0);
    });

  test("a reconnect refuses a node that has returned with an older version", async (t) => {
    const { node, reported } = await disguisedNode(t, finished);
    const channel = channelTo(t, node);
    await channel.ready();
    Object.assign(reported, older);
    await node.cut();
    await node.listen();
    const codeOfCall = () =>
      channel.call("queue.count", { queue: "default" }).catch(({ code }: TrubaError) => code);
    await until(async () => (await codeOfCall()) === "NOTSUPPORTED");
  });

  test("a node that is not ready gets no work until its level is known", async (t) => {
    const { node, reported } = await disguisedNode(t, { ...unfinished, ready: false });
    const channel = channelTo(t, node);
    await assert.rejects(channel.ready(), { code: "NOCONNECTION", retryable: true });
    Object.assign(reported, unfinished);
    await assert.rejects(channel.ready(), { code: "NOTSUPPORTED" });
    Object.assign(reported, finished);
    await channel.ready();
  });

  test("an old node does not keep the client from another, even one that is down", async (t) => {
    const [old, { node }] = [await disguisedNode(t, older), await disguisedNode(t, finished)];
    await node.cut();
    const addresses = [old.node.address, node.address].map((each) => parseAddress(each));
    const channel = channelTo(t, node, { addresses });
    const message = /upgrade the servers first/;
    await assert.rejects(channel.ready(), { code: "NOCONNECTION", retryable: true, message });
    await node.listen();
    await channel.ready();
    assert.equal(channel.level, minLevel);
  });

  test("finishesUpgrade raises the level of the previous release", async (t) => {
    const { node, finishes } = await disguisedNode(t, unfinished);
    await channelTo(t, node, { finishesUpgrade: true }).ready();
    await channelTo(t, node, { finishesUpgrade: true }).ready();
    assert.equal(finishes.mock.callCount(), 1);
  });

  test("finishesUpgrade reports why the upgrade cannot be finished", async (t) => {
    const { node, finishes } = await disguisedNode(t, unfinished);
    finishes.mock.mockImplementation(() => Promise.reject(new TrubaError("BADCHANGE", "b is old")));
    const ready = channelTo(t, node, { finishesUpgrade: true }).ready();
    await assert.rejects(ready, isRefusal(node.address, /cannot finish its upgrade.*b is old/));
  });

  test("finishesUpgrade leaves an older owner alone", async (t) => {
    const { node, finishes } = await disguisedNode(t, older);
    const ready = channelTo(t, node, { finishesUpgrade: true }).ready();
    await assert.rejects(ready, isRefusal(node.address, /stop all processes of the old version/));
    assert.equal(finishes.mock.callCount(), 0);
  });
});

suite("the version of a node, over HTTP", () => {
  for (const [facts, text] of refusals)
    test(`connect refuses ${JSON.stringify(facts)}`, async () => {
      const fetch = statusFetch({ "http://a": facts });
      await assert.rejects(connectHttp("http://a", { fetch }), isRefusal("http://a", text));
    });

  test("a node gets no requests while its last status is refused", async () => {
    const [a, asked] = [{ ...unfinished, ready: false }, [] as string[]];
    const fetch = statusFetch({ "http://a": a }, asked);
    const channel = new HttpChannel({ clock: new SystemClock(), url: "http://a", fetch });
    const count = () => channel.call("queue.count", { queue: "default" });
    await assert.rejects(channel.ready(), { code: "NOCONNECTION", retryable: true });
    Object.assign(a, unfinished);
    await assert.rejects(count(), { code: "NOTSUPPORTED" });
    assert.deepEqual(new Set(asked), new Set(["http://a/v1/status"]));
    Object.assign(a, finished);
    await count();
    assert.equal(asked.at(-1), "http://a/v1/queue.count");
  });

  test("an old node does not keep the client from another, even one that is down", async () => {
    const nodes: Record<string, Reported> = { "http://a": older };
    const [urls, fetch] = [["http://a", "http://b"], statusFetch(nodes)] as const;
    const parts = { clock: new SystemClock(), url: urls[0], others: [urls[1]], fetch };
    await assert.rejects(new HttpChannel(parts).ready(), { code: "NOCONNECTION", retryable: true });
    nodes["http://b"] = unfinished;
    await assert.rejects(connectHttp(urls, { fetch }), { code: "NOTSUPPORTED" });
    nodes["http://b"] = finished;
    for (const order of [urls, urls.toReversed()])
      await (await connectHttp(order, { fetch })).close();
  });
});
