/** Runs `truba queue` and the other data commands of the built program against a real node. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { splitWords } from "../../../src/cli/repl/words.ts";
import { workflow, FatalError, queue } from "../../../src/client/public-names.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { main } from "../../support/build.ts";
import { until } from "../../support/checks.ts";
import { type Ended, notBuilt, run, ServerProcess } from "../../support/processes/program.ts";
import { freePort, TemporaryDirectory } from "../../support/resources.ts";

function decline(): never {
  throw new FatalError("declined");
}

describe("the shell", { skip: notBuilt, concurrency: 2 }, () => {
  let node: ServerProcess;
  let db: Awaited<ReturnType<typeof connect>>;
  before(async () => {
    node = await ServerProcess.start({ http: "127.0.0.1:0", systemPorts: true });
    db = await connect(node.address);
  });
  after(async () => {
    await db.close();
    await node[Symbol.asyncDispose]();
  });

  function truba(line: string, input: string | Uint8Array = ""): Promise<Ended> {
    const words = (splitWords(Buffer.from(line)) as Buffer[]).map(String);
    return run(words, { input, environment: { TRUBA_ADDRESS: node.address } });
  }

  async function succeeds(line: string, input?: string | Uint8Array): Promise<string> {
    const { code, stdout, stderr } = await truba(line, input);
    assert.equal(code, 0, `${line}: ${stderr}`);
    return stdout;
  }

  async function fails(line: string, exitCode: number, message: RegExp): Promise<void> {
    const { code, stdout, stderr } = await truba(line);
    assert.match(stderr, message);
    assert.deepEqual({ code, stdout }, { code: exitCode, stdout: "" });
  }

  async function post(verb: string, body: object): Promise<unknown> {
    const headers = { "content-type": "application/json" };
    const request = { method: "POST", headers, body: JSON.stringify(body) };
    const response = await fetch(`${node.url}/v1/${verb}`, request);
    assert.ok(response.ok, verb);
    return response.json();
  }

  test("the examples of truba --help work", async () => {
    const help = await succeeds("--help");
    assert.match(help, /Work with data:\n +queue /);
    for (const example of help.match(/(?<=\$ truba ).*/g) ?? assert.fail("no examples")) {
      const [, flag] = /^dev (.*)/.exec(example) ?? [];
      if (flag === undefined) await succeeds(example);
      else assert.ok((await succeeds("dev --help")).includes(flag));
    }
  });

  test("an empty TRUBA_ADDRESS does not select the default address", async () => {
    const { code, stderr } = await run(["queue", "list"], { environment: { TRUBA_ADDRESS: "" } });
    assert.match(stderr, /TRUBA_ADDRESS is ""; it must be HOST:PORT/);
    assert.equal(code, 2);
  });

  test("a popped task stays leased for a later command", async () => {
    await post("queue.create", { queue: "jobs" });
    assert.match(await succeeds("queue push jobs -5"), /^Pushed task \d+ to queue "jobs"\.\n$/);
    const [, task, lease] =
      /\n *(\d+) +(\d+) .* -5\n$/.exec(await succeeds("queue pop jobs")) ?? [];
    assert.equal(await succeeds(`queue ack jobs ${task} ${lease}`), "Acknowledged 1 task.\n");
  });

  test("a dead task is found among thousands, shown whole, revived, and cancelled by its key", async () => {
    const mails = db.queue(queue("receipts", { deadLetter: true }));
    await mails.create();
    await succeeds("queue push receipts ord_1017 --task-key user-7");
    assert.match(
      await succeeds("queue push receipts again --task-key user-7"),
      /the key was already used/,
    );
    const reason = new TypeError(`${"a long reason ".repeat(30)}\u202e: the tax id is missing`);
    await (await mails.pop())?.nack({ dead: true, reason });
    await mails.pushMany(Array<string>(5_000).fill("other"));
    assert.match(await succeeds("queue list"), /\nreceipts .* 5000 +0 +0 +1 /);
    assert.match(
      await succeeds("queue peek receipts --match 1017 --newest"),
      /^task.*\n.* dead .*user-7.*\n$/,
    );
    assert.match(
      await succeeds("queue task receipts --task-key user-7"),
      /\\u202e: the tax id is missing\n {2}TypeError: a long.*\n {6}at .*:\d+:\d+/,
    );
    assert.match(await succeeds("queue revive receipts --match 'tax id'"), /^Revived 1 task /);
    await fails("queue cancel receipts --key user-7", 2, /give a task's key with --task-key/);
    await fails("queue cancel receipts", 2, /either TASK or --task-key/);
    await fails("schedule delete nightly", 2, /target with one of --queue.*"truba schedule list"/);
    assert.match(
      await succeeds("queue cancel receipts --task-key user-7"),
      /^Cancelled task with key "user-7"/,
    );
  });

  test("get shows the stack of a session and of a step, and the step that is running", async () => {
    const payments = db.sessions("payment");
    await payments.create();
    await using _handling = payments.handle({ onError() {} }, decline);
    const session = await payments.start("a");
    const runs = db.workflows("stuck");
    const worker = runs.work(async (ctx) => {
      await ctx.step("charge", decline).catch(() => {});
      await ctx.step(
        "apologize",
        ({ signal }) => new Promise((_, reject) => signal.addEventListener("abort", reject)),
      );
    });
    await runs.start(undefined, { id: "r" });
    await until(
      async () =>
        (await payments.get(session)).state === "dead" && "runningSteps" in (await runs.get("r")),
    );
    assert.match(
      await succeeds(`session get ${session}`),
      /\n {2}FatalError: declined\n {6}at .*decline/,
    );
    assert.match(
      await succeeds("workflow get stuck r"),
      /\nrunning +step apologize, attempt 1, since [^]*\nstep charge failed:\n {2}FatalError: declined\n {6}at .*decline/,
    );
    worker.close();
  });

  test("pusheach gives each line its options, and names the line that is wrong", async () => {
    using place = new TemporaryDirectory();
    const file = join(place.path, "items.jsonl");
    await db.queue("items").create();
    const line = '{"value":{"a":1},"name":"mail","key":"k"}\n';
    writeFileSync(file, `${line}\n{"value":"b","attempts":3}`);
    await fails(
      `queue pusheach items --file ${file}`,
      1,
      /line 3: .*maxDeliveries.*nothing was stored/,
    );
    writeFileSync(file, `[\n${line}]`);
    await fails(`queue pusheach items --file ${file}`, 2, /line 1 .* without an array/);
    await succeeds("queue pusheach items --file -", line + line);
    const tasks = await db.queue("items").peek();
    assert.deepEqual(
      tasks.map((task) => [task.text(), task.name]),
      [['{"a":1}', "mail"]],
    );
  });

  test("a .jsonl file is pushed without its byte order mark, or not at all if a line is broken", async () => {
    using place = new TemporaryDirectory();
    const file = join(place.path, "tasks.jsonl");
    await db.queue("lines").create();
    writeFileSync(file, '{"a":1}\n\n{"a":\n');
    await fails(`queue pushmany lines --file ${file}`, 2, /line 3 of --file .* is not JSON/);
    writeFileSync(file, '\ufeff{"a":1}\r\n \r\n"я"\r\n');
    await succeeds(`queue pushmany lines --file ${file}`);
    assert.deepEqual(
      (await db.queue("lines").peek()).map((task) => task.text()),
      ['{"a":1}', '"я"'],
    );
  });

  test("a new session stays active for a later command", async () => {
    await post("session.createkind", { kind: "cart" });
    const [, session, epoch] =
      /"(.*)" with epoch (\d+)/.exec(await succeeds("session new cart")) ?? [];
    await succeeds(`session append ${session} ${epoch} -- --json`);
    assert.match(await succeeds(`session get ${session}`), /state +active\n[^]*record 1 +--json\n/);
  });

  test("a record keeps its bytes, and --json prints the same as the HTTP API", async () => {
    const bytes = Buffer.from(Array.from({ length: 50_000 }, (_, at) => at % 256));
    await succeeds("record set logo - --expiry 1h", bytes);
    const get = [main, "record", "get", "logo", "--address", node.address];
    assert.ok(execFileSync(process.execPath, get).equals(bytes));
    const json: unknown = JSON.parse(await succeeds("record get logo --json"));
    assert.deepEqual(json, await post("record.get", { key: "logo" }));
    await post("record.set", { key: "other", text: "x" });
    assert.equal(await succeeds("record list lo*"), "logo\n");
    await fails("record set logo x --if-version 0", 1, /"logo" exists with version \d+/);
    await fails("record get missing", 1, /there is no record "missing"/);
  });

  test("a list prints the cursor of its next page, and --all follows it", async () => {
    await post("queue.create", { queue: "many" });
    const lines = [
      "\u001b[2J",
      "x".repeat(50_000),
      ...Array.from({ length: 1_100 }, (_, at) => at),
    ];
    await succeeds("queue pushmany many -", lines.join("\n"));
    const { stdout, stderr } = await truba("queue peek many --count 2");
    assert.match(stdout, /^task .*\n.* \\u001b\[2J\n.* x{79}…\n$/);
    const [next] = /--after \d+/.exec(stderr) ?? [];
    assert.match(await succeeds(`queue peek many --count 1 ${next}`), /Z +0\n$/);
    assert.equal((await succeeds("queue peek many --all")).split("\n").length, lines.length + 2);
  });

  test("pages of waiting tasks are ordered by priority, not by task number", async () => {
    await post("queue.create", { queue: "urgent", implementation: "priority" });
    for (const priority of [2, 1])
      await post("queue.push", { queue: "urgent", text: "x", priority });
    const { stderr } = await truba("queue peek urgent --count 1");
    const cursor = /--after (\d+)/.exec(stderr)?.[1];
    const { tasks } = JSON.parse(await succeeds(`queue peek urgent --after ${cursor} --json`));
    assert.deepEqual([tasks.length, tasks[0].priority], [1, 2]);
  });

  test("a run's result sets the exit code, and a misspelt workflow gets a suggestion", async () => {
    await post("workflow.define", { workflow: "order" });
    db.workflows(workflow("order")).work((_, input) => {
      if (input === "bad") throw new Error("out of stock");
      return Promise.resolve(input);
    });
    await succeeds("workflow start order --id a --version 1 --input -", '"pear"\n');
    assert.equal(await succeeds("workflow result order a --wait 30s"), '"pear"\n');
    await post("workflow.start", { workflow: "order", id: "b", input: '"bad"' });
    await fails("workflow result order b --wait 30s", 1, /"b" .* has failed: .*out of stock/);
    await fails("workflow list ordr", 1, /no workflow "ordr"; did you mean order\?/);
    await fails("workflow list order --state blocked", 0, /^No runs match\.\n$/);
  });

  test("all failed runs go back to a step, except one that lacks it", async () => {
    const runs = db.workflows(workflow("priced"));
    let price = -1;
    await using _ = runs.work(async (ctx) => {
      if (ctx.id === "b") throw new Error("no input");
      const cents = await ctx.step("quote", ({ emit }) => emit(price).then(() => price));
      if (cents < 0) throw new Error("bad price");
      return cents;
    });
    for (const id of ["a", "b", "c"]) {
      await runs.start(null, { id });
      await assert.rejects(runs.result(id));
    }
    price = 7;
    const { code, stdout, stderr } = await truba(
      "workflow retry priced --state failed --from quote",
    );
    assert.deepEqual([code, stdout], [1, "Retried 2 of 3 failed runs.\n"]);
    assert.match(stderr, /"quote".* run "b"/);
    assert.deepEqual([await runs.result("a"), await runs.result("c")], [7, 7]);
    assert.match(await succeeds("workflow get priced a"), /quote .*skipped[^]*quote .*done/);
    assert.match(
      await succeeds("workflow events priced a --after 2"),
      /3 +discard .*\n *4 +value .*7\n/,
    );
  });

  test("commands use the first reachable address", async () => {
    const dead = `127.0.0.1:${await freePort()}`;
    for (const command of ["queue list", "status", "repl -c 'queue list'", "backup -"])
      await succeeds(`${command} --address ${dead},${node.address}`);
    await fails(`queue list --address ${dead}`, 3, /cannot reach a node at/);
  });
});
