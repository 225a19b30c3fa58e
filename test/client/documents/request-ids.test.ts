/** Request ids of document changes through the library, on every channel (P3). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { SystemRandom } from "../../../src/base/system-random.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { connect as connectHttp } from "../../../src/client/http/connect-http.ts";
import { HttpChannel } from "../../../src/client/http/http-channel.ts";
import { Truba } from "../../../src/client/truba.ts";
import { connect } from "../../../src/embedded/connect.ts";
import { pluck, until } from "../../support/checks.ts";
import { clientPort } from "../../server/ports.ts";
import { simulatedPair } from "../simulated-pair.ts";
import { TestNode } from "../test-node.ts";
import { clientOf, ways } from "../ways.ts";

const append = (value: unknown) => [{ op: "add", path: "/-", value }] as const;
const isChange = (address: string, { method }: RequestInit): boolean =>
  method === "PATCH" && !address.includes("dry-run");
const offline = new TypeError("Failed to fetch");

/** Creates an HTTP client whose first patch, or its response, is lost while its clock jumps. */
async function lossyClient(
  node: TestNode,
  loss: { applied: boolean; jumpMs: number },
  timeout = 10_000,
) {
  const clock = new SystemClock();
  let patches = 0;
  clock.wallMs = () => Date.now() + (patches > 0 ? loss.jumpMs : 0);
  const channel = new HttpChannel({
    clock,
    url: await node.httpUrl(),
    async fetch(address, init) {
      // The node has dropped the id by now, so a lookup or a resend does not find it.
      const { "idempotency-key": _, ...headers } = init.headers as Record<string, string>;
      if (patches > 0 && loss.jumpMs > 0) return fetch(address, { ...init, headers });
      if (!isChange(address, init) || patches++ > 0) return fetch(address, init);
      if (loss.applied) await fetch(address, init);
      throw offline;
    },
  });
  return {
    channel,
    db: new Truba(channel, { clock, random: new SystemRandom() }, { timeout }),
  };
}

