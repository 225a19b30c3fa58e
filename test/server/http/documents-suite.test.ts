/** Runs the public RFC 6902 test suite over HTTP: PUT the document, PATCH it, GET it. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { suite, test } from "node:test";
import type { Problem } from "../../../src/server/http/problem.ts";
import { suiteNode } from "./exchanges.ts";

interface Case {
  readonly comment?: string;
  readonly doc: unknown;
  readonly patch: unknown;
  readonly expected?: unknown;
  readonly error?: string;
  readonly disabled?: boolean;
}

const { resolve } = createRequire(import.meta.url);
const casesOf = (file: string): readonly Case[] =>
  JSON.parse(readFileSync(resolve(`json-patch-test-suite/${file}`), "utf8")) as Case[];

/** The suite's messages for a malformed patch. All other errors depend on the document. */
const noPatch = [
  /^missing '(value|from)' parameter$/,
  /^Unrecognized op/,
  /^JSON Pointer should start/,
];

/** Disabled cases run too, except two whose duplicate members a JSON parser drops. */
const isRun = ({ disabled, error }: Case): boolean => disabled !== true || error === undefined;

suite("HTTP: the test suite of RFC 6902 (D4)", () => {
  const { world } = suiteNode();

  let number = 0;
  for (const file of ["tests.json", "spec_tests.json"])
    for (const each of casesOf(file).filter(isRun)) {
      const path = `/v1/documents/case-${++number}`;
      const { doc, patch, expected, error } = each;
      const title = each.comment ?? JSON.stringify(patch).slice(0, 100);
      test(`D4: ${file} case ${number} (${title}) ${error === undefined ? "succeeds" : `fails: ${error}`}`, async () => {
        const headers = { "content-type": "application/json-patch+json" };
        await world().good({ method: "PUT", path, json: doc }, 201);
        const old = await world().good({ method: "GET", path });
        assert.deepEqual(old.json, doc);
        const asked = { method: "PATCH", path, headers, bytes: JSON.stringify(patch) };
        const answered = await world().ask(asked);
        const now = await world().good({ method: "GET", path });
        if (error === undefined) {
          assert.equal(answered.status, 200, answered.bytes.toString());
          assert.deepEqual(now.json, expected ?? doc);
          assert.equal(answered.headers["etag"], now.headers["etag"]);
          return;
        }
        assert.deepEqual(now, { ...old, headers: now.headers }, "nothing was changed");
        assert.equal(now.headers["etag"], old.headers["etag"]);
        const problem = answered.json as Problem;
        if (noPatch.some((form) => form.test(error))) {
          assert.deepEqual([answered.status, problem.code], [400, "BADPATCH"], problem.detail);
          return;
        }
        assert.deepEqual([answered.status, problem.code], [409, "PATCHFAILED"], problem.detail);
        const operations = patch as readonly { op: string; path: string; from?: string }[];
        const failed = operations[problem.operation ?? -1];
        assert.equal(problem.op, failed?.op);
        assert.ok([failed?.path, failed?.from].includes(problem.path), problem.path);
      });
    }

  test("D4: the RFC 6902 suite provides at least 93 cases", () => {
    assert.ok(number >= 93, `${number} cases`);
  });
});
