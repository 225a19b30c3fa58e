/** The client port and HTTP at a node that has no replica of some or all partitions. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pick } from "../../simulator/draws.ts";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { recordKey } from "../../src/machines/records/record-request.ts";
import type { PartitionRoute } from "../../src/node/routing/route.ts";
import { HttpPort } from "../../src/server/http/http-port.ts";
import { type Machine, Machines } from "../cluster/machines.ts";
import { keyOf } from "../support/numbered.ts";
import { type MemberClient, MemberClients, oneLine } from "./member-clients.ts";
import { TestServer, request } from "./test-server.ts";
import { byRound } from "../support/round.ts";

const spread = { placement: "spread", partitions: 4, walSegmentBytes: 16_777_216 } as const;
const soon = { cluster: { rebalanceAfterMs: 1_000 } };
const never = { cluster: { rebalanceAfterMs: 86_400_000, deadAfterMs: 3_600_000 } };
const keys = Array.from({ length: 16 }, (_, i) => keyOf(i));

const routeOf = ({ node }: Machine, key: string): PartitionRoute =>
  node.routeOf(recordKey(key).slot);
const localCount = ({ node }: Machine): number => node.routes.filter(({ local }) => local).length;

/** Starts one node with replication factor 1. `halve` adds a node that takes two partitions. */
async function growingCluster() {
  const cluster = new Machines();
  const a = await cluster.machine("a").start({ ...spread, replicationFactor: 1, ...soon });
  const halve = async (): Promise<Machine> => {
    const b = await cluster.join("b", { ...spread, ...soon });
    await cluster.within(60_000, () => a.node.replicas.length === 2 && localCount(b) === 2);
    await cluster.pass(1_000);
    return b;
  };
  return Object.assign(new MemberClients(cluster), { a, halve });
}

/** Starts three nodes that hold all replicas, and a gateway. */
async function gatewayOfThree() {
  const cluster = new Machines();
  const options = { ...spread, partitions: 2, ...never };
  await cluster.machine("a").start({ ...options, replicationFactor: 3 });
  for (const host of ["b", "c"]) await cluster.join(host, options);
  await cluster.pass(3_000);
  const gateway = await cluster.join("d", options);
  await cluster.pass(2_000);
  assert.equal(gateway.node.replicas.length, 0);
  return Object.assign(new MemberClients(cluster), { gateway });
}

const many = (count: number): string[] => [...Array<string>(count).fill("large"), "none"];

/** Sets `count` records and returns their keys, sorted. */
async function fill(client: MemberClient, count: number): Promise<string[]> {
  const all = Array.from({ length: count }, (_, i) => `k${i}`);
  const said = await client.ask(all.map((key) => `SET ${key} x`).join("; "), 500);
  assert.equal(said, all.map(() => "+OK").join(" "));
  return all.sort();
}

function httpOf({ context }: MemberClient, cluster: Machines) {
  const port = new HttpPort({
    context,
    access: context.access,
    origins: [],
    processMetrics: false,
  });
  const app = port.injectable({ host: "127.0.0.1", port: 8080 });
  return {
    async get(path: string) {
      const answers: { status: number; body: string }[] = [];
      const asked = app.inject(`/v1/${path}`);
      void asked.then(({ statusCode, body }) => answers.push({ status: statusCode, body }));
      while (answers[0] === undefined) await cluster.pass(50);
      return answers[0];
    },
    [Symbol.asyncDispose]: () => app.close(),
  };
}

/** Calls `observe` before each query is sent on the given routes. */
function observeQueries(
  routes: readonly PartitionRoute[],
  observe: (name: string, id: number) => void,
) {
  for (const route of routes) {
    const query = route.query.bind(route);
    route.query = (name, input, options) => {
      observe(name, route.id);
      return query(name, input, options);
    };
  }
}

