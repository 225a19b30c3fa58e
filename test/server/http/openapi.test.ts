import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { Validator } from "@seriousme/openapi-schema-validator";
import { errorCodes, errorTable } from "../../../src/base/errors.ts";
import { jsonSchemaOf } from "../../../src/server/http/json-schema.ts";
import type { OpenApiDocument } from "../../../src/server/http/openapi.ts";
import { get } from "./exchanges.ts";
import { HttpWorld } from "./http-world.ts";
import { assertMatches } from "./schema-check.ts";

suite("HTTP: /openapi.json and /api", () => {
  let world: HttpWorld;
  let document: OpenApiDocument;
  before(async () => {
    world = await HttpWorld.start();
    document = (await world.good(get("/openapi.json"))).json as OpenApiDocument;
  });
  after(() => world.stop());

  const operations = () =>
    Object.entries(document.paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, operation]) => ({
        path,
        method: method.toUpperCase(),
        operation,
      })),
    );

  test("/openapi.json validates against the OpenAPI 3.1 schema", async () => {
    const result = await new Validator().validate(structuredClone(document));
    assert.equal(result.valid, true, JSON.stringify(result.errors, undefined, 1));
    assert.equal(document.openapi, "3.1.0");
  });

  test("an integer that can exceed 32 bits has the format int64, for generated clients", () => {
    const wide: { format?: string }[] = [];
    JSON.stringify(document, (_, schema) => {
      if ([schema?.type].flat().includes("integer") && schema.maximum >= 2 ** 31) wide.push(schema);
      return schema;
    });
    assert.ok(wide.length > 100);
    assert.deepEqual(new Set(wide.map(({ format }) => format)), new Set(["int64"]));
  });

  test("/openapi.json lists exactly the routes of the route table", () => {
    const listed = new Set(operations().map(({ method, path }) => `${method} ${path}`));
    const parts = ["/page.css", "/page.js", "/icon.svg", "/openapi.json", "/api"];
    const served = world.routes.filter(({ path }) => !parts.includes(path));
    assert.deepEqual(
      [...listed].sort(),
      served.map(({ method, path }) => `${method} ${path}`).sort(),
    );
    const ids = operations().map(({ operation }) => operation.operationId);
    assert.equal(new Set(ids).size, ids.length);
  });

  test("every OpenAPI operation documents its parameters, an example body and its errors", () => {
    for (const { method, path, operation } of operations()) {
      const where = `${method} ${path}`;
      const { parameters = [], requestBody, responses } = operation;
      const inPath = parameters.filter((each) => each.in === "path").map(({ name }) => name);
      assert.deepEqual(
        inPath.map((name) => `{${name}}`),
        path.match(/\{\w+\}/g) ?? [],
        where,
      );
      for (const each of parameters)
        assert.ok(each.description.length > 2, `${where} ${each.name}`);
      const json = requestBody?.content["application/json"];
      if (json !== undefined) assert.notEqual(json.example, undefined, where);
      const problems = Object.entries(responses).filter(([status]) => Number(status) >= 400);
      assert.ok(problems.length > 0, where);
      for (const [status, { content }] of problems) {
        const { examples = {} } = content?.["application/problem+json"] ?? {};
        for (const [code, { value }] of Object.entries(
          examples as Record<string, { value: { status: number; code: string } }>,
        )) {
          assert.ok(Object.hasOwn(errorTable, code), `${where} ${code}`);
          assert.deepEqual([value.status, value.code], [Number(status), code], where);
        }
      }
    }
  });

  test("the node accepts every example request body unchanged", async () => {
    for (const { method, path, operation } of operations()) {
      const example = operation.requestBody?.content["application/json"]?.example;
      if (example === undefined) continue;
      const filled = (operation.parameters ?? [])
        .filter((each) => each.in === "path")
        .reduce(
          (url, each) => url.replace(`{${each.name}}`, encodeURIComponent(String(each.example))),
          path,
        );
      const { json, status } = await world.ask({ method, path: filled, json: example });
      const code = (json as { code?: string } | undefined)?.code;
      // An example may name a queue or session that is missing, or that an earlier one has changed.
      const isOfState = [404, 409].includes(status) || code === "PRIORITYOUTOFRANGE";
      assert.ok(
        status < 400 || (isOfState && code !== "NOROUTE"),
        `${method} ${path} refused its own example: ${JSON.stringify(json)}`,
      );
    }
  });

  test("example responses match their schemas", () => {
    for (const route of world.routes)
      for (const [status, { json }] of Object.entries(route.answers)) {
        if (json === undefined || document.paths[route.path] === undefined) continue;
        const operation = document.paths[route.path]?.[route.method.toLowerCase()];
        const example = operation?.responses[status]?.content?.["application/json"]?.example;
        assertMatches(jsonSchemaOf(json, "response"), example, `${route.method} ${route.path}`);
      }
  });

  test("/api shows every operation and error code, and contains no script", async () => {
    const page = (await world.good(get("/api"))).bytes.toString();
    for (const { path, operation } of operations()) {
      assert.ok(page.includes(`<code>${path}</code>`), path);
      assert.ok(page.includes(`id="${operation.operationId}"`), operation.operationId);
    }
    for (const code of errorCodes) assert.ok(page.includes(`id="${code.toLowerCase()}"`), code);
    assert.doesNotMatch(page, /<script| on\w+="| style="/);
    const links = [...page.matchAll(/href="#([^"]+)"/g)].map(([, id]) => id);
    for (const id of links) assert.ok(page.includes(`id="${id}"`), `#${id}`);
  });

  test("the console's script is compressed for a client that accepts gzip", async () => {
    const plain = await world.good(get("/page.js", { "accept-encoding": "gzip;q=0, br" }));
    const packed = await world.good(get("/page.js", { "accept-encoding": "br, gzip;q=0.5" }));
    assert.equal(packed.headers["content-encoding"], "gzip");
    assert.ok(gunzipSync(packed.bytes).equals(plain.bytes));
    assert.notEqual(packed.headers["etag"], plain.headers["etag"]);
  });

  test("static pages return 304 to a client that has their ETag", async () => {
    for (const path of ["/openapi.json", "/api", "/", "/page.css", "/page.js"]) {
      const { headers } = await world.good(get(path));
      const known = { "if-none-match": String(headers["etag"]) };
      assert.equal((await world.good(get(path, known), 304)).bytes.length, 0);
    }
  });
});
