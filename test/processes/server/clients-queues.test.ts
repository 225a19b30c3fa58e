/**
 * Queues, sessions and groups through stock Redis clients and redis-cli
 * (docs/reference/commands.md).
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { after, before, suite, test } from "node:test";
import { notBuilt, ServerProcess } from "../../support/processes/program.ts";
import { type AnyClient, clients, errors, fieldOf } from "../../support/processes/redis-clients.ts";

const settings = `sessions:
  payment:
    number: 1
    delay: 1
    spread: 0
`;

/** Asserts that the reply's field `name` is an array of one map. Returns a getter for that map. */
function onlyOf(reply: unknown, name: string): (field: string) => unknown {
  const items = fieldOf(reply, name);
  assert.ok(Array.isArray(items) && items.length === 1, `${name}: ${JSON.stringify(reply)}`);
  return (field) => fieldOf(items[0], field);
}

suite("queues and sessions through Redis clients", { skip: notBuilt }, () => {
  const server = new ServerProcess({ settings });
  before(() => server.start());
  after(() => server[Symbol.asyncDispose]());

  for (const [index, [name, connect]] of Object.entries(clients).entries()) {
    const queue = `{c${index}}jobs`;

    test(`${name} pushes, pops and acknowledges a task`, async () => {
      errors.length = 0;
      const client = await connect(server.port);
      const send = (...words: readonly string[]): Promise<unknown> => client.send(queue, words);
      const created = await send("QUEUE.CREATE", queue, "TYPE", "priority", "MAXDELIVERIES", "2");
      assert.ok([1, true].includes(fieldOf(created, "created") as never));
      const pushed = await send("QUEUE.PUSH", queue, "wörld", "PRIORITY", "-1000000000000000");
      const task = Number(fieldOf(pushed, "task"));
      const popped = onlyOf(await send("QUEUE.POP", queue, "WAIT", "1"), "tasks");
      assert.equal(Number(popped("task")), task);
      assert.equal(popped("payload"), "wörld");
      assert.equal(popped("priority"), -1_000_000_000_000_000);
      const lease = String(popped("lease"));
      const acked = await send("QUEUE.ACK", queue, String(task), lease);
      assert.equal(Number(fieldOf(acked, "settled")), 1);
      await assert.rejects(send("QUEUE.ACK", queue, String(task), lease), /LEASELOST/);
      await assert.rejects(send("QUEUE.PUSH", `${queue}-none`, "x"), /NOQUEUE/);
      const called = await send("FCALL", "queue.push", "1", queue, "again");
      assert.ok(Number(fieldOf(called, "task")) > task);
      const counted = await send("FCALL_RO", "queue.count", "1", queue);
      assert.equal(Number(fieldOf(counted, "waiting")), 1);
      await client.close();
      assert.deepEqual(errors, []);
    });

    test(`${name} appends to a session and pushes a task in one atomic group`, async () => {
      const client = await connect(server.port);
      const send = (...words: readonly string[]): Promise<unknown> => client.send(queue, words);
      const opened = await send("SESSION.NEW", "payment", "TAG", `c${index}`, "DATA", "first");
      const session = String(fieldOf(opened, "session"));
      const epoch = String(fieldOf(opened, "epoch"));
      const answers = await group(client, queue, [
        ["SESSION.APPEND", session, epoch, "second"],
        ["QUEUE.PUSH", queue, "step"],
      ]);
      assert.ok(Array.isArray(answers));
      assert.equal(Number(fieldOf(answers[0], "recordsCount")), 2);
      const fenced = group(client, queue, [
        ["QUEUE.PUSH", queue, "half"],
        ["SESSION.APPEND", session, "1", "late"],
      ]);
      await assert.rejects(fenced, /EXECABORT FENCED 1 /);
      const shown = await send("SESSION.GET", session);
      assert.deepEqual(fieldOf(shown, "records"), ["first", "second"]);
      const counted = await send("QUEUE.COUNT", queue);
      assert.equal(Number(fieldOf(counted, "waiting")), 2, "the aborted group must have no effect");
      await client.close();
      const back = await connect(server.port);
      const taken = await back.send(queue, ["SESSION.TAKE", "payment", "WAIT", "5"]);
      assert.equal(
        onlyOf(taken, "sessions")("session"),
        session,
        "the session must be released when its connection closes",
      );
      const newer = String(onlyOf(taken, "sessions")("epoch"));
      await back.send(queue, ["SESSION.DELETE", session, newer]);
      await back.close();
    });
  }

  test("redis-cli shows maps, errors and help", () => {
    const { port } = server;
    redisCli(port, "QUEUE.CREATE", "cli");
    assert.match(
      redisCli(port, "QUEUE.PUSH", "cli", "hello"),
      /^task \d+\nduplicate \(?false\)?\n$/,
    );
    assert.match(redisCli(port, "QUEUE.POP", "cli", "WAIT", "1"), /payload hello/);
    assert.match(
      redisCli(port, "QUEUE.PUSH", "cli", "x", "DELAY", "soon"),
      /^BADVALUE DELAY is "soon"; it must be/m,
    );
    assert.match(
      redisCli(port, "COMMAND", "DOCS", "queue.push"),
      /summary Add a task to a queue\./,
    );
    // Each call uses its own connection, so the task popped earlier has returned to the queue.
    assert.match(redisCli(port, "QUEUE.POP", "cli", "WAIT", "1"), /deliveries 2\n/);
    assert.match(redisCli(port, "QUEUE.POP", "none", "WAIT", "1"), /^NOQUEUE /);
  });
});

/** Pipelines MULTI, the commands and EXEC: a client's own `multi` knows only Redis commands. */
async function group(
  client: AnyClient,
  key: string,
  commands: readonly (readonly string[])[],
): Promise<unknown> {
  const sent = [["MULTI"], ...commands, ["EXEC"]].map((words) => client.send(key, words));
  const results = await Promise.allSettled(sent);
  const last = results.at(-1);
  if (last?.status === "rejected") throw last.reason;
  return last?.value;
}

function redisCli(port: number, ...words: readonly string[]): string {
  const done = spawnSync("redis-cli", ["-p", String(port), "-3", ...words], {
    encoding: "utf8",
    timeout: 120_000,
  });
  if (done.error !== undefined) throw done.error;
  return done.stdout;
}
