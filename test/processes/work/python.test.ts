/** The files of examples/python, run by python3 against real servers. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { connect, json, type Truba } from "../../../src/index.ts";
import { eventually, pluck } from "../../support/checks.ts";
import {
  anyPort,
  missing,
  notBuilt,
  RunningProcess,
  ServerProcess,
} from "../../support/processes/program.ts";
import { tokenOf, tokensYaml } from "../../support/processes/tokens.ts";
import { repository } from "../../support/repository.ts";
import { freePort } from "../../support/resources.ts";

// @inputs docs/guides/other-languages.md examples/python/

const directory = join(repository, "examples", "python");
const token = "the-secret-of-the-python-tests";
const settings = tokensYaml(tokenOf("write", token));

function python(args: readonly string[], secret = token): RunningProcess {
  const environment = { TRUBA_TOKEN: secret, no_proxy: "*" };
  return new RunningProcess(["python3", "-B", "-u", ...args], { directory, environment });
}

/** Runs Python code that has the client `db`. */
function script(urls: readonly string[], code: string): RunningProcess {
  const start = `import os, sys
from truba import *
db = Truba(sys.argv[1:], os.environ["TRUBA_TOKEN"])`;
  return python(["-c", `${start}\n${code}`, ...urls]);
}

/**
 * A worker whose handler prints the task's value, and then waits for a line of input. Its calls
 * time out soon, so that a short outage outlasts them.
 */
function heldWorker(url: string, queue: string): RunningProcess {
  const code = `
db = Truba(sys.argv[1:], os.environ["TRUBA_TOKEN"], timeout=0.5)
def handle(task):
    print(task.json())
    input()
    assert not task.aborted.is_set()
db.work("${queue}", handle, stop_on_signals())`;
  return script([url], code);
}

/** Waits for the process to succeed, and returns its output. */
async function outputOf(running: RunningProcess): Promise<string> {
  const { code, stdout, stderr } = await running.killAfter(60_000);
  assert.equal(code, 0, stderr);
  return stdout;
}

function prints(running: RunningProcess, pattern: RegExp): Promise<void> {
  const output = (): string => running.stdout + running.stderr;
  return eventually(
    () => pattern.test(output()),
    () => `the output does not match ${pattern}:\n${output()}`,
  );
}

