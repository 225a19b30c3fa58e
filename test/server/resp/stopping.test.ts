/** A drained member still accepts reads, so one may be pending when its client port stops. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { type MemberClient, oneLine, withFollower } from "../member-clients.ts";
import { request } from "../test-server.ts";
import type { Machines } from "../../cluster/machines.ts";

/** Stops the port just after a read and a document change. Returns what the client receives. */
async function stopAfterRead({ port, wire }: MemberClient, { time }: Machines) {
  wire.send(request("GET", "a") + request("DOC.PUT", "default", "1"));
  await time.drive(port.close().then(() => port.stop()));
  return oneLine(wire.take());
}

suite("the stop of a member's client port", () => {
  test("a pending read gets its reply, and so does the rejected change after it", () =>
    withFollower(async ({ follower, cluster }) => {
      await follower.ask("HELLO 3; SUBSCRIPTION.NOTICES; SET a old");
      await cluster.time.drive(follower.host.node.drain());
      const said = await stopAfterRead(follower, cluster);
      assert.match(said, /^old -SHUTTINGDOWN .* >1 truba\.closing$/);
    }));

  test("a read that cannot finish does not prevent the stop, and no close is announced", () =>
    withFollower(async ({ follower, cluster }) => {
      await follower.ask("HELLO 3; SUBSCRIPTION.NOTICES");
      await cluster.time.drive(follower.host.node.drain());
      follower.host.cutOff = true;
      assert.equal(await stopAfterRead(follower, cluster), "");
      assert.notEqual(follower.wire.state, "open");
    }));
});
