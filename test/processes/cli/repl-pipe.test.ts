/** `truba repl` from a pipe and with -c: exact output and exit codes (docs/reference/shell.md). */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { after, before, suite, test } from "node:test";
import { main } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { closedPort } from "../../support/resources.ts";
import { notBuilt, begin, runTool, ServerProcess } from "../../support/processes/program.ts";

const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";
const value = `'{"name": "Chapayev's Mustache comb"}'`;

interface Piped {
  readonly code: number | null;
  readonly stdout: Buffer;
  readonly stderr: string;
}

/** Runs the REPL with `input` as its standard input. */
async function piped(args: readonly string[], input: string | Uint8Array): Promise<Piped> {
  const child = spawn(process.execPath, [main, "repl", ...args], {
    env: { ...process.env, XDG_STATE_HOME: "/nonexistent" },
  });
  const stdout: Buffer[] = [];
  let stderr = "";
  child.stdout.on("data", (chunk: Buffer) => void stdout.push(chunk));
  child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text));
  child.stdin.on("error", () => {});
  child.stdin.end(input);
  await once(child, "close");
  return { code: child.exitCode, stdout: Buffer.concat(stdout), stderr };
}

suite("truba repl from a pipe", { skip: notBuilt }, () => {
  const server = new ServerProcess();
  before(() => server.start());
  after(() => server[Symbol.asyncDispose]());

  const port = (): string[] => ["-P", String(server.port)];

  test("heartbeat prints the known nodes and the replication factor", async () => {
    const { code, stdout } = await piped(port(), "HEARTBEAT");
    const shown = `^Known nodes:\n127.0.0.1:${server.port} \\(.+, leader\\)\nReplication factor: \\d+\n`;
    assert.match(stdout.toString(), new RegExp(shown));
    assert.equal(code, 0);
  });

  test("record get, set and delete, and the counter commands, accept any key", async () => {
    const steps = [
      ["record set {trip-7}result 'hotel booked' NX PX 60000", "Created (1 replicas)"],
      ["record get {trip-7}result", "hotel booked"],
      ["GET {trip-7}result", "Error: Key is not a proper UUID4"],
      ["record set {trip-7}result other NX", "Error: the record exists with version N"],
      ["record delete {trip-7}result", "Deleted (1 replicas)"],
      ["record delete {trip-7}result", "Not found"],
      ["record set {trip-7}result other XX", "Error: the record does not exist"],
      [String.raw`record set "ключ a\tb" 5`, "Created (1 replicas)"],
      ["RECORD.GET 'ключ a\tb'", "5"],
      ["incrby 'ключ a\tb' 9007199254740990", "9007199254740995"],
      ["DECR hits REQUEST once", "-1"],
      ["DECR hits REQUEST once", "-1"],
      ["INCRBY hits", "Error: invalid command; usage: INCRBY key amount"],
    ];
    const { stdout } = await piped(port(), steps.map(([line]) => line).join("\n"));
    assert.deepEqual(
      stdout
        .toString()
        .replace(/version \d+/, "version N")
        .trimEnd()
        .split("\n"),
      steps.map(([, answer]) => answer),
    );
  });

  test("prints only one reply per command, and exits with 0 when all succeed", async () => {
    const lines = [`SET ${key} ${value}`, "", `GET ${key}`, `DELETE ${key}`, `GET ${key}`];
    const { code, stdout, stderr } = await piped(port(), `${lines.join("\n")}\n`);
    const answers = ["Created (1 replicas)", value, "Deleted (1 replicas)", "Not found", ""];
    assert.equal(stdout.toString(), answers.join("\n"));
    assert.equal(stderr, "");
    assert.equal(code, 0);
  });

  test("continues after a failed command, and exits with 1", async () => {
    const { code, stdout } = await piped(port(), `SET 12345 v\nFOO\nGET ${key}\n`);
    const [first, second = "", third] = stdout.toString().split("\n");
    assert.equal(first, "Error: Key is not a proper UUID4");
    assert.match(second, /^Error: unknown command "FOO"/);
    assert.equal(third, "Not found");
    assert.equal(code, 1);
  });

  test("accepts CRLF, a last line without a line break, and binary values", async () => {
    const bytes = Buffer.from([0xff, 0x00, 0x27, 0x0d, 0x80, 0x20]);
    const input = Buffer.concat([
      Buffer.from(`SET ${key} a \r\nGET ${key}\r\nSET ${key} `),
      bytes,
      Buffer.from(`\nGET ${key}`),
    ]);
    const { code, stdout } = await piped(port(), input);
    const expected = ["Created (1 replicas)\na \nUpdated (1 replicas)\n", bytes, "\n"];
    assert.deepEqual(stdout, Buffer.concat(expected.map((part) => Buffer.from(part))));
    assert.equal(code, 0);
  });

  test("skips a byte-order mark and comments, and rejects UTF-16 without running anything", async () => {
    const lines = `\ufeff# as an editor saves it\r\nSET ${key} first\r\nGET ${key}\r\n`;
    const { code, stdout } = await piped(port(), lines);
    assert.match(stdout.toString(), /^(Created|Updated) \(1 replicas\)\nfirst\n$/);
    assert.equal(code, 0);
    for (const mark of ["", "\ufeff"]) {
      const wide = await piped(port(), Buffer.from(`${mark}DELETE ${key}\r\n`, "utf16le"));
      assert.deepEqual([wide.code, wide.stdout.length], [2, 0]);
      assert.match(wide.stderr, /UTF-16; save them as UTF-8/);
    }
    assert.equal((await piped(port(), `GET ${key}\n`)).stdout.toString(), "first\n");
  });

  test("accepts the largest value, rejects an overlong line, and runs the next command", async () => {
    const longest = "x".repeat(1_048_576);
    const input = `SET ${key} ${longest}\nGET ${key}\nSET ${key} ${longest}${longest}\nDELETE ${key}\n`;
    const { code, stdout } = await piped(port(), input);
    const [first, second, third, fourth] = stdout.toString().split("\n");
    assert.match(first ?? "", /^(Created|Updated) \(1 replicas\)$/);
    assert.ok(second === longest);
    assert.equal(third, "Error: the line is longer than 1049600 bytes");
    assert.equal(fourth, "Deleted (1 replicas)");
    assert.equal(code, 1);
  });

  test("-c runs one command, whose value may contain line breaks", async () => {
    const set = await piped([...port(), "-c", `SET ${key} a\nb`], "");
    assert.deepEqual([set.stdout.toString(), set.code], ["Created (1 replicas)\n", 0]);
    const get = await piped([...port(), "-c", `GET ${key}`], "ignored\n");
    assert.deepEqual([get.stdout.toString(), get.code], ["a\nb\n", 0]);
    const bad = await piped([...port(), "-c", "FOO"], "");
    assert.equal(bad.code, 1);
    await piped([...port(), "-c", `DELETE ${key}`], "");
  });

  test("exit ends the REPL without running the remaining lines", async () => {
    const { code, stdout } = await piped(port(), `GET ${key}\nexit\nFOO\n`);
    assert.deepEqual([stdout.toString(), code], ["Not found\n", 0]);
  });

  test("exits with 2 for wrong usage, and with 3 when no node is reachable", async () => {
    for (const args of [["--none"], ["-P", "0"], ["-P", "x"], ["-H", "a b"], ["--cert", "a"]]) {
      const { code, stdout, stderr } = await piped(args, "");
      assert.equal(code, 2, stderr);
      assert.equal(stdout.length, 0);
    }
    const closed = await closedPort();
    const { code, stdout, stderr } = await piped(["-P", String(closed)], `GET ${key}\n`);
    assert.equal(code, 3);
    assert.equal(stdout.length, 0);
    assert.match(
      stderr,
      new RegExp(`^truba: cannot reach a node at 127\\.0\\.0\\.1:${closed}: .*ECONNREFUSED`),
    );
  });

  test("exits with 3 when the node dies between two commands", async () => {
    await using other = await ServerProcess.start();
    await using repl = begin(["repl", "-P", String(other.port)]);
    repl.child.stdin.write(`GET ${key}\n`);
    await eventually(() => repl.stdout === "Not found\n");
    await other.kill();
    repl.child.stdin.end(`GET ${key}\n`);
    const { code, stdout } = await repl.ended;
    assert.deepEqual([stdout, code], ["Not found\nFailed to read an entry\n", 3]);
  });

  test(
    "exits quietly when the reader of its output closes the pipe",
    { skip: process.platform === "win32" },
    async () => {
      const command = `yes 'GET ${key}' | "${process.execPath}" "${main}" repl ${port().join(" ")} | head -n 2`;
      const { stdout, stderr } = await runTool("sh", ["-c", command]);
      assert.equal(stdout, "Not found\nNot found\n");
      assert.equal(stderr, "");
    },
  );
});
