/** The routes for dashboards. Their rules are tested in test/server/status/overview.test.ts. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { NodeStatus } from "../../../src/protocol/node-status.ts";
import { tokenOf } from "../ports.ts";
import { get, post, put, suiteNode } from "./exchanges.ts";
import { HttpWorld } from "./http-world.ts";

suite("HTTP: reads for dashboards", () => {
  const { world, check, play } = suiteNode();
  const status = async (query: string) =>
    (await world().good(get(`/v1/status${query}`))).json as NodeStatus;

  test("/v1/status omits the queues or adds the placement on request", async () => {
    await check(post("/v1/queue.create", { queue: "emails" }), 200);
    const usual = await status("?cache=17");
    assert.deepEqual([usual.queues?.length, usual.token], [1, undefined]);
    const { queues, placement } = await status("?queues=false&placement=true");
    assert.deepEqual([queues, placement?.partitions.length], [undefined, 4]);
  });

  test("/v1/status shows the name and role of the request's token", async () => {
    await using secured = await HttpWorld.start({ tokens: [tokenOf("wall", "read", "secret")] });
    const { json } = await secured.good(get("/v1/status", { authorization: "Bearer secret" }));
    assert.deepEqual((json as NodeStatus).token, { name: "wall", role: "read" });
  });

  test("records can be listed by a glob pattern, and record.get returns the expiry", async () => {
    await check(put("/v1/records/größe:1?expiryMs=1h", "x"), 201);
    await check(put("/v1/records/other", "x"), 201);
    await check(get("/v1/records?match=größe:*"), 200, '{"cursor":0,"keys":["größe:1"]}');
    const expiryOf = async (key: string) => {
      const { json } = await check(post("/v1/record.get", { key }), 200);
      return (json as { expiresAtMs?: number }).expiresAtMs;
    };
    assert.ok(Number(await expiryOf("größe:1")) > (await status("")).timeMs);
    assert.equal(await expiryOf("other"), undefined);
  });

  test("queue search and activity return their documented fields and reject bad parameters", async () => {
    await check(post("/v1/queue.create", { queue: "Invoices" }), 200);
    const queues = [{ queue: "Invoices", unattended: false }];
    await play([
      [get("/v1/queue-search?match=inv&sort=bytes&reverse=true"), 200, { total: 1, queues }],
      [get("/v1/queue-search?sort=size"), "400 BADVALUE", /sort is "size"; it must be one of name/],
      [get("/v1/queue-search?count=0"), "400 BADVALUE", /count is 0/],
      [get("/v1/activity?sinceMs=0"), 200, { intervalMs: 10_000 }],
      [get("/v1/activity?sinceMs=today"), "400 BADVALUE", /sinceMs is "today"/],
    ]);
  });
});
