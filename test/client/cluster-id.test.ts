/** A client stays with the cluster that it reached first (docs/operations/cluster.md#clients). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { minLevel } from "../../src/base/feature-level.ts";
import { setTimeout as sleep } from "node:timers/promises";
import { limits } from "../../src/base/limits.ts";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import { connect } from "../../src/embedded/connect.ts";
import type { Truba } from "../../src/client/truba.ts";
import { ScriptedCluster, ScriptedNode } from "../cli/repl/scripted-node.ts";
import { withoutStall } from "../support/durations.ts";

const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";
interface Options {
  readonly timeout: number;
  readonly discover: boolean;
}

const patient: Options = { timeout: 3_600_000, discover: true };
/** For calls that are retried until their timeout, and then fail. */
const impatient: Options = { timeout: 1_200, discover: true };

/** Three nodes. Each belongs to the cluster `own` until `replace` is called. */
interface Nodes extends AsyncDisposable {
  readonly addresses: readonly string[];
  /** Returns, for each write, the id of the cluster that received it. */
  writes(): readonly string[];
  connect(given: readonly number[], options?: Options): Promise<Truba>;
  kill(at: number): Promise<void>;
  /** Restarts the node as the only member of the cluster `id`. */
  replace(at: number, id: string): Promise<void>;
}

async function respNodes(): Promise<Nodes> {
  const clusters = [0, 1, 2].map(() => Object.assign(new ScriptedCluster(), { id: "own" }));
  const nodes = await Promise.all(clusters.map((cluster) => ScriptedNode.start(cluster)));
  const addresses = nodes.map(({ text }) => text);
  for (const cluster of clusters) cluster.nodes = addresses;
  return {
    addresses,
    writes: () =>
      clusters.flatMap(({ id, requests }) =>
        requests.filter(([, command]) => command === "RECORD.SET").map(() => id),
      ),
    connect: (given, options = patient) => connect(pick(addresses, given), options),
    kill: async (at) => nodes[at]?.die(),
    async replace(at, id) {
      await nodes[at]?.die();
      Object.assign(clusters[at] ?? {}, { id, nodes: [addresses[at]], requests: [] });
      await nodes[at]?.listen();
    },
    [Symbol.asyncDispose]: async () => {
      await Promise.all(nodes.map((node) => node.die()));
    },
  };
}

async function httpNodes(): Promise<Nodes> {
  const addresses = ["http://a:1", "http://b:1", "http://c:1"];
  const ids: (string | undefined)[] = addresses.map(() => "own");
  const writes: string[] = [];
  const fetch = async (address: string): Promise<Response> => {
    const { origin, host, pathname } = new URL(address);
    const clusterId = ids[addresses.indexOf(origin)];
    if (clusterId === undefined)
      throw new TypeError("fetch failed", { cause: { code: "ECONNREFUSED" } });
    const hosts = clusterId === "own" ? ["a:1", "b:1", "c:1"] : [host];
    const nodes = hosts.map((http) => ({ http }));
    if (pathname === "/v1/status")
      return Response.json({ timeMs: Date.now(), ready: true, level: minLevel, clusterId, nodes });
    writes.push(clusterId);
    return Response.json({ status: "created", version: 1, copies: 1 });
  };
  return {
    addresses,
    writes: () => writes,
    connect: (given, options = patient) =>
      connectHttp(pick(addresses, given), { ...options, fetch }),
    kill: async (at) => void (ids[at] = undefined),
    async replace(at, id) {
      // No request fails during the restart, so the client checks the id only after this idle time.
      await sleep(limits.clientClusterCheckAfterMs + 20);
      ids[at] = id;
    },
    [Symbol.asyncDispose]: async () => {},
  };
}

function pick(addresses: readonly string[], given: readonly number[]): string[] {
  return given.map((at) => addresses[at] ?? "");
}

for (const [protocol, start] of [
  ["RESP", respNodes],
  ["HTTP", httpNodes],
] as const) {
  suite(`cluster ids over ${protocol}`, { concurrency: true }, () => {
    test("a failover skips a configured address that belongs to another cluster", async () => {
      await using nodes = await start();
      await using db = await nodes.connect([0, 1, 2]);
      await nodes.replace(1, "other");
      await nodes.kill(0);
      await db.records().set(key, "v");
      assert.deepEqual(nodes.writes(), ["own"]);
    });

    test("a client leaves its node when that node restarts in another cluster", async () => {
      await using nodes = await start();
      await using db = await nodes.connect([0]);
      await nodes.replace(0, "other");
      await db.records().set(key, "v");
      assert.deepEqual(nodes.writes(), ["own"]);
    });

    for (const [given, foreign] of [
      [[0], 0],
      [[0, 1], 1],
    ] as const) {
      test(`if only another cluster responds, the error names both ids (${given.length} configured)`, () =>
        withoutStall(async () => {
          await using nodes = await start();
          await using db = await nodes.connect(given, { ...impatient, discover: false });
          await nodes.replace(foreign, "other");
          if (foreign !== 0) await nodes.kill(0);
          const text = `${nodes.addresses[foreign]} belongs to cluster other, but this client uses cluster own`;
          const refusal = { code: "NOCONNECTION", message: new RegExp(text) };
          await assert.rejects(db.records().get(key), refusal);
          await assert.rejects(db.records().set(key, "v"), refusal);
          assert.deepEqual(nodes.writes(), []);
        }));
    }

    test("a client of a standalone server follows it to a new data directory", async () => {
      await using nodes = await start();
      await nodes.replace(0, "first");
      await using db = await nodes.connect([0]);
      await nodes.replace(0, "second");
      await db.records().set(key, "v");
      assert.deepEqual(nodes.writes(), ["second"]);
    });

    test("a new client prefers the cluster to a standalone node among its addresses", async () => {
      await using nodes = await start();
      await nodes.replace(0, "other");
      await using db = await nodes.connect([0, 1, 2]);
      await db.records().set(key, "v");
      assert.deepEqual(nodes.writes(), ["own"]);
    });

    test("a new client rejects the addresses of two unrelated standalone servers", async () => {
      await using nodes = await start();
      await Promise.all([nodes.replace(0, "first"), nodes.replace(1, "second")]);
      const connectWithin = (timeout: number) => nodes.connect([0, 1], { ...impatient, timeout });
      // On a busy machine, the timeout may end before both servers have responded.
      const connecting = connectWithin(impatient.timeout).catch((error: unknown) => {
        if (!/no response within/.test(String(error))) throw error;
        return connectWithin(15_000);
      });
      await assert.rejects(connecting, {
        code: "NOCONNECTION",
        message: /belongs to cluster (first|second), but \S+ to cluster (second|first)/,
      });
    });
  });
}
