/** Runs `truba repl` in a real terminal: the Warehouse transcript, and node failures. */
import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { eventually } from "../../support/checks.ts";
import { textOf } from "../../support/processes/client.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { notBuilt, run, type ServerProcess } from "../../support/processes/program.ts";
import { noTerminal, PseudoTerminal } from "../../support/processes/pseudo-terminal.ts";
import { Place } from "../../support/processes/repl-place.ts";
import { repository } from "../../support/repository.ts";

// @inputs docs/reference/shell.md

const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";
const value = `'{"name": "Chapayev's Mustache comb"}'`;
suite("truba repl at a terminal", { skip: notBuilt || noTerminal }, () => {
  test("reproduces the Warehouse transcript exactly with one node", async () => {
    await using place = new Place();
    const server = await place.serve();
    const terminal = place.terminal(server.port);
    let shown = `Connected to a database of Warehouse 13 at 127.0.0.1:${server.port}\nKnown nodes:\n127.0.0.1:${server.port}\n> `;
    await terminal.shows(shown);
    for (const [line, answer] of [
      [`SET 12345 ${value}`, "Error: Key is not a proper UUID4"],
      [`SET ${key} ${value}`, "Created (1 replicas)"],
      [`GET ${key}`, value],
      [`SET ${key} ${value}`, "Updated (1 replicas)"],
      [`DELETE ${key}`, "Deleted (1 replicas)"],
      [`GET ${key}`, "Not found"],
      [`DELETE ${key}`, "Not found"],
    ] as const) {
      terminal.type(`${line}\r`);
      shown += `${line}\n${answer}\n> `;
      await terminal.shows(shown);
    }
    terminal.type("\u0004");
    assert.equal(await terminal.ended(), 0);
    assert.equal(terminal.screen.text, `${shown}\n`);
  });

  test("treats Redis options after a value as part of the value, and prints a note", async () => {
    await using place = new Place();
    const server = await place.serve();
    const terminal = place.terminal(server.port);
    await terminal.prompted();
    const note = `Note: "EX 60" is part of the value, which is the rest of the line; use redis-cli to set a record with options`;
    terminal.type(`SET ${key} hello EX 60\r`);
    await terminal.answers(`Created (1 replicas)\n${note}`);
  });

  test("reproduces the Warehouse transcript on three nodes, while two die and one returns", async () => {
    await using place = new Place();
    const flags = ["--cluster-name", "Warehouse 13", "--replication-factor", "2"];
    await using cluster = await ProcessCluster.start({ flags });
    const [first, second, third] = [cluster.node(0), cluster.node(1), cluster.node(2)];
    const terminal = await place.terminalAtPrompt(first.port);
    const dialogue = [
      `SET 12345 ${value}`,
      `SET ${key} ${value}`,
      `GET ${key}`,
      `DELETE ${key}`,
      `GET ${key}`,
    ];
    // Restore the space after each empty prompt, which the manual omits.
    const told = transcript(dialogue).replaceAll(/^>$/gm, "> ").split("\n# if");
    const at = (text: string): string =>
      text
        .replaceAll("127.0.0.1:8765", first.address)
        .replaceAll("127.0.0.1:9876", second.address)
        .replaceAll("127.0.0.1:8697", third.address);
    const [opening = "", afterOne = "", afterTwo = ""] = told.map(at);
    await terminal.shows(`${opening.split("\n").slice(0, 5).join("\n")}\n> `);
    for (const line of dialogue) await terminal.ask(line, /./);
    await terminal.shows(opening);
    await first.kill();
    const reconnected = behindComment(afterOne);
    await terminal.shows(`${withoutPrompt(opening)}${reconnected}`);
    using client = await second.connect();
    assert.equal(await client.call("SET", key, "kept"), "OK");
    await third.kill();
    await terminal.shows(
      `${withoutPrompt(opening)}${withoutPrompt(reconnected)}${behindComment(afterTwo)}`,
    );
    await terminal.prompted();
    await eventually(async () =>
      textOf(await client.call("HEARTBEAT")).includes("cluster size (1) is smaller"),
    );
    const truba = (...words: string[]) => run([...words, "--address", second.address]);
    const lines = ["consistency local", `GET ${key}`, "consistency linearizable", `GET ${key}`];
    const [piped, refused] = await Promise.all([
      run(["repl", "--address", second.address], { input: lines.join("\n") }),
      truba("record", "get", key),
      terminal.ask(`SET ${key} lost`, /^Error: .*majority/),
      isAlone(second),
    ]);
    assert.match(piped.stdout, /^OK\nkept\nOK\nError: .*enter "consistency local"/);
    assert.match(refused.stderr, /NOQUORUM .*add --consistency local/);
    const local = ["--consistency", "local"];
    assert.match((await truba("record", "get", key, ...local)).stdout, /^kept/);
    assert.equal((await truba("record", "list", ...local)).stdout, `${key}\n`);
    assert.equal((await truba("repl", "-c", `GET ${key}`, ...local)).stdout, "kept\n");
    await first.start();
    await cluster.whole();
    await terminal.ask(`GET ${key}`, "kept");
    await terminal.ask(`SET ${key} again`, "Updated (2 replicas)");
    await terminal.ask(`where ${key}`, /^Slot \d+ of partition \d is on:\n.*, leader\)\n.*\)$/);
  });

  test("prints a warning below the node list when the replication factor exceeds the node count", async () => {
    await using place = new Place();
    const server = await place.serve({ replicationFactor: 2 });
    const terminal = place.terminal(server.port);
    const address = `127.0.0.1:${server.port}`;
    await terminal.shows(
      `Connected to a database of Warehouse 13 at ${address}\nKnown nodes:\n${address}\n` +
        "WARNING: cluster size (1) is smaller than a replication factor (2)!\n> ",
    );
  });

  test("redraws the line being typed after reconnecting to a restarted node", async () => {
    await using place = new Place();
    const server = await place.serve();
    const terminal = place.terminal(server.port, 40);
    const address = `127.0.0.1:${server.port}`;
    const list = `Known nodes:\n${address}\n`;
    const greeting = wrapped(`Connected to a database of Warehouse 13 at ${address}\n`, 40) + list;
    await terminal.shows(`${greeting}> `);
    const typed = `SET ${key} half`;
    terminal.type(typed);
    await terminal.shows(`${greeting}${wrapped(`> ${typed}`, 40)}`);
    await server.end("SIGKILL");
    await server.start();
    const again = wrapped(`Reconnected to a database of Warehouse 13 at ${address}\n`, 40) + list;
    await terminal.shows(`${greeting}${again}${wrapped(`> ${typed}`, 40)}`);
    terminal.type(" done\r");
    await terminal.shows(
      `${greeting}${again}${wrapped(`> ${typed} done`, 40)}\nCreated (1 replicas)\n> `,
    );
  });

  test("P3: a write that is in flight when the node is killed is applied and reported once", async () => {
    await using place = new Place();
    const server = await place.serve();
    const terminal = place.terminal(server.port);
    const address = `127.0.0.1:${server.port}`;
    await terminal.prompted();
    // The first command opens the command connection, which needs a responsive node.
    await terminal.ask(`GET ${key}`, "Not found");
    const shown = terminal.screen.text;
    server.signal("SIGSTOP");
    terminal.type(`SET ${key} v\r`);
    await terminal.shows(`${shown}SET ${key} v\n`);
    // The echo appears before the write is sent. Heartbeats alone stay below this many bytes.
    await eventually(() => unreadBytes(server.port) > 100);
    await server.end("SIGKILL");
    await server.start();
    await terminal.shows(
      `${shown}SET ${key} v\nReconnected to a database of Warehouse 13 at ${address}\n` +
        `Known nodes:\n${address}\nCreated (1 replicas)\n> `,
    );
  });

  test("a command fails with Warehouse's message when no node is reachable", async () => {
    await using place = new Place();
    const server = await place.serve();
    const terminal = await place.terminalAtPrompt(server.port);
    let shown = terminal.screen.text;
    await server.end("SIGKILL");
    for (const [line, answer] of [
      [`SET ${key} v`, "Failed to write an entry"],
      [`GET ${key}`, "Failed to read an entry"],
    ] as const) {
      terminal.type(`${line}\r`);
      shown += `${line}\n${answer}\n> `;
      await terminal.shows(shown);
    }
  });

  test("saves the history in a private file, omits tokens, and can search it", async () => {
    await using place = new Place();
    const server = await place.serve();
    {
      const terminal = await place.terminalAtPrompt(server.port);
      terminal.type(`AUTH secret\rGET ${key}\rexit\r`);
      assert.equal(await terminal.ended(), 0);
    }
    const path = join(place.directory.path, "truba", "repl_history");
    assert.equal(readFileSync(path, "utf8"), `GET ${key}\nexit\n`);
    assert.equal(statSync(path).mode & 0o777, 0o600);
    const terminal = await place.terminalAtPrompt(server.port);
    const shown = terminal.screen.text;
    terminal.type("\u001b[A\u001b[A");
    await terminal.shows(`${shown}GET ${key}`);
    // Press Ctrl-U, type a letter that both lines contain, then press Ctrl-R twice.
    terminal.type("\u0015t\u0012");
    await terminal.shows(`${shown}exit`);
    terminal.type("\u0012");
    await terminal.shows(`${shown}GET ${key}`);
    terminal.type("\u0015help\rhe\u0012");
    await eventually(
      () => /Records[^]*> help$/.test(terminal.screen.text),
      () => terminal.screen.text,
    );
  });

  test("uses colours in a terminal unless NO_COLOR is set", async () => {
    await using place = new Place();
    const server = await place.serve();
    for (const noColor of ["", "1"]) {
      const environment = { NO_COLOR: noColor, XDG_STATE_HOME: place.directory.path };
      const words = ["repl", "-P", String(server.port)];
      await using terminal = new PseudoTerminal(words, { environment });
      await terminal.prompted();
      terminal.type("help\rexit\r");
      await terminal.ended();
      assert.equal(terminal.output.includes("\u001b[1mRecords\u001b[0m"), noColor === "");
    }
  });
});

