/** Back pressure (P8): a burst of writes is delayed, and a slow reader blocks no other client. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { detached } from "../../../src/machines/owner.ts";
import { keyOf } from "../../support/numbered.ts";
import { TestServer, type Wire, request } from "../test-server.ts";

/** Adds load until the node has capacity for only this many operations. */
function leaveRoomFor(server: TestServer, operations: number): void {
  server.node.load.operations += limits.pipelineMaxOperations - operations;
}

const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

const buffered = (wires: readonly Wire[]): number =>
  wires.reduce((sum, { bufferedBytes }) => sum + bufferedBytes, 0);

suite("a burst is delayed, not rejected (P8)", () => {
  const connections = 50;
  const each = 40;
  const room = 100;

  const bursts: readonly {
    name: string;
    text: (wire: number, i: number) => string;
    answer: RegExp;
    /** The maximum number of operations in one request. */
    operations?: number;
  }[] = [
    {
      name: "SET",
      text: (wire, i) => request("SET", keyOf(wire * each + i), "x"),
      answer: /^(\+OK\r\n){40}$/,
    },
    {
      name: "line protocol SET",
      text: (wire, i) => `SET ${keyOf(wire * each + i)} x\n`,
      answer: /^(Created \(1 replicas\)\n){40}$/,
    },
    {
      name: "QUEUE.PUSH",
      text: () => request("QUEUE.PUSH", "default", "task"),
      answer: /^(\*4\r\n\$4\r\ntask\r\n:\d+\r\n\$9\r\nduplicate\r\n:0\r\n){40}$/,
    },
    {
      name: "MULTI",
      text: (_, i) => request("MULTI") + request("SET", `{m}${keyOf(i)}`, "x") + request("EXEC"),
      answer: /^(\+OK\r\n\+QUEUED\r\n\*1\r\n\+OK\r\n){40}$/,
    },
    {
      name: "multi-key DEL",
      text: (_, i) => request("DEL", ...times(20, (k) => keyOf(i * 20 + k))),
      answer: /^(:0\r\n){40}$/,
      operations: 20,
    },
  ];
  for (const { name, text, answer, operations = 1 } of bursts) {
    test(`a burst of ${name} from ${connections} connections completes within the in-flight limit`, async () => {
      await using server = await TestServer.start();
      leaveRoomFor(server, room);
      const idle = server.node.load.operations;
      const wires = times(connections, () => server.connect());
      let most = 0;
      for (const [n, wire] of wires.entries()) {
        wire.send(times(each, (i) => text(n, i)).join(""));
        most = Math.max(most, server.node.load.operations - idle);
      }
      assert.ok(most > room, "the burst exceeds the capacity");
      assert.ok(most <= room + 1 + operations, `${most} operations in flight`);
      assert.ok(wires.at(-1)?.paused, "a connection without capacity is paused");
      await server.clock.settle();
      for (const wire of wires) {
        assert.match(wire.take(), answer);
        assert.equal(wire.paused, false);
      }
      assert.equal(server.node.load.operations, idle);
      assert.equal(server.node.requests.capacity.waiting, 0);
    });
  }

  test("HTTP and embedded calls also wait for capacity, and an aborted call is not executed", async () => {
    await using server = await TestServer.start();
    leaveRoomFor(server, room);
    const { requests } = server.node;
    const push = { queue: "default", payload: Buffer.from("x") };
    const done = times(1_000, () => requests.call("queue.push", push, { owner: detached }));
    const giveUp = new AbortController();
    const { signal } = giveUp;
    const given = requests.call("queue.push", push, { owner: detached, signal });
    const group = requests.atomic([{ verb: "queue.push", request: push }], { owner: detached });
    await Promise.resolve();
    giveUp.abort(new Error("enough"));
    await assert.rejects(server.clock.drive(given), /enough/);
    const tasks = await server.clock.drive(Promise.all(done));
    assert.equal(new Set(tasks.map(({ task }) => task)).size, 1_000);
    await server.clock.drive(group);
    const { waiting } = await server.clock.drive(
      requests.call("queue.count", { queue: "default" }, { owner: detached }),
    );
    assert.equal(waiting, 1_001, "the aborted push was not executed");
  });

  for (const gateway of [false, true])
    test(`reads proceed while writes wait for capacity, and a stop fails the waiting writes${gateway ? " at a node without any replica" : ""}`, async () => {
      const server = await TestServer.start({ gateway });
      leaveRoomFor(server, -1);
      const [writer, reader] = [server.connect(), server.connect()];
      assert.equal(await writer.call("SET", keyOf(1), "x"), "");
      assert.equal(await reader.call("GET", keyOf(1)), "$-1\r\n");
      const call = server.node.requests.call(
        "queue.push",
        { queue: "default", payload: Buffer.from("x") },
        { owner: detached },
      );
      const refused = assert.rejects(call, /SHUTTINGDOWN|the node is stopping/);
      await server.stop();
      await refused;
      assert.match(writer.take(), /^-SHUTTINGDOWN /);
    });
});

