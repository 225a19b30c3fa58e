/**
 * A document change may lack a request id, so a stopping node must report that it was not applied.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { simulatedPair } from "./simulated-pair.ts";

suite("a document change in flight while the node closes the connection", () => {
  for (const [title, isDrained, code] of [
    ["a change in flight is safe to resend if the node was drained", true, "NOCONNECTION"],
    [
      "a change in flight has an unknown outcome if the node could still apply it",
      false,
      "UNKNOWNOUTCOME",
    ],
  ] as const)
    test(title, async () => {
      await using pair = await simulatedPair(1, { timeout: 5_000 });
      const { clock, network, port, db, server } = pair;
      await pair.jobs();
      if (isDrained) await clock.drive(server.node.drain());
      network.partitionOneWay("client", "node");
      const refused = assert.rejects(db.document("default").put({ a: 1 }), { code });
      await clock.advanceSettled(10);
      await clock.drive(port.close());
      await clock.drive(port.stop());
      network.healAll();
      await clock.drive(refused);
    });
});
