/** Stock tools against a real node: redis-cli, also at a terminal, redis-benchmark and nc. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { after, before, suite, test } from "node:test";
import { eventually } from "../../support/checks.ts";
import { keyOf } from "../../support/numbered.ts";
import { byRound } from "../../support/round.ts";
import {
  notBuilt,
  type Ended,
  missing,
  RunningProcess,
  runTool,
  ServerProcess,
} from "../../support/processes/program.ts";

/** The program that runs a command in a pseudo terminal. */
const terminal = "script";

suite("standard command-line tools", { skip: notBuilt }, () => {
  const server = new ServerProcess();
  before(() => server.start());
  after(() => server[Symbol.asyncDispose]());

  const cli = (...args: readonly string[]): Promise<Ended> =>
    runTool("redis-cli", ["-p", String(server.port), ...args]);

  const nc = (input: string): Promise<Ended> =>
    runTool("nc", ["-N", "127.0.0.1", String(server.port)], input);

  suite("redis-cli", { skip: missing("redis-cli") }, () => {
    const key = keyOf(1);

    test("redis-cli sets, gets and deletes records over RESP2 and RESP3", async () => {
      assert.equal((await cli("SET", key, "hello world")).stdout, "OK\n");
      assert.equal((await cli("-3", "GET", key)).stdout, "hello world\n");
      assert.equal(
        (await cli("RECORD.SET", key, "x", "IFVERSION", "77")).stdout.split("\n")[1],
        "conflict",
      );
      assert.equal((await cli("DEL", key)).stdout, "1\n");
      assert.equal((await cli("GET", key)).stdout, "\n");
      assert.equal((await cli("SET", "12345", "x")).stdout, "OK\n");
      assert.match((await cli("-3", "HELLO", "3")).stdout, /truba_version/);
    });

    test("redis-cli works with -c, --cluster check, --bigkeys and --scan", async () => {
      assert.equal((await cli("-c", "SET", key, "x")).stdout, "OK\n");
      const check = await runTool("redis-cli", ["--cluster", "check", `127.0.0.1:${server.port}`]);
      assert.equal(check.code, 0, check.stdout + check.stderr);
      assert.match(check.stdout, /\[OK\] All nodes agree about slots configuration/);
      assert.match(check.stdout, /\[OK\] All 16384 slots covered/);
      const keys = await cli("--bigkeys");
      assert.match(keys.stdout, /Biggest string found/);
      assert.match((await cli("--scan")).stdout, new RegExp(key));
    });

    test("redis-cli runs commands with --pipe and inside MULTI", async () => {
      const count = byRound({ short: 2_000, long: 20_000 });
      const input = Array.from({ length: count }, (_, i) => setRequest(i)).join("");
      const piped = await runTool("redis-cli", ["-p", String(server.port), "--pipe"], input);
      assert.match(piped.stdout, new RegExp(`errors: 0, replies: ${count}`));
      const group = `MULTI\nSET {a}${key} 1\nGET {a}${key}\nEXEC\n`;
      const done = await runTool("redis-cli", ["-p", String(server.port)], group);
      assert.equal(done.stdout, "OK\nQUEUED\nQUEUED\nOK\n1\n");
    });

    test(
      "redis-cli shows its prompt, hints, replies and help in a terminal",
      { skip: missing(terminal) },
      async () => {
        // Without a width, redis-cli would query the cursor position and never get a reply.
        const command = `stty cols 150 rows 40; exec redis-cli -p ${server.port}`;
        const environment = { TERM: "xterm", HOME: dirname(server.data) };
        await using typed = new RunningProcess([terminal, "-qefc", command, "/dev/null"], {
          environment,
        });
        const { child } = typed;
        const shows = (wanted: RegExp) =>
          eventually(
            () => wanted.test(typed.stdout),
            () => `no ${wanted} in ${typed.stdout}`,
          );
        // redis-cli discards keys that are typed before it shows its next prompt.
        const promptsAfter = (reply: RegExp) =>
          shows(new RegExp(`${reply.source}.*127\\.0\\.0\\.1:\\d+> `, "s"));
        await promptsAfter(/^/);
        child.stdin.write(`SET ${key} `);
        // The hint comes from COMMAND DOCS.
        await shows(/value \[NX\|XX\|IFVERSION/);
        child.stdin.write("typed\r");
        await promptsAfter(/\bOK\b/);
        child.stdin.write(`GET ${key}\r`);
        await promptsAfter(/"typed"/);
        child.stdin.write("HELP SET\r");
        await promptsAfter(/summary:\S* Set a record/);
        child.stdin.write("QUIT\r");
        assert.equal((await typed.killAfter(60_000)).code, 0, typed.stdout);
      },
    );
  });

  test(
    "redis-benchmark runs SET and GET with and without pipelining",
    { skip: missing("redis-benchmark") },
    async () => {
      const count = byRound({ short: 500, long: 5_000 });
      for (const pipeline of ["1", "16"]) {
        const args = `-p ${server.port} -n ${count} -c 20 -P ${pipeline} -r 1000`.split(" ");
        const set = ["SET", "00000000-0000-4000-8000-__rand_int__", "x".repeat(128)];
        const get = ["GET", "00000000-0000-4000-8000-__rand_int__"];
        for (const command of [set, get]) {
          const done = await runTool("redis-benchmark", [...args, "--csv", ...command]);
          assert.equal(done.code, 0, done.stderr);
          assert.match(done.stdout, /"\d+\.\d+"/);
          assert.doesNotMatch(done.stdout + done.stderr, /error/i);
        }
      }
      // Also run one of its built-in tests.
      const named = await runTool(
        "redis-benchmark",
        `-p ${server.port} -t set -n 10 -q`.split(" "),
      );
      assert.match(named.stdout, /SET: [\d.]+ requests per second/);
    },
  );

  test("nc receives one reply line for each request", { skip: missing("nc") }, async () => {
    const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";
    const value = `'{"name": "Chapayev's Mustache comb"}'`;
    assert.equal((await nc(`SET 12345 ${value}\n`)).stdout, "Error: Key is not a proper UUID4\n");
    assert.equal((await nc(`SET ${key} ${value}\n`)).stdout, "Created (1 replicas)\n");
    assert.equal((await nc(`GET ${key}\n`)).stdout, `${value}\n`);
    assert.equal(
      (await nc(`DELETE ${key}\nGET ${key}\n`)).stdout,
      "Deleted (1 replicas)\nNot found\n",
    );
    assert.match(
      (await nc("HEARTBEAT\n")).stdout,
      /^\{"cluster":"Truba".*"replicationFactor":1,"timeMs":\d+,"clusterId":"\w{32}","ready":true,"level":6\}$/m,
    );
    assert.equal((await nc("POST / HTTP/1.1\r\nHost: x\r\n\r\n")).stdout, "");
  });
});

function setRequest(i: number): string {
  return `*3\r\n${bulk("SET")}${bulk(keyOf(i))}${bulk("v")}`;
}

function bulk(text: string): string {
  return `$${text.length}\r\n${text}\r\n`;
}