suite("one connection over local and forwarded partitions", () => {
  test("P2: pipelined reads over local and forwarded partitions see exactly the earlier writes", async () => {
    await using world = await growingCluster();
    await world.halve();
    const client = await world.connect(world.a);
    assert.equal(new Set(keys.map((key) => routeOf(world.a, key).local === undefined)).size, 2);
    const random = new SeededRandom(1);
    const values = new Map<string, string>();
    const anyKey = (): string => pick(random, keys);
    const shown = (key: string): string => values.get(key) ?? "$-1";
    const steps: ((key: string, other: string, value: string) => [string, string])[] = [
      (key, _, value) => [`SET ${key} ${value}`, values.set(key, value) && "+OK"],
      (key, _, value) => [`SET ${key} ${value}`, values.set(key, value) && "+OK"],
      (key) => [`DEL ${key}`, `:${Number(values.delete(key))}`],
      (key) => [`GET ${key}`, shown(key)],
      (key) => [`GET ${key}`, shown(key)],
      (key) => [`TTL ${key}`, values.has(key) ? ":-1" : ":-2"],
      (key, other) => [`MGET ${key} ${other}`, `*2 ${shown(key)} ${shown(other)}`],
      (key, other) => [`EXISTS ${key} ${other}`, `:${+values.has(key) + +values.has(other)}`],
      (key, _, value) => [
        `MULTI; GET ${key}; SET ${key} ${value}; EXEC`,
        `+OK +QUEUED +QUEUED *2 ${shown(key)} ${values.set(key, value) && "+OK"}`,
      ],
      () => ["DBSIZE", `:${values.size}`],
    ];
    for (const mode of ["READWRITE", "READONLY"]) {
      const played = Array.from({ length: byRound({ short: 100, long: 500 }) }, (_, i) =>
        pick(random, steps)(anyKey(), anyKey(), `v${i}`),
      );
      const said = await client.ask([mode, ...played.map(([sent]) => sent)].join("; "), 3_000);
      assert.deepEqual(said.split(" "), ["+OK", ...played.flatMap(([, to]) => to.split(" "))]);
    }
  });

  test("P2: the line protocol keeps request order over local and forwarded partitions", async () => {
    await using world = await growingCluster();
    await world.halve();
    const { wire } = await world.connect(world.a);
    const rounds = [(key: string) => `SET ${key} ${key}`, (key: string) => `DELETE ${key}`];
    const lines = rounds.flatMap((write) => [...keys.map(write), ...keys.map((k) => `GET ${k}`)]);
    wire.send(`${lines.join("\n")}\n`);
    await world.cluster.pass(500);
    const each = (text: string): string[] => keys.map(() => text);
    assert.deepEqual(wire.take().trimEnd().split("\n"), [
      ...each("Created (1 replicas)"),
      ...keys,
      ...each("Deleted (1 replicas)"),
      ...each("Not found"),
    ]);
  });

  test("a queued read is forwarded if its local replica moves away after the read barrier", async () => {
    await using world = await growingCluster();
    const cluster = world.cluster;
    await cluster.join("c", { ...spread, ...soon });
    await cluster.within(60_000, () => localCount(world.a) === 2);
    const client = await world.connect(world.a);
    const local = keys.filter((key) => routeOf(world.a, key).local !== undefined);
    await client.ask([...local.map((key) => `SET ${key} ${key}`), "QUEUE.CREATE q"].join("; "));
    const reads = local.map((key) => `GET ${key}`);
    assert.equal(await client.ask(["QUEUE.POP q WAIT 50", ...reads].join("; ")), "");
    for (const host of ["d", "e"]) await cluster.join(host, { ...spread, ...soon });
    await cluster.within(40_000, () => world.a.node.replicas.length === 1);
    assert.ok(local.some((key) => routeOf(world.a, key).local === undefined));
    assert.equal(client.wire.take(), "");
    await cluster.pass(50_000);
    assert.equal(oneLine(client.wire.take()), `*2 tasks *0 ${local.join(" ")}`);
  });
});

suite("reads at a gateway", () => {
  test("a gateway queries each partition once for a pipeline of reads or an MGET", async () => {
    await using server = await TestServer.start({ gateway: true });
    const wire = server.connect();
    await wire.ask(keys.map((key) => request("SET", key, key)).join(""));
    const asked: number[] = [];
    observeQueries(server.node.routes, (_name, id) => asked.push(id));
    for (const sent of [
      keys.map((key) => request("GET", key)).join(""),
      request("MGET", ...keys),
    ]) {
      assert.ok(oneLine(await wire.ask(sent)).endsWith(keys.join(" ")));
      assert.deepEqual(
        asked.splice(0).sort((a, b) => a - b),
        [0, 1, 2, 3],
      );
    }
  });

  test("a gateway fetches large values only as fast as the client reads them", async () => {
    await using server = await TestServer.start({ gateway: true });
    const wire = server.connect();
    const value = "v".repeat(limits.valueMaxBytes / 2);
    await wire.call("SET", "large", value);
    wire.stalled = true;
    await wire.deliver(request("GET", "large").repeat(24));
    assert.ok(wire.bufferedBytes <= limits.connectionOutputPauseBytes + limits.valueMaxBytes);
    wire.takeStalled();
    await server.clock.settle();
    assert.ok(wire.take() === `$${value.length}\r\n${value}\r\n`.repeat(24));
  });

  test("MGET at a gateway fetches values in several rounds, up to the reply size limit", async () => {
    await using server = await TestServer.start({ gateway: true });
    const wire = server.connect();
    const value = "v".repeat(limits.valueMaxBytes);
    await wire.call("SET", "large", value);
    const six = `*7\r\n${`$${value.length}\r\n${value}\r\n`.repeat(6)}$-1\r\n`;
    assert.ok((await wire.call("MGET", ...many(6))) === six);
    const refusal = `-TOOLARGE the values are ${33 * value.length} bytes`;
    assert.ok((await wire.call("MGET", ...many(33))).startsWith(refusal));
    assert.equal(await wire.call("EXISTS", ...many(1_000)), ":1000\r\n");
  });
});

