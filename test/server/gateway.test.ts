/**
 * A smoke test of each surface through a node without any replica. `npm run test:release -- --only
 * gateway` runs the full suites that way.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { ClusterMessages } from "../../src/cli/repl/cluster-messages.ts";
import { CommandSender } from "../../src/cli/repl/command-sender.ts";
import { LineRunner } from "../../src/cli/repl/line-runner.ts";
import { pluck, until } from "../support/checks.ts";
import { noTasks, ways, world } from "../client/ways.ts";
import { deliveryWorld } from "../delivery/delivery-world.ts";
import { keyOf } from "../support/numbered.ts";
import { EventReader } from "./http/event-reader.ts";
import { get, post, put } from "./http/exchanges.ts";
import { HttpWorld, base64 } from "./http/http-world.ts";
import { advertised } from "./ports.ts";
import { TestServer } from "./test-server.ts";

const patience = { beatMs: 20, silentBeats: 8, connectMs: 150, unreachableMs: 300, outcomeMs: 600 };

suite("through a node without any replica", () => {
  test("a gateway serves records, record lists and task streams over HTTP", async () => {
    await using http = await HttpWorld.start({ gateway: true });
    await http.good({ method: "PUT", path: "/v1/records/Ёж", bytes: "value" }, 201);
    assert.equal((await http.good(get("/v1/records/Ёж"))).bytes.toString(), "value");
    assert.deepEqual((await http.good(get("/v1/records"))).json, { cursor: 0, keys: ["Ёж"] });
    await http.problem(get("/v1/records/none?consistency=local"), "NOTFOUND", 404);
    await http.problem(get("/v1/queues/jobs/tasks?credit=1"), "NOQUEUE", 404);
    await http.problem(get("/v1/sessions/due?kinds=none&credit=1"), "NOKIND");
    await http.good(put("/v1/queues/jobs"), 201);
    const reader = await EventReader.open(await http.listen(), "/v1/queues/jobs/tasks?credit=1");
    assert.equal((await reader.next()).event, "subscription");
    await http.good(post("/v1/queues/jobs/tasks", { payload: base64("job") }), 201);
    const tasks = (await reader.next()).data as { payload: string }[];
    reader.close();
    assert.deepEqual(pluck(tasks, "payload"), [base64("job")]);
  });

  for (const way of ways)
    test(`a gateway serves blocking pops and complete lists to the library ${way}`, async () => {
      await using here = await world(way, { gateway: true });
      const names = ["a", "b", "c", "d", "e"];
      for (const name of names) await here.db.queue(name).create();
      assert.deepEqual(pluck(await here.db.queues(), "queue"), names);
      const jobs = here.db.queue("a");
      const popped = jobs.pop({ wait: "10s" });
      const { task } = await jobs.push("job");
      assert.equal(must(await popped).task, task);
      await must(await popped).ack();
      assert.deepEqual(await jobs.count(), noTasks);
    });

  test("a gateway serves the Warehouse commands to the REPL", async () => {
    await using server = await TestServer.start({ gateway: true, network: "simulated" });
    const { clock, network } = server;
    const options = { clock, network, random: new SeededRandom(1), addresses: [advertised] };
    const sender = new CommandSender(
      { ...options, token: undefined, patience },
      new ClusterMessages(),
    );
    await clock.drive(sender.connected);
    const runner = new LineRunner(sender, { isTerminal: false, hasColors: false });
    const key = keyOf(1);
    const answers: string[] = [];
    for (const line of [`SET ${key} v`, `GET ${key}`, `DELETE ${key}`, `GET ${key}`]) {
      const result = await clock.drive(runner.run(Buffer.from(line)));
      answers.push(result.kind === "answered" ? String(result.answer.text) : result.kind);
    }
    await clock.drive(sender.close());
    assert.deepEqual(answers, ["Created (1 replicas)", "v", "Deleted (1 replicas)", "Not found"]);
  });

  test("a gateway posts the steps of a session to its handler until the session ends", async () => {
    await using here = await deliveryWorld({ gateway: true });
    await here.jobs.start("first");
    (await here.next()).answer({ append: "second" });
    const request = await here.next();
    assert.deepEqual(request.data["records"], [{ text: "first" }, { text: "second" }]);
    request.answer({ delete: true });
    await here.finished();
  });

  test("a gateway reports a handler's missing queue once, and recovers when it is created", async () => {
    await using here = await deliveryWorld({ gateway: true });
    const isUp = (): boolean => must(here.deliveries.status()[1]).up;
    const reports = (): string[] => here.warnings.filter((line) => line.includes("mails"));
    await until(() => reports().length > 0, "the missing queue was reported");
    await sleep(3 * limits.probeMinMs);
    assert.deepEqual([reports().length, isUp()], [1, false]);
    await here.db.queue("mails").create();
    await until(isUp, "the handler is up");
  });
});
