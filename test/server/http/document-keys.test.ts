/** `Idempotency-Key` on document changes (P3). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Accepted } from "../../../src/documents/vocabulary.ts";
import { TestServer } from "../test-server.ts";
import { post } from "./exchanges.ts";
import { type Asked, HttpWorld } from "./http-world.ts";

const path = "/v1/documents/list";
const append = (value: string) => [{ op: "add", path: "/-", value }];

function patch(key: string, value: string): Asked {
  const headers = { "content-type": "application/json-patch+json", "idempotency-key": key };
  return { method: "PATCH", path, headers, json: append(value) };
}

suite("document changes with an Idempotency-Key", () => {
  test("P3: repeated document changes, even concurrent ones, return the first transaction", async () => {
    await using world = await HttpWorld.start();
    // A rejected request does not use up its key.
    const stale = patch("a", "pay");
    await world.problem(
      { ...stale, headers: { ...stale.headers, "if-match": "*" } },
      "HASHCONFLICT",
    );
    const put = { method: "PUT", path, headers: { "idempotency-key": "new" }, json: [] };
    await world.good(put, 201);
    const answers = await Promise.all(
      ["a", '"a"', "a"].map((key) => world.good(patch(key, "pay"))),
    );
    assert.equal(new Set(answers.map(({ json }) => (json as Accepted).id)).size, 1);
    await world.good(patch("b", "pay"));
    await world.good({ ...put, path: `${path}?wait=stable` });
    await world.problem(patch("a", "ship"), "REQUESTREUSED");
    assert.deepEqual((await world.good({ method: "GET", path })).json, ["pay", "pay"]);
  });

  test("P3: POST /v1/doc.* and the REST routes share their idempotency keys", async () => {
    await using world = await HttpWorld.start();
    const document = "list";
    const verb = (name: string, fields: object, key?: string): Asked =>
      post(`/v1/doc.${name}`, { document, ...fields }, key ? { "idempotency-key": key } : {});
    const idOf = async (asked: Asked) => ((await world.good(asked)).json as Accepted).id;
    const pay = { patch: JSON.stringify(append("pay")) };
    assert.equal(await idOf(verb("put", { value: "[]" }, "new")), 1);
    assert.equal(
      await idOf({ method: "PUT", path, headers: { "idempotency-key": "new" }, json: [] }),
      1,
    );
    assert.deepEqual([await idOf(patch("a", "pay")), await idOf(verb("patch", pay, "a"))], [2, 2]);
    await world.problem(verb("patch", pay, "new"), "REQUESTREUSED");
    await world.problem(verb("patch", { ...pay, requestId: "a" }), "BADVALUE");
    await world.problem(verb("patch", { ...pay, ifHash: "none" }), "HASHCONFLICT");
    await world.problem(verb("patch", { patch: '[{"op":"remove","path":"/7"}]' }), "PATCHFAILED");
    await world.problem(verb("get", { document: "absent" }), "NODOCUMENT");
    await world.problem(verb("evict", { source: "nobody" }), "NOMEMBER");
    assert.equal(((await world.good(verb("get", {}))).json as { text: string }).text, '["pay"]');
    for (const name of ["history", "conflicts"]) {
      const rest = await world.good({ method: "GET", path: `${path}/${name}` });
      assert.deepEqual((await world.good(verb(name, {}))).json, rest.json);
    }
    await world.good(verb("status", {}));
    const listed = await world.good({ method: "POST", path: "/v1/doc.list" });
    assert.deepEqual(listed.json, { names: ["default", "list"] });
    const roles = world.routes.filter(({ id }) => id?.startsWith("doc.")).map(({ role }) => role);
    assert.equal(roles.join(" "), "read write write read read read read admin");
  });

  test("P3: an idempotency key survives a restart and more than a page of later changes", async () => {
    await using server = await TestServer.start();
    const { clock } = server;
    const pay = async (): Promise<number | undefined> => {
      const text = JSON.stringify(append("pay"));
      return (await clock.drive(server.node.documents.patch("list", text, { requestId: "a" }))).id;
    };
    const other = () => server.node.documents.patch("list", JSON.stringify(append("other")));
    await clock.drive(server.node.documents.put("list", "[]"));
    await clock.drive(Promise.all(Array.from({ length: 1_100 }, other)));
    const first = await pay();
    assert.ok(first !== undefined);
    await clock.drive(Promise.all(Array.from({ length: 1_100 }, other)));
    await clock.drive(server.node.checkpoint());
    await server.restart();
    assert.equal(await pay(), first);
  });
});
