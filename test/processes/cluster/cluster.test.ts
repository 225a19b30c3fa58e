/** Tests a cluster of real processes through its public interfaces (docs/operations/cluster.md). */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, suite, test } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { must } from "../../../src/base/assert.ts";
import { connect as connectHttp } from "../../../src/client/http/connect-http.ts";
import { connect } from "../../../src/embedded/connect.ts";
import type { Truba } from "../../../src/client/truba.ts";
import type { Heartbeat } from "../../../src/protocol/heartbeat.ts";
import { Certificates, noOpenssl } from "../../support/certificates.ts";
import { freePort } from "../../support/resources.ts";
import { Client, textOf } from "../../support/processes/client.ts";
import { openLines } from "../../long/cluster/cluster-load.ts";
import { runClusterRounds, sameDigests } from "../../long/cluster/cluster-rounds.ts";
import { eventually } from "../../support/checks.ts";
import { correctPrice } from "../../support/going-back.ts";
import { keyOf } from "../../support/numbered.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import {
  notBuilt,
  run,
  missing,
  runTool,
  type ServerProcess,
} from "../../support/processes/program.ts";
import { clients } from "../../support/processes/redis-clients.ts";
import { makeToken, tokensYaml } from "../../support/processes/tokens.ts";

// @inputs test/stored/

const key = keyOf(1);