/**
 * Asserts that the last of three nodes reports NOQUORUM, and serves local reads. The limit of 5 s
 * is checked on a virtual clock in test/cluster/failover.test.ts.
 */
async function isAlone(node: ServerProcess): Promise<void> {
  using client = await node.connect();
  for (const reply of await Promise.all(
    client.pipeline([
      ["SET", "other", "v"],
      ["GET", key],
    ]),
  ))
    assert.match(textOf(reply), /^-NOQUORUM .*majority/);
  await client.call("READONLY");
  assert.equal(textOf(await client.call("GET", key)), "kept");
  assert.equal((await fetch(`${node.url}/health/ready`)).status, 503);
}

/** Returns the largest count of unread bytes among the server's connections (Linux only). */
function unreadBytes(port: number): number {
  const sockets = readFileSync("/proc/net/tcp", "latin1").matchAll(/: \w+:(\w+) \S+ 01 \w+:(\w+)/g);
  const own = [...sockets].filter(([, local]) => Number(`0x${local}`) === port);
  return Math.max(0, ...own.map(([, , unread]) => Number(`0x${unread}`)));
}

/**
 * Returns the transcript in docs/reference/shell.md, and asserts that its commands are `dialogue`.
 */
function transcript(dialogue: readonly string[]): string {
  const page = readFileSync(join(repository, "docs/reference/shell.md"), "utf8");
  const found = /```\n\$ npx truba repl -H 127\.0\.0\.1 -P 8765\n([\s\S]*?)\n```/.exec(page);
  const text = must(found?.[1], "docs/reference/shell.md holds the transcript");
  const typed = [...text.matchAll(/^> (.+)$/gm)].map(([, line]) => line);
  assert.deepEqual(typed, dialogue);
  return text;
}

/** Drops the first line, which holds the rest of a comment in the transcript. */
function behindComment(text: string): string {
  return text.slice(text.indexOf("\n") + 1);
}

function withoutPrompt(text: string): string {
  return text.replace(/> $/, "");
}

/** Wraps the text as a terminal of this width would. */
function wrapped(text: string, columns: number): string {
  return text
    .split("\n")
    .map((line) => line.match(new RegExp(`.{1,${columns}}`, "g"))?.join("\n") ?? "")
    .join("\n");
}
