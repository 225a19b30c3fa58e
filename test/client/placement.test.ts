/** TRUBA.PLACEMENT on a standalone node, with either engine. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { NodeNetwork } from "../../src/base/network/node-network.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { parseAddress } from "../../src/base/network/addresses.ts";
import { LogTime } from "../../src/base/time/log-time.ts";
import { RespLink } from "../../src/client/resp/resp-link.ts";
import { responseIn } from "../../src/client/resp/resp-responses.ts";
import type { PlacementTable } from "../../src/protocol/placement-table.ts";
import { TestNode } from "./test-node.ts";

suite("the placement table of one node", () => {
  test("a standalone node hosts every partition, and its heartbeat does not enable routing", async () => {
    await using node = await TestNode.start({ partitions: 2, gateway: false });
    const clock = new SystemClock({ keepsAlive: true });
    const link = await RespLink.open({
      network: new NodeNetwork(),
      clock,
      time: new LogTime(clock),
      address: parseAddress(node.address),
      token: undefined,
      name: undefined,
      patience: { connectMs: 5_000, beatMs: Infinity, silentBeats: 1 },
      owner: { refused() {}, lost() {} },
    });
    const table = responseIn((await link.ask(["TRUBA.PLACEMENT"])) ?? null) as PlacementTable;
    await link.close();
    const addresses = link.heartbeat?.nodes.map(({ address }) => address);
    assert.equal(addresses?.length, 1);
    assert.equal(table.partitions, 2);
    assert.deepEqual(
      table.nodes.map((nodes) => nodes.map(({ address }) => address)),
      [addresses, addresses],
    );
    assert.equal(link.heartbeat?.placement, undefined);
  });
});