suite("a follower in a cluster of three nodes", { skip: notBuilt }, () => {
  let cluster: ProcessCluster;
  let follower: ServerProcess;
  before(async () => {
    cluster = await ProcessCluster.start();
    follower = cluster.node(2);
  });
  after(() => cluster[Symbol.asyncDispose]());

  test("HEARTBEAT and where return the same result on every surface", async () => {
    const nodes = cluster.nodes.map(({ address, url }, at) => ({
      address,
      role: at === 0 ? "leader" : "follower",
      name: `n${at + 1}`,
      http: new URL(url).host,
    }));
    using lines = await openLines(follower.port);
    const status = await run(["status", "-a", follower.address, "--json"]);
    for (const heartbeat of [
      JSON.parse(await lines.ask("HEARTBEAT")),
      await (await fetch(`${follower.url}/v1/heartbeat`)).json(),
      (JSON.parse(status.stdout) as { heartbeat: unknown }).heartbeat,
    ] as Heartbeat[]) {
      const { timeMs: _, clusterId: __, ...rest } = heartbeat;
      const expected = { cluster: "Truba", nodes, replicationFactor: 3, ready: true, level: 6 };
      assert.deepEqual(rest, expected);
    }
    const place = { slot: 12_182, partition: 2, nodes };
    await using db = await connect(`${follower.address}, ${cluster.node(1).address}`);
    await using web = await connectHttp(follower.url);
    assert.deepEqual(await db.where("foo"), place);
    assert.deepEqual(await web.where("a&b {foo}"), place);
    assert.deepEqual(
      JSON.parse((await run(["where", "foo", "-a", follower.address, "--json"])).stdout),
      place,
    );
  });

  test("a run goes back, and all replicas agree", async () => {
    await using db = await connect(follower.address, { discover: false });
    await correctPrice(db);
    await sameDigests(cluster);
  });

  test("a follower is ready, and WAIT, CLUSTER and ROLE report all nodes", async () => {
    assert.equal((await fetch(`${follower.url}/health/ready`)).status, 200);
    using client = await follower.connect();
    assert.deepEqual(
      await Promise.all(
        client.pipeline([
          ["SET", key, "v"],
          ["WAIT", "2", "0"],
        ]),
      ),
      ["OK", 2],
    );
    const ports = cluster.nodes.map(({ port }) => ` ${port} `);
    assert.match(textOf(await client.call("CLUSTER", "SLOTS")), new RegExp(ports.join(".*")));
    assert.match(
      textOf(await client.call("CLUSTER", "NODES")),
      / master - .* 0-16383\n.* slave .*\n.* myself,slave .*\n$/,
    );
    assert.match(
      textOf(await client.call("ROLE")),
      new RegExp(`^.master .*${ports[0]}.*${ports[1]}`),
    );
  });

  test('the reply "Updated (n replicas)" counts the nodes that have the write', async () => {
    const put = await fetch(`${follower.url}/v1/records/${key}`, { method: "PUT", body: "v" });
    assert.match(await put.text(), /"copies":2/, "HTTP must respond once a majority has the write");
    using lines = await openLines(follower.port);
    const repl = async (line: string): Promise<string> =>
      (await run(["repl", "-P", String(follower.port), "-c", line])).stdout.trim();
    for (const ask of [(line: string) => lines.ask(line), repl])
      await eventually(async () => (await ask(`SET ${key} v`)) === "Updated (3 replicas)");
    cluster.node(1).signal("SIGSTOP");
    const answer = await lines.ask(`SET ${key} v`);
    cluster.node(1).signal("SIGCONT");
    assert.equal(answer, "Updated (2 replicas)");
  });

  test("a replication factor that is set at a follower applies on other nodes", async () => {
    assert.equal((await run(["set", "replication-factor", "2", "-a", follower.address])).code, 0);
    await using db = await connect(cluster.node(1).address);
    await eventually(async () => (await db.where(key)).nodes.length === 2);
  });

  test("ioredis, node-redis and redis-cli see no error while the leader dies", async () => {
    const stock = await Promise.all(
      ["ioredis 6", "node-redis 6"].map((name) => must(clients[name])(follower.port)),
    );
    const words = ["-p", String(follower.port), "-r", "50", "-i", "0.01", "SET", "cli", "v"];
    const cli = missing("redis-cli") ? undefined : runTool("redis-cli", words);
    try {
      await Promise.all(
        stock.map(async (client, at) => {
          for (let n = 1; n <= 40; n++) {
            if (n === 20) void cluster.node(0).kill();
            // If the write were applied twice, it would return its own value.
            const old = await client.send("", ["SET", `count ${at}`, String(n), "GET"]);
            assert.equal(old, n === 1 ? null : String(n - 1));
            assert.equal(await client.get(`count ${at}`), String(n));
          }
        }),
      );
    } finally {
      for (const client of stock) await client.close();
    }
    if (cli) assert.equal((await cli).stdout, "OK\n".repeat(50));
  });

  test("status and metrics show the dead node, and WAIT does not wait for it", async () => {
    await cluster.whole();
    const { stdout } = await run(["status", "-a", follower.address]);
    assert.match(stdout, /^n1 +\S+ +down +yes +\d+ +[1-9]\d* +0\.\S+$/m);
    assert.match(stdout, /^n[23] +\S+ +leader +yes +[2-9] +\d+ +0\.\S+$/m);
    const metrics = await (await fetch(`${follower.url}/metrics`)).text();
    assert.match(metrics, /^truba_member_up\{member="n1"\} 0\ntruba_member_up\{member="n2"\} 1$/m);
    assert.match(metrics, /^truba_member_lag_entries\{member="n1"\} [1-9]/m);
    using client = await follower.connect();
    assert.equal(await client.call("WAIT", "2", "0"), 1);
  });
});

