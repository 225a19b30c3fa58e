/** Idle partitions cost next to nothing on the links between nodes. */
import assert from "node:assert/strict";
import { suite, test, type TestContext } from "node:test";
import { SimulatedConnection } from "../../../simulator/simulated-connection.ts";
import { RepeatReader, RepeatWriter } from "../../../src/cluster/links/heartbeat-repeats.ts";
import { decodeMessage, encodeMessage } from "../../../src/raft/message-codec.ts";
import { type Message, messageTypes } from "../../../src/raft/vocabulary.ts";
import { type Machines, emptyCluster } from "../machines.ts";

/** What all nodes send in an idle second. No leader may change meanwhile. */
async function idleSecond(context: TestContext, world: Machines) {
  const terms = () => world.all.map(({ node }) => node.raftGroups.map((group) => group?.raft.term));
  await world.pass(4_000);
  const before = terms();
  const { mock } = context.mock.method(SimulatedConnection.prototype, "writeBytes");
  await world.pass(2_000);
  const sizes = mock.calls.map((call) => call.arguments[0].length);
  mock.restore();
  assert.deepEqual(terms(), before);
  return { frames: sizes.length / 2, bytes: sizes.reduce((sum, size) => sum + size) / 2 };
}

suite("an idle cluster", () => {
  test("sends hardly more for 16 partitions than for one", async (context) => {
    const one = await idleSecond(context, await emptyCluster({ placement: "spread" }));
    const world = await emptyCluster({ placement: "spread", partitions: 16 });
    const many = await idleSecond(context, world);
    assert.ok(many.frames <= one.frames, `${many.frames} frames, and ${one.frames} for one`);
    assert.ok(many.bytes < 1.1 * one.bytes, `${many.bytes} bytes, and ${one.bytes} for one`);
    assert.ok(many.bytes < 2_500, `${many.bytes} bytes`);
  });
});

suite("repeated heartbeats", () => {
  const heartbeat: Message = {
    ...decodeMessage(Buffer.concat([Buffer.of(1, messageTypes.heartbeat), Buffer.alloc(86)])),
    from: 1,
    to: 2,
    term: 3,
  };

  test("the reader expands a bitmap to the messages that the writer left out", () => {
    const [writer, reader] = [new RepeatWriter(), new RepeatReader()];
    const sent = [0, 9, 1_023].map((id) => [id, { ...heartbeat, commit: id }] as const);
    for (const [id, message] of sent) {
      assert.equal(writer.maybeAdd(id, message), false);
      reader.note(id, encodeMessage(message));
    }
    for (const [id, message] of sent) assert.equal(writer.maybeAdd(id, { ...message }), true);
    const bitmap = writer.take();
    const received: unknown[] = [];
    reader.expand(bitmap, (id, encoded) => received.push([id, decodeMessage(encoded)]));
    assert.deepEqual(received, sent);
    assert.equal(bitmap.toString("hex", 0, 3), "010200");
    assert.ok(writer.isEmpty);
  });

  test("a heartbeat that differs in any field is sent in full, as is any other message", () => {
    const changes = ["from", "to", "term", "commit", "context", "trimLimit"].map((field) => ({
      [field]: 7,
    }));
    for (const change of [...changes, { type: messageTypes.heartbeatResponse }]) {
      const writer = new RepeatWriter();
      writer.maybeAdd(0, heartbeat);
      assert.equal(writer.maybeAdd(0, { ...heartbeat, ...change }), false);
    }
    const writer = new RepeatWriter();
    const append = { ...heartbeat, type: messageTypes.append };
    assert.deepEqual([writer.maybeAdd(0, append), writer.maybeAdd(0, append)], [false, false]);
  });

  test("a repeat without an original is rejected", () => {
    assert.throws(() => new RepeatReader().expand(Buffer.of(4), () => {}), {
      code: "DATADAMAGED",
      message: /partition 2/,
    });
  });
});
