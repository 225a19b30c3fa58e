/** DOC.WATCH buffers nothing for a client that does not read, and sends a snapshot later (P8). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { RespPush } from "../../../src/protocol/resp/resp-reply.ts";
import { RespReplyDecoder } from "../../../src/protocol/resp/resp-reply-decoder.ts";
import { request, TestServer } from "../test-server.ts";

/** Returns the kinds of the pushed events, and the document text of the last snapshot. */
function pushed(text: string): { kinds: string[]; text: string } {
  const decoder = new RespReplyDecoder();
  decoder.push(Buffer.from(text, "latin1"));
  const kinds: string[] = [];
  let document = "";
  while (decoder.next() === "reply") {
    const { value } = decoder;
    if (!(value instanceof RespPush) || (value.items[0] as Buffer).toString() !== "truba.document")
      continue;
    const event = new Map(
      [...(value.items[2] as Map<unknown, unknown>)].map(([k, v]) => [String(k), v]),
    );
    kinds.push(String(event.get("kind")));
    if (event.has("text")) document = String(event.get("text"));
  }
  return { kinds, text: document };
}

suite("DOC.WATCH and a client that does not read", () => {
  test("a stalled watcher's output stays bounded, and it gets a snapshot when it resumes", async () => {
    await using server = await TestServer.start({ seed: 7 });
    const { clock } = server;
    const { documents } = server.context.node;
    const put = (value: unknown): Promise<unknown> =>
      clock.drive(documents.put("default", JSON.stringify(value)));
    const wire = server.connect();
    wire.send(request("HELLO", "3"));
    await wire.deliver(request("DOC.WATCH", "default"));
    assert.deepEqual(pushed(wire.take()).kinds, ["snapshot"]);
    wire.stalled = true;
    const bytes = 500_000;
    for (let n = 0; n < 40; n++) await put({ n, text: "x".repeat(bytes) });
    const sent = wire.take();
    assert.ok(pushed(sent).kinds.every((kind) => kind === "change"));
    assert.ok(sent.length > bytes, "some changes were sent");
    assert.ok(sent.length < limits.connectionOutputPauseBytes + bytes * 2, `${sent.length} bytes`);
    wire.takeStalled();
    await clock.settle();
    const then = pushed(wire.take());
    assert.deepEqual(then.kinds, ["snapshot"]);
    assert.equal((JSON.parse(then.text) as { n: number }).n, 39);
    await put({ n: 40 });
    await clock.settle();
    assert.deepEqual(pushed(wire.take()).kinds, ["change"]);
    wire.hangUp();
    await clock.settle();
  });

  test("a stalled watcher does not delay the changes sent to other connections", async () => {
    await using server = await TestServer.start({ seed: 8 });
    const { clock } = server;
    const { documents } = server.context.node;
    const [slow, quick] = [server.connect(), server.connect()];
    for (const wire of [slow, quick]) {
      await wire.ask(request("HELLO", "3") + request("DOC.WATCH", "default"));
    }
    must(slow).stalled = true;
    for (let n = 0; n < 10; n++) {
      const value = JSON.stringify({ n, text: "x".repeat(400_000) });
      await clock.drive(documents.put("default", value));
      await clock.settle();
      assert.deepEqual(pushed(must(quick).take()).kinds, ["change"], `${n}`);
    }
  });

  test("DOC.WATCH over the watcher limit gets OVERLOADED until a watch is closed", async () => {
    await using server = await TestServer.start({ seed: 9 });
    const wire = server.connect();
    wire.send(request("HELLO", "3"));
    for (let n = 0; n < limits.documentWatchersMaxCount; n++)
      wire.send(request("DOC.WATCH", `d${n}`));
    await server.clock.settle();
    wire.take();
    assert.match(await wire.call("DOC.WATCH", "more"), /-OVERLOADED /);
    assert.match(
      await wire.ask(request("SUBSCRIPTION.CLOSE", "1") + request("DOC.WATCH", "more")),
      /^:1\r\n:\d+\r\n>3/,
    );
    wire.hangUp();
    await server.clock.settle();
    const other = server.connect();
    await other.deliver(request("HELLO", "3") + request("DOC.WATCH", "default"));
    assert.deepEqual(pushed(other.take()).kinds, ["snapshot"]);
  });
});