// The tests mostly wait for leases and polls, so they run together, each on its own queue.
suite("examples/python", { skip: notBuilt || missing("python3"), concurrency: true }, () => {
  let node: ServerProcess;
  let db: Truba;
  before(async () => {
    node = await ServerProcess.start({ settings, http: anyPort });
    db = await connect(node.address, { token });
  });
  after(async () => {
    await db.close();
    await node[Symbol.asyncDispose]();
  });

  async function createQueue(name: string, lease: "3s" | "1h" = "1h") {
    const queue = db.queue(name, { schema: json(), result: json(), lease, keepValues: true });
    await queue.create();
    return queue;
  }

  test("the guide shows the files as they are, and its commands print what it shows", async () => {
    const page = readFileSync(join(repository, "docs", "guides", "other-languages.md"), "utf8");
    assert.deepEqual(
      [...page.matchAll(/```python\n(.*?)```/gs)].map(([, block]) => block),
      ["worker.py", "producer.py"].map((name) => readFileSync(join(directory, name), "utf8")),
    );
    const commands = [...page.matchAll(/^\$ python3 (\S+)\n(.*\n)/gm)];
    const [, workerFile = "", workerOutput] = must(commands[0]);
    const [, producerFile = "", producerOutput] = must(commands[1]);

    await using worker = python([workerFile, node.url]);
    await prints(worker, /NOQUEUE/);
    assert.equal(await outputOf(python([producerFile, node.url])), producerOutput);
    worker.child.kill("SIGINT");
    assert.equal(await outputOf(worker), workerOutput);
  });

  test("a wrong token ends the worker with the server's error", async () => {
    const { code, stderr } = await python(["worker.py", node.url], "wrong").killAfter(60_000);
    assert.equal(code, 1);
    assert.match(stderr, /TrubaError: WRONGPASS/);
  });

  test("a failed task backs off, by the back-off of its push if it has one", async () => {
    const queue = await createQueue("failing");
    const patient = await queue.push("patient", { backoff: { first: "1h" } });
    const plain = await queue.push("plain");
    const code = `
def handle(task):
    if task.deliveries == 1:
        raise OSError("no route")
    return [task.json(), task.deliveries]
db.work("failing", handle, stop_on_signals())`;
    await using _ = script([node.url], code);
    assert.deepEqual(await queue.result(plain.task), ["plain", 2]);

    const retried = must(await queue.task(plain.task));
    const delayMs = must(retried.startedAtMs) - must(retried.failures?.[0]).atMs;
    assert.ok(delayMs >= 500, `the retry began after ${delayMs} ms of log time`);
    const { state, dueAtMs = 0, failures = [] } = must(await queue.task(patient.task));
    const { atMs, reason, stack = "" } = must(failures[0]);
    assert.deepEqual([state, reason], ["delayed", "OSError: no route"]);
    assert.ok(dueAtMs - atMs >= 30 * 60_000);
    assert.match(stack, /line \d+, in handle/);
  });

  test("a fatal error, a payload that is not JSON and an unstorable result make tasks dead", async () => {
    const queue = await createQueue("fatal");
    await db.queue("fatal").push("not JSON");
    const code = `
def handle(task):
    if task.json() == "fatal":
        raise FatalError("no such user")
    return {1} if task.json() == "set" else "x" * task.json()
numbers = [db.push("fatal", value) for value in ("fatal", "set", 2**21, 2**24)]
threading.Thread(target=db.work, args=("fatal", handle, threading.Event()), daemon=True).start()
for number in numbers:
    try:
        db.result("fatal", number)
    except TrubaError as error:
        print(error)`;
    const output = await outputOf(script([node.url], code));
    assert.match(output, /^TASKFAILED: task \d+ is dead: FatalError: no such user\n/);
    assert.equal(output.match(/its result cannot be stored/g)?.length, 3);
    const dead = await queue.peek({ state: "dead" });
    assert.deepEqual(pluck(dead, "deliveries"), [1, 1, 1, 1, 1]);
    assert.match(must(dead[0]?.failures?.[0]).reason, /the payload is not JSON/);
  });

  test("a handler that outlasts its lease runs once", async () => {
    const queue = await createQueue("slow", "3s");
    const { task } = await queue.push("slow");
    await using worker = heldWorker(node.url, "slow");
    await prints(worker, /slow/);
    const leaseEnd = async () => must((await queue.task(task))?.dueAtMs);
    const firstEnd = await leaseEnd();
    await eventually(async () => (await leaseEnd()) > firstEnd + 3_000);
    worker.child.stdin.write("\n");
    await queue.result(task);
    assert.equal((await queue.task(task))?.deliveries, 1);
    assert.equal(worker.stdout, "slow\n");
  });

  test("a handler learns that its lease is lost, and the worker continues", async () => {
    const queue = await createQueue("lost", "3s");
    const { task } = await queue.push("first");
    const code = `
def handle(task):
    print(task.json())
    if task.json() == "first":
        task.aborted.wait()
db.work("lost", handle, stop_on_signals())`;
    await using worker = script([node.url], code);
    await prints(worker, /first/);
    await queue.cancel(task);
    await queue.result((await queue.push("second")).task);
    await prints(worker, /LEASELOST/);
  });

  test("a producer skips a dead URL, and gets the result of a JavaScript worker", async () => {
    const queue = await createQueue("mixed");
    await using _ = queue.work(({ value }) => ({ got: value }));
    const dead = `http://127.0.0.1:${await freePort()}`;
    const code = `
value = {"name": "Zo\\u00eb \\U0001f350", "sizes": [1, 2.5, None]}
assert db.result("mixed", db.push("mixed", value)) == {"got": value}
try:
    Truba(sys.argv[1:2], timeout=0).push("mixed", 1)
except TrubaError as error:
    print(error.code)`;
    assert.equal(await outputOf(script([dead, node.url], code)), "UNKNOWNOUTCOME\n");
  });

  test("a push adds one task although a proxy loses two of its responses", async () => {
    const queue = await createQueue("once");
    const ids: string[] = [];
    await using proxy = createServer((request, response) => {
      const id = String(request.headers["idempotency-key"]);
      const tries = ids.push(id);
      const headers = {
        authorization: `Bearer ${token}`,
        "content-type": "application/json",
        "idempotency-key": id,
      };
      void text(request).then(async (body) => {
        const answer = await fetch(`${node.url}${request.url}`, { method: "POST", headers, body });
        const content = await answer.text();
        if (tries === 1) response.destroy();
        else if (tries === 2) response.writeHead(502).end("<h1>Bad Gateway</h1>");
        else response.end(content);
      });
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;

    const number = Number(await outputOf(script([url], `print(db.push("once", 1))`)));
    assert.deepEqual(pluck(await queue.peek(), "task"), [number]);
    assert.ok(ids.length >= 3);
    assert.equal(new Set(ids).size, 1);
  });

  test("each task is pushed once and runs once when the server is killed in the middle", async () => {
    await using own = await ServerProcess.start({ settings, http: anyPort });
    const code = `
db.call("queue.create", queue="kills", leaseMs=3_600_000, keepMs=3_600_000)
numbers = [db.push("kills", value) for value in range(5)]
print("pushed")
input()
numbers += [db.push("kills", value) for value in range(5, 10)]
for number in numbers:
    db.result("kills", number)
assert db.call("queue.peek", queue="kills")["tasks"] == []`;
    await using producer = script([own.url], code);
    await prints(producer, /pushed/);
    await using worker = heldWorker(own.url, "kills");
    await prints(worker, /^0$/m);

    // The worker's first ack and the producer's next push both meet the dead server.
    await own.kill();
    worker.child.stdin.write("\n".repeat(20));
    producer.child.stdin.write("\n");
    await prints(worker, /UNKNOWNOUTCOME: \S+queue\.ack/);
    await own.start();
    await outputOf(producer);
    await prints(worker, /^9$/m);
    assert.equal(worker.stdout, "0\n1\n2\n3\n4\n5\n6\n7\n8\n9\n");
  });

  test("SIGTERM lets the running task finish, and leaves the next one waiting", async () => {
    const queue = await createQueue("stopped");
    const running = await queue.push("running");
    const next = await queue.push("next");
    await using worker = heldWorker(node.url, "stopped");
    await prints(worker, /running/);
    worker.child.kill("SIGTERM");
    worker.child.stdin.write("\n");
    assert.equal(await outputOf(worker), "running\n");
    assert.equal((await queue.task(running.task))?.state, "done");
    assert.partialDeepStrictEqual(await queue.task(next.task), { state: "waiting", deliveries: 0 });
  });

  test("a task that arrives during a stop is returned without using an attempt", async () => {
    const queue = await createQueue("late");
    const { task } = await queue.push("late");
    const code = `
stop, call = threading.Event(), db.call
def stop_and_call(verb, **fields):
    stop.set()
    return call(verb, **fields)
db.call = stop_and_call
db.work("late", print, stop)`;
    assert.equal(await outputOf(script([node.url], code)), "");
    assert.partialDeepStrictEqual(await queue.task(task), { state: "waiting", deliveries: 0 });
  });
});
