/** The verb table is consistent, and the node enforces the limits that it states. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { detached } from "../../src/machines/owner.ts";
import { partitionVerbs, verbs, responseNames } from "../../src/protocol/verbs/verbs.ts";
import { exampleOf, jsonSchemaOf } from "../../src/server/http/json-schema.ts";
import { fromWire } from "../../src/server/http/wire.ts";
import { RequestsWorld, codeOf } from "../node/requests/requests-world.ts";

suite("the verb table", () => {
  test("no response field is both text and bytes, because clients decode fields by name", () => {
    const types = ["text", "json", "choice", "queue", "session", "kind"] as const;
    const texts = types.flatMap((type) => [...responseNames(type)]);
    for (const name of [...responseNames("bytes"), ...responseNames("int64")])
      assert.ok(!texts.includes(name), name);
  });

  test("the options of a verb have distinct keywords", () => {
    for (const verb of partitionVerbs) {
      // The number of a task is the only argument that an option can replace.
      const words = verbs[verb].fields
        .filter(({ optional, name, word }) => optional && (word ?? name) !== "task")
        .map(({ word }) => word);
      assert.equal(new Set([...words, undefined, "REQUEST"]).size, words.length + 2, verb);
    }
  });

  test("the node itself rejects every out-of-range number, without the HTTP schemas", async () => {
    const world = await RequestsWorld.open();
    await world.call("queue.create", { queue: "emails", keepMs: 60_000 }, detached);
    const taken: string[] = [];
    for (const verb of partitionVerbs) {
      const json = exampleOf(jsonSchemaOf(verbs[verb].request)) as Record<string, unknown>;
      const { fields } = verbs[verb];
      for (const { name, optional } of fields) if (optional === true) delete json[name];
      const request = fromWire(verbs[verb].request, json);
      for (const { name, type, min = 0, max = 2 ** 53, code = "BADVALUE" } of fields)
        for (const value of type === "count" || type === "duration" ? [min - 1, max + 1] : []) {
          const answer = codeOf(world.call(verb, { ...request, [name]: value }, detached));
          const got = await Promise.race([answer, world.clock.advance(0).then(() => "waits")]);
          if (got !== code) taken.push(`${verb} ${name} ${value}: ${got}`);
        }
    }
    await world.stop();
    assert.deepEqual(taken, []);
  });
});
