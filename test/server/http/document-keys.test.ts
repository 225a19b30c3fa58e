/** `Idempotency-Key` for changes of documents (P3). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Accepted } from "../../../src/documents/vocabulary.ts";
import { DocumentKeys } from "../../../src/server/http/document-keys.ts";
import { TestServer } from "../test-server.ts";
import { type Asked, HttpWorld } from "./http-world.ts";

const path = "/v1/documents/list";
const append = (value: string) => [{ op: "add", path: "/-", value }];

function patch(key: string, value: string): Asked {
  const headers = { "content-type": "application/json-patch+json", "idempotency-key": key };
  return { method: "PATCH", path, headers, json: append(value) };
}

suite("changes of documents with an Idempotency-Key", () => {
  test("P3: repeats, also at the same time, are answered with the first transaction", async () => {
    await using world = await HttpWorld.start();
    // A refusal leaves no key.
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

  test("P3: a key is known after a restart, behind more than a page of later changes", async () => {
    await using server = await TestServer.start();
    const { clock } = server;
    const pay = async (): Promise<number | undefined> => {
      const { documents } = server.node;
      const change = { name: "list", requestId: "a", operations: append("pay") };
      const changed = new DocumentKeys(documents, clock).once(change, async (text) => ({
        accepted: await documents.patch("list", text),
        made: false,
      }));
      return (await clock.drive(changed)).accepted.id;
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
