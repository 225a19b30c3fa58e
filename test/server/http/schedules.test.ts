import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { HttpWorld, base64 } from "./http-world.ts";

suite("HTTP: schedules as resources", () => {
  for (const target of ["queues/default", "sessions/kinds/checkout", "workflows/order"])
    test(`a schedule under ${target} can be created, replaced, paused, listed and deleted`, async () => {
      await using world = await HttpWorld.start();
      const path = `/v1/${target}/schedules/s`;
      const get = async (from: string) =>
        (await world.good({ method: "GET", path: from })).json as Record<string, unknown>;
      await world.good({
        method: "POST",
        path: "/v1/workflow.define",
        json: { workflow: "order" },
      });
      await world.good({ method: "PUT", path, json: { cron: "@yearly" } }, 201);
      await world.good({ method: "PUT", path, json: { atMs: "2999-01-01", text: "7" } }, 200);
      await world.good({ method: "POST", path: `${path}/pause` });
      const { payload, priority: _, placeholder: __, ...info } = await get(path);
      assert.deepEqual(
        [payload, info["state"], info["atMs"]],
        [base64("7"), "paused", Date.UTC(2999, 0)],
      );
      for (const list of ["/v1/schedules", `/v1/${target}/schedules`])
        assert.deepEqual(await get(list), { schedules: [info] });
      await world.good({ method: "DELETE", path });
      for (const method of ["GET", "DELETE"])
        assert.equal((await world.ask({ method, path })).status, 404);
    });

  test("a workflow's schedule accepts a group", async () => {
    await using world = await HttpWorld.start();
    const path = "/v1/workflows/order/schedules/nightly";
    const put = { method: "PUT", path, json: { cron: "@daily", group: "nightly" } };
    assert.match((await world.ask(put)).bytes.toString(), /or send POST \/v1\/workflow\.define"/);
    await world.good({ method: "POST", path: "/v1/workflow.define", json: { workflow: "order" } });
    await world.good(put, 201);
    const { json } = await world.good({ method: "GET", path });
    assert.equal((json as Record<string, unknown>)["group"], "nightly");
  });
});
