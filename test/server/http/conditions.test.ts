/** If-Match and If-None-Match (RFC 9110 §13), for both records and documents. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../../src/base/errors.ts";
import type { Accepted, DocumentService } from "../../../src/documents/vocabulary.ts";
import { Conditions } from "../../../src/server/http/document-conditions.ts";
import { changeIf } from "../../../src/server/http/document-forms.ts";
import { type Headers, del, get, patch, put, suiteNode } from "./exchanges.ts";
import { type Asked } from "./http-world.ts";
import { cpuMsOf } from "../../support/durations.ts";

const match = (field: string) => ({ "if-match": field });
const noneMatch = (field: string) => ({ "if-none-match": field });

/**
 * Each row has the headers, the expected status of a read, and whether the conditions hold for a
 * missing resource. `@` stands for the current ETag. A write succeeds exactly when a read gets 200.
 */
const table: readonly (readonly [Headers, 200 | 304 | 412, boolean])[] = [
  [match("*"), 200, false],
  [match(" * "), 200, false],
  [match('"@"'), 200, false],
  [match(',, "1" ,\t"@",'), 200, false],
  [match('"1","x,y","@"'), 200, false],
  [match('W/"@", "@"'), 200, false],
  [match('"1"'), 412, false],
  [match('"1","x,@"'), 412, false],
  [match('"9007199254740993"'), 412, false],
  [match('W/"@"'), 412, false],
  [match('""'), 412, false],
  [noneMatch("*"), 304, true],
  [noneMatch('"@"'), 304, true],
  [noneMatch('"1", W/"@"'), 304, true],
  [noneMatch('"1"'), 200, true],
  [noneMatch('"b,b" , "1"'), 200, true],
  [{ ...match('"@"'), ...noneMatch('"1"') }, 200, false],
  [{ ...match('"@"'), ...noneMatch('"@"') }, 304, false],
  [{ ...match("*"), ...noneMatch("*") }, 304, false],
  [{ ...match('"1"'), ...noneMatch('"@"') }, 412, false],
];
const replacement = [{ op: "add", path: "", value: 2 }];

/** Each row has the resource kind, a write, and its status if the resource is missing. */
const writes: readonly (readonly [string, (path: string) => Asked, number | string])[] = [
  ["records", (path) => put(path, 2), 201],
  ["records", del, "404 NOTFOUND"],
  ["documents", (path) => put(path, 2), 201],
  ["documents", (path) => patch(path, replacement), 200],
];

suite("HTTP: conditional requests", () => {
  const { world, check } = suiteNode();
  let count = 0;

  for (const [given, status, holdsIfMissing] of table)
    test(`a read with ${JSON.stringify(given)} gets ${status}, and writes behave accordingly`, async () => {
      for (const [kind, write, ifMissing] of writes) {
        const path = `/v1/${kind}/${++count}`;
        const etag = String((await check(put(path, 1), 201)).headers["etag"]);
        const headers = JSON.parse(
          JSON.stringify(given).replaceAll("@", etag.slice(1, -1)),
        ) as Headers;
        const writeIf = (at: string) => ({
          ...write(at),
          headers: { ...write(at).headers, ...headers },
        });
        const failed = (code: string) => `412 ${kind === "records" ? code : "HASHCONFLICT"}`;
        if (status === 412) await check(get(path, headers), failed("VERSIONCONFLICT"));
        else await check(get(path, headers), status, status === 200 ? "1" : "", { etag });

        // DELETE treats a lone `If-None-Match: *` as version 0.
        const isStar = Object.values(given).join() === "*";
        const code = status === 412 || (write === del && isStar) ? "VERSIONCONFLICT" : "EXISTS";
        if (status === 200) await check(writeIf(path), 200);
        else await check(writeIf(path), failed(code), {}, isStar ? {} : { etag });
        if (status === 200 && write === del) await check(get(path), "404 NOTFOUND");
        else await check(get(path), 200, status === 200 ? "2" : "1");
        await check(writeIf(`${path}-missing`), holdsIfMissing ? ifMissing : failed("NOTFOUND"));
      }
    });

  test("a malformed If-Match or If-None-Match header is rejected, never ignored", async () => {
    const fields = ["", " ", ",", "3", '"a', 'a"', '"a" "b"', 'w/"a"', 'W/ "a"', '*, "a"', '"\n"'];
    for (const condition of [match, noneMatch]) {
      for (const field of fields)
        assert.throws(() => new Conditions(condition(field)), { code: "BADVALUE" }, field);
      const headers = condition('"3", x');
      await check(del("/v1/records/bad", headers), "400 BADVALUE");
      for (const path of ["/v1/records/bad", "/v1/documents/bad"]) {
        await check(put(path, 1, headers), "400 BADVALUE");
        assert.equal((await world().ask(get(path))).status, 404);
      }
    }
  });

  test("the document `default` exists from the start, so If-None-Match: * fails on it", async () => {
    await check(put("/v1/documents/default", 1, noneMatch("*")), "412 HASHCONFLICT");
  });

  test("a 16 KiB If-Match header is parsed quickly", () => {
    const spentMs = cpuMsOf(() => {
      assert.doesNotThrow(() => new Conditions(match('"a",'.repeat(4_096))));
      for (const field of [" \t".repeat(8_192), `${'"'.repeat(16_384)}\n`])
        assert.throws(() => new Conditions(match(field)), { code: "BADVALUE" });
    });
    assert.ok(spentMs < 200, `${spentMs} ms`);
  });

  test("conditions are checked again if the document changes between the check and the write", async () => {
    const hashes = ["aa", "bb", "cc"];
    const tried: (string | undefined)[] = [];
    const documents = {
      read: () => Promise.resolve({ hash: hashes[tried.length] }),
    } as unknown as DocumentService;
    const change = ({ ifHash }: { ifHash?: string }): Promise<Accepted> => {
      tried.push(ifHash);
      if (tried.length < 3)
        return Promise.reject(new TrubaError("HASHCONFLICT", "somebody else was faster"));
      return Promise.resolve({} as Accepted);
    };
    await changeIf(documents, "x", new Conditions(match('"aa", "bb", "cc"')), change);
    assert.deepEqual(tried, ["aa", "bb", "cc"]);
    tried.length = 0;
    await assert.rejects(changeIf(documents, "x", new Conditions(match('"aa", "bb"')), change), {
      code: "HASHCONFLICT",
    });
    assert.deepEqual(tried, ["aa", "bb"], "a hash that fails the condition is not tried");
  });
});