suite("request ids of document changes in the library", () => {
  test("P3: a change is applied once when its id is repeated on any channel", async () => {
    await using node = await TestNode.start();
    for (const way of ways) {
      await using db = await clientOf(node, way);
      const list = db.document("list");
      const created = await list.put([], { requestId: "create", ifHash: "none" });
      const paid = await list.patch(append("pay"), { requestId: "pay" });
      assert.deepEqual([created.id, paid.id, (await list.get()).value], [1, 2, ["pay"]], way);
      await assert.rejects(list.patch(append("ship"), { requestId: "pay" }), {
        code: "REQUESTREUSED",
      });
      await assert.rejects(list.put([], { requestId: "a b" }), { code: "BADVALUE" });
    }
  });

  test("P3: over RESP, patches with ids survive broken connections and are applied once", async () => {
    await using pair = await simulatedPair(1);
    const { db, clock, cut } = pair;
    const list = db.document("list");
    await clock.drive(list.put([]));
    const numbers = Array.from({ length: 40 }, (_, n) => n);
    for (const n of numbers) {
      const patched = list.patch(append(n), { requestId: `id-${n}` });
      await clock.advanceSettled(n % 8);
      cut();
      assert.equal((await clock.drive(patched, { maxMs: 60_000 })).id, n + 2);
    }
    assert.deepEqual((await clock.drive(list.get())).value, numbers);
  });

  test("over RESP, a change without an id does not overtake an earlier one with an id", async () => {
    await using node = await TestNode.start();
    await using db = await connect(node.address);
    const list = db.document("list");
    await list.put([]);
    await Promise.all([list.patch(append(1), { requestId: "a" }), list.patch(append(2))]);
    assert.deepEqual((await list.get()).value, [1, 2]);
  });

  test("P3: over RESP, a change that a lost node may hold is not sent to another node", async () => {
    await using pair = await simulatedPair(1, { hosts: ["node", "other"], timeout: 5_000 });
    const { db, clock, network, server } = pair;
    await pair.jobs();
    // A second port of the same node stands in for a node that has not received the change.
    const other = clientPort(server.context);
    await clock.drive(other.listen(network.host("other"), { host: "other", port: 8_765 }));
    network.partitionOneWay("client", "node");
    const patched = db.document("list").put([], { requestId: "a" });
    const refused = assert.rejects(patched, { code: "UNKNOWNOUTCOME" });
    network.host("node").kill();
    await clock.drive(refused, { maxMs: 60_000 });
    assert.deepEqual(server.node.documents.list(), ["default"]);
    await clock.drive(db.document("list").put([]));
    await clock.drive(other.close());
  });

  test("P3: over HTTP, a patch is not resent while the client is switching nodes", async () => {
    await using first = await TestNode.start();
    await using second = await TestNode.start();
    const urls = [await first.httpUrl(), await second.httpUrl()] as const;
    const patches: string[] = [];
    let switching: "no" | "held" | "yes" = "no";
    await using db: Truba = await connectHttp(urls.join(), {
      timeout: 1_500,
      async fetch(address, init) {
        if (isChange(address, init) && patches.push(address) === 1) throw offline;
        if (address.endsWith("/v1/queue.list")) throw offline;
        if (address.startsWith(urls[1]) && switching === "no") throw offline;
        if (address.includes("dry-run") && switching === "no") {
          switching = "yes";
          db.queues().catch(() => {});
          await until(() => switching === "held", "the client asks the second node");
        } else if (address.startsWith(urls[1]) && switching === "yes") {
          switching = "held";
          await new Promise((resolve) => setTimeout(resolve, 150));
        }
        const response = await fetch(address, init);
        if (!address.endsWith("/v1/status")) return response;
        return Response.json({ ...((await response.json()) as object), clusterId: "13" });
      },
    });
    const patched = db.document("default").patch([{ op: "add", path: "/a", value: 1 }]);
    await assert.rejects(patched, { code: "UNKNOWNOUTCOME", message: /could apply it twice/ });
    assert.equal(patches.length, 1);
  });

  for (const jumpMs of [0, 3_600_000])
    for (const applied of [true, false])
      test(`P3: a patch over HTTP is applied once if its ${applied ? "response" : "request"} is lost and ${jumpMs} ms pass`, async () => {
        await using node = await TestNode.start();
        await using db = (await lossyClient(node, { applied, jumpMs })).db;
        const list = db.document("list");
        await list.put([]);
        const { id, hash } = await list.patch(append("pay"));
        const now = await list.get();
        assert.deepEqual([id, hash, now.value], [2, now.hash, ["pay"]]);
        assert.deepEqual((await list.history()).transactions[1]?.operations, append("pay"));
      });

  test("P8: changes beyond the limit of writes in flight wait their turn, in order", async () => {
    await using node = await TestNode.start();
    await using db = await connect(node.address);
    const list = db.document("list");
    await list.put([]);
    const numbers = Array.from({ length: 40 }, (_, n) => n);
    await withLimits({ clientWritesMaxCount: 4, clientPendingMaxCount: 16 }, async () => {
      await Promise.all(numbers.map((n) => list.patch(append(n))));
    });
    assert.deepEqual((await list.get()).value, numbers);
  });

  test("history hides request ids generated by the 0.4.0 library, but shows user ids", async () => {
    await using node = await TestNode.start();
    await using db = await clientOf(node, "in process");
    const operation = { op: "add", path: "/a", value: 1 };
    for (const request of ["~abcdefghijklmnop~1~0", "mine"])
      await db.document("default").patch(JSON.stringify([{ ...operation, request }]));
    const { transactions } = await db.document("default").history();
    assert.deepEqual(pluck(transactions, "operations").flat(), [
      operation,
      { ...operation, request: "mine" },
    ]);
  });

  test("P8: user-chosen ids can fill the request index, but completed library ids cannot", async () => {
    await using node = await TestNode.start();
    await using db = await clientOf(node, "over HTTP");
    const list = db.document("list");
    await list.put([]);
    await withLimits({ documentKeysMaxCount: 8 }, async () => {
      for (let n = 0; n < 20; n++) await list.patch(append(n));
      const { documents } = node.node;
      const fill = async (): Promise<void> => {
        for (let n = 0; n < 9; n++) await documents.put("list", "1", { requestId: `${n}` });
      };
      await assert.rejects(fill, { code: "OVERLOADED" });
    });
  });
});
