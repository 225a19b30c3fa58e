import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { keyOfCall } from "../../../src/protocol/workflow-history.ts";
import { world } from "../../client/ways.ts";
import { TestServer, request } from "../test-server.ts";

suite("workflows on the client port", () => {
  test("waiting for results does not use up the connection's subscriptions", async () => {
    await using here = await world("over RESP");
    const orders = here.db.workflows("order");
    await orders.start(undefined, { id: "a" });
    const count = 2 * limits.connectionSubscriptionsMaxCount;
    const results = Promise.all(Array.from({ length: count }, () => orders.result("a")));
    const worker = async () => {
      // This reply arrives after the node has seen every watch.
      await orders.get("a");
      await using _ = orders.work(() => Promise.resolve("shipped"));
      await results;
    };
    assert.deepEqual((await Promise.all([results, worker()]))[0], Array(count).fill("shipped"));
  });

  test("a stalled connection is notified that a run ended, without the result's data", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    const bytes = 600_000;
    await wire.call("HELLO", "3");
    await wire.call("WORKFLOW.DEFINE", "order");
    await wire.call("WORKFLOW.START", "order", "ID", "a");
    const taken = await wire.call("SESSION.TAKE", "workflow order");
    const [, session = "", epoch = ""] = /(\{a\}\w+)[^]*?epoch\r\n:(\d+)/.exec(taken) ?? [];
    const output = JSON.stringify("x".repeat(bytes));
    await wire.call("WORKFLOW.TURN", session, epoch, "0", "NEXT", "done", "DATA", output);
    wire.stalled = true;
    const sent = await wire.ask(request("WORKFLOW.WATCH", "order", "a", "CREDIT", "1").repeat(10));
    assert.equal(sent.match(/truba\.result/g)?.length, 10);
    assert.ok(sent.length < limits.connectionOutputPauseBytes + 2 * bytes, `${sent.length} bytes`);
    wire.hangUp();
  });

  test("a stalled reader of events is sent no more, and later learns what it missed", async () => {
    await using server = await TestServer.start();
    const [worker, reader] = [server.connect(), server.connect()];
    await worker.call("WORKFLOW.DEFINE", "order");
    await worker.call("WORKFLOW.START", "order", "ID", "a");
    const taken = await worker.call("SESSION.TAKE", "workflow order");
    const [, session, epoch] = /(\{a\}\w+)[^]*?epoch\r\n:(\d+)/.exec(taken) ?? [];
    await reader.call("HELLO", "3");
    await reader.call("WORKFLOW.FOLLOW", "order", "a", "CREDIT", "1000");
    reader.stalled = true;
    const call = keyOfCall({ type: "step", name: "ask", occurrence: 1 });
    for (let at = 0; at < 100; at++) {
      const output = [at, ["value", call, 1, `<${at}>`.padEnd(50_000)]];
      const runs = JSON.stringify([[session, Number(epoch), output]]);
      assert.match(await worker.call("WORKFLOW.EMIT", runs), /:1\r\n$/, `value ${at}`);
    }
    assert.ok(reader.take().length < 2 * limits.connectionOutputPauseBytes);
    reader.takeStalled();
    await server.clock.advanceSettled(100);
    assert.match(reader.take(), /missed\r\n:[1-9][^]*<99>/);
  });

  test("an idle node answers a request that takes several operations", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    await wire.call("WORKFLOW.DEFINE", "order");
    assert.match(await wire.call("WORKFLOW.DELETE", "order"), /deleted\r\n:1/);
    assert.match(await wire.call("WORKFLOW.DELETE", "order"), /deleted\r\n:0/);
    assert.match(await wire.call("WORKFLOW.EMIT", "[]"), /count/);
  });

  test("INFO reports runs that no worker takes, and a restart does not recount started runs", async () => {
    await using server = await TestServer.start({ gateway: false });
    await server.connect().call("WORKFLOW.START", "order", "CREATE");
    assert.equal(server.node.runCounters.of("order").started, 1);
    await server.restart();
    const line = /^truba_runs0:failed=0,blocked=0,due=1,overdue_ms=\d+,workflow=order\r$/m;
    assert.match(await server.connect().call("INFO"), line);
    assert.equal(server.node.runCounters.of("order").started, 0);
  });
});
