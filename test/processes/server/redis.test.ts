/** The same commands go to redis-server and to Truba; errors are compared by their codes. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { redisArguments } from "../../../bench/harness/redis.ts";
import { RespError, type RespReply } from "../../../src/protocol/resp/resp-reply.ts";
import { eventually } from "../../support/checks.ts";
import { Client, textOf } from "../../support/processes/client.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import {
  notBuilt,
  anyPort,
  missing,
  RunningProcess,
  ServerProcess,
} from "../../support/processes/program.ts";
import {
  allowedDifferences,
  sameScripts,
  sameTextScripts,
} from "../../support/processes/redis-scripts.ts";
import { freePort } from "../../support/resources.ts";

function shown(reply: RespReply): string {
  if (reply instanceof RespError) return `-${reply.code}`;
  if (reply instanceof Map) return `{${[...reply].map(shown).join(" ")}}`;
  if (Array.isArray(reply)) return `[${reply.map(shown).join(" ")}]`;
  if (typeof reply === "string") return `+${reply}`;
  if (typeof reply === "bigint") return String(reply);
  return JSON.stringify(Buffer.isBuffer(reply) ? reply.toString("latin1") : reply);
}

/** Returns the replies to each script. Consecutive commands on one connection are pipelined. */
async function play(
  scripts: readonly string[],
  at: { port: number; otherPort?: number; version: string; withTexts?: boolean },
): Promise<string[][]> {
  using own = await Client.connect(at.port);
  using other = await Client.connect(at.otherPort ?? at.port);
  await own.call("HELLO", at.version);
  const all: string[][] = [];
  for (const script of scripts) {
    const answers = [own.call("FLUSHALL")];
    for (const command of script.replaceAll("@", "{t}").split("; ")) {
      const words = command.split(" ");
      if (words[0] === "other") await answers.at(-1)?.then(() => other.call(...words.slice(1)));
      else answers.push(...own.pipeline([words]));
    }
    const textAfter = (reply: RespReply): string =>
      at.withTexts === true && reply instanceof RespError ? ` ${reply.text}` : "";
    all.push((await Promise.all(answers)).map((reply) => shown(reply) + textAfter(reply)));
  }
  return all;
}

/** Adds 1 to a counter 20 times, as the `transaction` methods of clients do. */
async function count(port: number): Promise<void> {
  using client = await Client.connect(port);
  for (let done = 0; done < 20;) {
    const [, read] = await Promise.all([client.call("WATCH", "n"), client.call("GET", "n")]);
    const next = String(Number(textOf(read)) + 1);
    const answer = await client.pipeline([["MULTI"], ["SET", "n", next], ["EXEC"]])[2];
    if (answer !== null) done++;
  }
}

suite("comparison with redis-server", { skip: notBuilt || missing("redis-server") }, () => {
  let cluster: ProcessCluster;
  let redis: RunningProcess;
  let port: number;
  const flags = ["--partitions", "4"];

  before(async () => {
    cluster = await ProcessCluster.start({ nodes: 1, flags });
    port = await freePort();
    const settings = ["--appendonly", "no", "--slowlog-log-slower-than", "-1"];
    redis = new RunningProcess([
      "redis-server",
      ...redisArguments(port, cluster.directory.path),
      ...settings,
    ]);
    await eventually(
      () => redis.stdout.includes("Ready to accept"),
      () => redis.stdout,
    );
  });

  after(async () => {
    await redis.end("SIGKILL");
    await cluster[Symbol.asyncDispose]();
  });

  async function compare(
    scripts: readonly string[],
    at: Parameters<typeof play>[1],
  ): Promise<void> {
    const wanted = await play(scripts, { ...at, port, otherPort: port });
    const got = await play(scripts, at);
    const rows = scripts.map((script, i) => ({
      script,
      redis: wanted[i]?.join(" "),
      truba: got[i]?.join(" "),
    }));
    assert.deepEqual(
      rows.filter((row) => row.redis !== row.truba),
      [],
    );
  }

  test("a single node gives the same replies as Redis over RESP2", () =>
    compare(sameScripts, { port: cluster.node(0).port, version: "2" }));

  test("counters and invalid expiries get the same replies and error texts as in Redis", () =>
    compare(sameTextScripts, { port: cluster.node(0).port, version: "2", withTexts: true }));

  test("the known differences from Redis match their table", async () => {
    const scripts = allowedDifferences.map(([script]) => script);
    const theirs = await play(scripts, { port, version: "2" });
    const ours = await play(scripts, { port: cluster.node(0).port, version: "2" });
    for (const [i, [script, ...wanted]] of allowedDifferences.entries())
      assert.deepEqual([theirs[i]?.at(-1), ours[i]?.at(-1)], wanted, script.slice(0, 80));
  });

  test("P2: followers reply like Redis over RESP3, and WATCH loses no update across three nodes", async () => {
    const followers = [
      await cluster.add({ flags: ["--name", "n2"] }),
      await cluster.add({ flags: ["--name", "n3"] }),
    ] as const;
    await cluster.whole();
    const some = sameScripts.filter((script, i) => i % 4 === 0 || script.includes("other"));
    await compare(some, { port: followers[0].port, otherPort: followers[1].port, version: "3" });
    using client = await Client.connect(followers[0].port);
    await client.call("SET", "n", "0");
    await Promise.all(cluster.nodes.map((node) => count(node.port)));
    assert.equal(textOf(await client.call("GET", "n")), "60");
  });
});

test("a node never advertises the wildcard address to clients", { skip: notBuilt }, async () => {
  const port = await freePort();
  await using node = await ServerProcess.start({
    listen: `127.0.0.1:${port}`,
    http: anyPort,
    flags: ["--advertise", `0.0.0.0:${port}`],
  });
  using client = await Client.connect(node.port);
  const told = [await (await fetch(`${node.url}/v1/heartbeat`)).text()];
  for (const command of ["CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES", "HEARTBEAT"])
    told.push(textOf(await client.call(...command.split(" "))));
  for (const text of told) assert.ok(text.includes("127.0.0.1") && !text.includes("0.0.0.0"), text);
});
