/** Frames between nodes survive any fragmentation, and garbage closes only its own connection. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { checksum } from "../../../src/base/checksum.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { FrameReader, FrameWriter, sectionKinds } from "../../../src/cluster/links/frames.ts";
import { dial } from "../../../src/cluster/links/link.ts";
import { threeNodes } from "../machines.ts";

suite("cluster: frames", () => {
  test("encodes a frame in the documented byte layout", () => {
    const writer = new FrameWriter();
    writer.add(sectionKinds.ping, 3, Buffer.from("7"));
    const frame = writer.take();
    assert.equal(frame.toString("hex", 0, 4), "09000000");
    assert.equal(frame.readUInt32LE(4), checksum(frame.subarray(8)));
    assert.equal(frame.toString("hex", 8), "050003000100000037");
  });

  test("reads sections intact and in order, however the bytes are split", () => {
    const bodies = [0, 1, 70_000, 9, 65_520, 0].map((bytes, at) => Buffer.alloc(bytes, at));
    const writer = new FrameWriter();
    const frames = bodies.flatMap((body, at) => {
      writer.add(sectionKinds.piece, at, body);
      return at % 2 === 1 ? [writer.take()] : [];
    });
    const bytes = Buffer.concat(frames);
    for (const step of [1, 7, 4_096, bytes.length]) {
      const read: Buffer[] = [];
      const reader = new FrameReader((_kind, at, body) => (read[at] = body));
      for (let at = 0; at < bytes.length; at += step) reader.push(bytes.subarray(at, at + step));
      assert.deepEqual(read, bodies);
    }
  });

  test("a corrupted frame yields no section; with a matching checksum it throws only coded errors", () => {
    const random = new SeededRandom(1);
    const writer = new FrameWriter();
    for (let round = 0; round < 10_000; round++) {
      writer.add(sectionKinds.file, 0, Buffer.from("name"));
      writer.add(sectionKinds.end, 0, Buffer.alloc(0));
      const frame = writer.take();
      const at = randomBelow(random, frame.length);
      frame[at] = frame.readUInt8(at) ^ (1 + randomBelow(random, 255));
      const hasValidChecksum = round % 2 === 0;
      if (hasValidChecksum) frame.writeUInt32LE(checksum(frame.subarray(8)), 4);
      try {
        new FrameReader(() => assert.ok(hasValidChecksum)).push(frame);
      } catch (error) {
        assert.ok(error instanceof TrubaError, String(error));
      }
    }
  });

  test("a malformed section closes its link, and the cluster keeps serving", async () => {
    const { world, a, c } = await threeNodes();
    const { clusterId: cluster } = a.node.identity;
    const self = { ...a.node.build, cluster, from: 9, run: 9, to: 0, roster: 0, secret: "" };
    const parts = { network: world.network, clock: world.time };
    for (const purpose of ["link", "checkpoint"]) {
      for (const kind of [sectionKinds.raft, sectionKinds.status, sectionKinds.roster, 99]) {
        const { link } = await world.time.drive(dial(parts, a.address, { ...self, purpose }));
        link.send(kind, '{"version": 99}');
        await world.within(20, () => link.isClosed);
      }
    }
    assert.ok(a.leads);
    assert.equal(await c.get("key"), "first");
  });
});