suite("a partition without a reachable replica", () => {
  test("P2: an unreachable partition is an error on every surface, never an empty result", async () => {
    await using world = await growingCluster();
    const { a, cluster } = world;
    const b = await world.halve();
    const client = await world.connect(a);
    const isGone = (key: string): boolean => routeOf(a, key).local === undefined;
    const [gone, here] = [must(keys.find(isGone)), must(keys.find((key) => !isGone(key)))];
    const queue = must(["p", "q", "r", "s", "t", "u"].find(isGone));
    await client.ask(`HELLO 3; SET ${gone} x; SET ${here} y; QUEUE.CREATE ${queue}`);
    b.kill();
    const commands = [
      ...["GET", "EXISTS", "TTL", "TYPE", "RECORD.GET", "MEMORY USAGE", "WATCH", "DEL"].map(
        (name) => `${name} ${gone}`,
      ),
      ...["MGET", "EXISTS"].map((name) => `${name} ${here} ${gone}`),
      ..."DBSIZE; KEYS *; SCAN 0 COUNT 1000; FLUSHALL; QUEUE.LIST; SESSION.LIST".split("; "),
      ...["STATS", "COUNT", "EVENTS"].map((name) => `QUEUE.${name} ${queue}`),
      ...["SUBSCRIBE", "WATCH"].map((name) => `QUEUE.${name} ${queue} CREDIT 1`),
      `CLUSTER COUNTKEYSINSLOT ${recordKey(gone).slot}`,
    ];
    assert.match(await client.ask(`GET ${gone}; GET ${here}`, 6_000), /^-NOQUORUM .* y$/);
    for (const mode of ["READONLY", "READWRITE"])
      for (const command of commands)
        assert.match(await client.ask(`${mode}; ${command}`, 20), /^\+OK -NOQUORUM /, command);
    assert.equal(await client.ask(`GET ${here}`), "y", "FLUSHALL has deleted nothing");

    const { wire } = await world.connect(a);
    wire.send(`GET ${gone}\nDELETE ${gone}\nGET ${here}\n`);
    await cluster.pass(20);
    assert.match(wire.take(), /^(Error: no replica .*\n){2}y\n$/);

    await using http = httpOf(client, cluster);
    const paths = [`records/${gone}`, "records", "queues", `queues/${queue}`];
    const local = paths.map((path) => `${path}?consistency=local`);
    for (const path of [...paths, ...local, `queues/${queue}/tasks?credit=1`])
      assert.equal((await http.get(path)).status, 503, path);
  });
});

suite("failover to another host", () => {
  test("after a host failover, SCAN over RESP and HTTP continues and returns each key once", async () => {
    await using world = await gatewayOfThree();
    const client = await world.connect(world.gateway);
    const all = await fill(client, 400);
    await using http = httpOf(client, world.cluster);
    const overResp = async (cursor: number): Promise<{ cursor: number; keys: string[] }> => {
      const [, next, , ...found] = (await client.ask(`SCAN ${cursor} COUNT 100`)).split(" ");
      return { cursor: Number(next), keys: found };
    };
    const overHttp: typeof overResp = async (cursor) =>
      JSON.parse((await http.get(`records?cursor=${cursor}`)).body) as never;
    const scans = [];
    for (const next of [overResp, overHttp]) scans.push({ next, first: await next(0) });
    (await world.cluster.leader(0)).kill();
    await world.cluster.pass(3_000);
    for (const { next, first } of scans) {
      const seen = [...first.keys];
      for (let page = first; page.cursor !== 0; seen.push(...page.keys))
        page = await next(page.cursor);
      assert.deepEqual(seen.sort(), all);
    }
  });

  for (const command of ["KEYS *", "FLUSHALL"])
    test(`${command} covers every key once when the host dies between two slices`, async () => {
      await using world = await gatewayOfThree();
      const client = await world.connect(world.gateway);
      const all = await fill(client, 2_000);
      const host = await world.cluster.leader(0);
      let slices = 0;
      observeQueries(world.gateway.node.routes, (name) => {
        if (name === "records.keys" && ++slices === 2) host.kill();
      });
      const said = await client.ask(command, 6_000);
      assert.ok(!host.isUp);
      if (command === "KEYS *") assert.deepEqual(said.split(" ").slice(1).sort(), all);
      else assert.equal(`${said} ${await client.ask("DBSIZE")}`, "+OK :0");
    });
});