suite("a cluster", { skip: notBuilt }, () => {
  test("P1 P2 P3: load on every surface survives kills of leaders and followers, and pauses", async () => {
    const { operations, tasks } = await runClusterRounds({
      rounds: [
        { fault: "kill", role: "leader", holdMs: 0 },
        { fault: "pause", role: "leader", holdMs: 0 },
        { fault: "kill", role: "follower", holdMs: 0 },
      ],
    });
    assert.ok(operations > 200 && tasks > 10, `${operations} operations, ${tasks} tasks`);
  });

  test("P10: a 0.3.0 data directory grows into a cluster that survives the original node", async () => {
    await using cluster = new ProcessCluster();
    const stored = join(import.meta.dirname, "../../stored/0.3.0");
    const data = join(cluster.directory.path, "old");
    for (const path of readdirSync(stored, { recursive: true, encoding: "utf8" })) {
      if (!path.endsWith(".br")) continue;
      mkdirSync(dirname(join(data, path)), { recursive: true });
      writeFileSync(
        join(data, path.slice(0, -3)),
        brotliDecompressSync(readFileSync(join(stored, path))),
      );
    }
    const { reads } = JSON.parse(readFileSync(join(stored, "said.json"), "utf8")) as {
      reads: { send: string[][] }[];
    };
    const commands = reads.flatMap(({ send }) => send).filter(([name]) => name !== "SESSION.TAKE");
    const readAll = async ({ port }: ServerProcess): Promise<string[]> => {
      using client = await Client.connect(port);
      const replies = await Promise.all(client.pipeline(commands));
      return replies.map((reply) => textOf(reply).replace(/copies \d/, ""));
    };
    const first = await cluster.add({ data });
    // The sample's leases expired long ago, which the node notices shortly after it starts.
    await eventually(async () => !(await readAll(first)).join().includes("leased 1"));
    const held = await readAll(first);
    assert.match(held.join(), /status found.*first-jobs/s);
    await Promise.all([cluster.add(), cluster.add()]);
    await cluster.whole();
    await sameDigests(cluster);
    await using db = await connect(cluster.node(2).address);
    await documentArrives(db, '{"first":3,"second":3}');
    await first.kill();
    await db.records().set("new", "v");
    for (const node of cluster.running) assert.deepEqual(await readAll(node), held);
  });

  test(
    "nodes whose certificate names no IP address exchange documents",
    { skip: noOpenssl },
    async () => {
      using certificates = new Certificates();
      const { authority } = certificates;
      const {
        certificateFile,
        keyFile,
        certificate,
        key: ownKey,
      } = certificates.naming("DNS:localhost");
      await using cluster = new ProcessCluster({
        flags: [
          `--tls-cert=${certificateFile}`,
          `--tls-key=${keyFile}`,
          `--tls-client-ca=${authority.certificateFile}`,
        ],
      });
      const [first, second] = [`localhost:${await freePort()}`, `localhost:${await freePort()}`];
      await cluster.add({ listen: first, http: "localhost:0" });
      await cluster.add({ listen: second, http: "localhost:0", join: [first] });
      const tls = { authorities: authority.certificate, certificate, key: ownKey };
      await using one = await connect(first, { tls });
      await using other = await connect(second, { tls });
      await other.document("notes").put({ a: 1 });
      await documentArrives(one, '{"a":1}');
    },
  );

  test(
    "nodes with tokens and TLS exchange documents using the cluster's secret",
    { skip: noOpenssl },
    async () => {
      using certificates = new Certificates();
      const { authority, server, client } = certificates;
      const files = {
        "tls-cert": server.certificateFile,
        "tls-key": server.keyFile,
        "tls-client-ca": authority.certificateFile,
        "peer-token-file": certificates.file("secret", "5e".repeat(32)),
      };
      await using cluster = new ProcessCluster({
        flags: Object.entries(files).map(([flag, file]) => `--${flag}=${file}`),
      });
      const token = await makeToken("app", "write");
      const tls = {
        authorities: authority.certificate,
        certificate: client.certificate,
        key: client.key,
      };
      const enter = async (): Promise<Truba> => {
        const { address } = await cluster.add({
          directory: cluster.directory.path,
          settings: tokensYaml(token),
        });
        return connect(address, { token: token.secret, tls });
      };
      await using one = await enter();
      await using other = await enter();
      await other.document("notes").put({ a: 1 }, { until: "final" });
      await documentArrives(one, '{"a":1}');
    },
  );
});

async function documentArrives(db: Truba, text: string): Promise<void> {
  const read = (): Promise<unknown> =>
    db
      .document("notes")
      .get()
      .then(({ value }) => value, String);
  await eventually(async () => JSON.stringify(await read()) === text);
}