suite("unread replies (P8)", () => {
  const unreadMaxBytes = 8_000_000;
  const value = "v".repeat(limits.valueMaxBytes);
  const get = request("GET", keyOf(1));

  async function start(): Promise<TestServer> {
    const server = await TestServer.start({ unreadMaxBytes });
    await server.connect().call("SET", keyOf(1), value);
    return server;
  }

  test("stalled clients share one buffer limit and get disconnected, while others are served", async () => {
    await using server = await start();
    const reader = server.connect();
    await reader.call("PING");
    const sleepers = times(40, () => server.connect());
    for (const wire of sleepers) {
      wire.stalled = true;
      wire.send(get.repeat(5));
    }
    await server.clock.settle();
    assert.ok(buffered(sleepers) <= unreadMaxBytes, `${buffered(sleepers)} bytes are not read`);
    for (let second = 0; second < 60; second++) {
      const answer = await reader.ask(get);
      assert.equal(answer.length, value.length + 12, `second ${second}`);
      await server.clock.advanceSettled(1_000);
      const open = sleepers.filter(({ state }) => state === "open");
      assert.ok(buffered(open) <= unreadMaxBytes, `${buffered(open)} bytes are not read`);
    }
    assert.ok(
      sleepers.some(({ state }) => state === "destroyed"),
      "a stalled client is disconnected while others wait",
    );
    for (const wire of sleepers) if (wire.state === "open") wire.hangUp();
    assert.equal(server.context.unread.bytes, 0);
  });

  test("a queued read waits while other clients' unread replies fill the buffer limit", async () => {
    await using server = await start();
    const late = server.connect();
    await late.deliver(request("QUEUE.POP", "default", "WAIT", "1") + get);
    const sleepers = times(8, () => server.connect());
    for (const wire of [late, ...sleepers]) wire.stalled = true;
    for (const wire of sleepers) await wire.deliver(get);
    await server.clock.advanceSettled(2_000);
    assert.equal(late.take(), "*2\r\n$5\r\ntasks\r\n*0\r\n");
    for (const wire of sleepers) wire.hangUp();
    await server.clock.advanceSettled(1_000);
    assert.equal(late.take().length, value.length + 12);
  });

  test("a slow reader receives all its replies in order", async () => {
    await using server = await start();
    const slow = times(12, () => server.connect());
    for (const wire of slow) {
      wire.stalled = true;
      wire.send(get.repeat(3) + request("PING"));
    }
    const received = slow.map(() => "");
    for (let round = 0; round < 60; round++) {
      await server.clock.advanceSettled(1_000);
      for (const [i, wire] of slow.entries()) {
        received[i] += wire.take();
        wire.takeStalled();
        wire.stalled = true;
      }
    }
    const whole = `$${value.length}\r\n${value}\r\n`.repeat(3) + "+PONG\r\n";
    for (const each of received) assert.ok(each === whole, `${each.length} bytes came`);
  });
});
