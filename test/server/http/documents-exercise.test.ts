/** The course exercise over HTTP: its example, its request formats, and the allowed origins. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { tokenOf } from "../ports.ts";
import { type Answered, type Asked, HttpWorld } from "./http-world.ts";
import { del, get, patch, post, put } from "./exchanges.ts";

const failing = (op: string, path: string) => post("/replace", [{ op, path, value: 1 }]);
const text = (answered: Answered): string => answered.bytes.toString();

suite("HTTP: the exercise", () => {
  let world: HttpWorld;
  before(async () => {
    world = await HttpWorld.start();
  });
  after(() => world.stop());

  const send = (path: string, operations: unknown, more: Partial<Asked> = {}): Promise<Answered> =>
    world.ask({ method: "POST", path, bytes: JSON.stringify(operations), ...more });

  const assertError = async (
    asked: Asked,
    status: number,
    code: string,
    words: RegExp,
  ): Promise<void> => {
    const plain = await world.ask(asked);
    assert.equal(plain.status, status);
    assert.equal(plain.headers["content-type"], "text/plain; charset=utf-8");
    assert.equal(plain.headers["truba-error"], code);
    assert.match(text(plain), words);
    assert.match(text(plain), /\n$/);
    for (const accept of ["application/json", "text/html, application/problem+json;q=0.9"])
      await world.problem({ ...asked, headers: { ...asked.headers, accept } }, code, status);
    for (const accept of ["*/*", "text/plain"]) {
      const again = await world.ask({ ...asked, headers: { ...asked.headers, accept } });
      assert.equal(again.headers["content-type"], "text/plain; charset=utf-8");
    }
  };

  const allowed = async (method: string, path: string): Promise<unknown> => {
    const { status, headers } = await world.ask({ method, path });
    assert.equal(status, 405);
    return headers["allow"];
  };

  test('the exercise\'s three patches yield {"0":["Hello","World"]} and a vector clock of 3', async () => {
    await using fresh = await HttpWorld.start();
    const say = (operations: unknown): Promise<Answered> =>
      fresh.good(post("/replace", JSON.stringify(operations)));
    assert.equal(text(await fresh.good(get("/get"))), "{}");
    assert.equal(text(await fresh.good(get("/vclock"))), "{}");
    // The member does not exist. RFC 6902 would reject this replace, but the exercise relies on it.
    const first = await say([{ op: "replace", path: "/0", value: [] }]);
    assert.match(String(first.headers["content-type"]), /^application\/json/);
    const { Source, Id } = first.json as { Source: string; Id: number };
    assert.deepEqual([Source, Id], ["test", 1]);
    await say([{ op: "add", path: "/0/-", value: "Hello" }]);
    await say([{ op: "add", path: "/0/-", value: "World" }]);
    const { headers, ...got } = await fresh.good(get("/get"));
    assert.equal(got.bytes.toString(), '{"0":["Hello","World"]}');
    assert.match(String(headers["content-type"]), /^application\/json/);
    assert.equal(text(await fresh.good(get("/vclock"))), '{"test":3}');
    const known = { "if-none-match": String(headers["etag"]) };
    await fresh.good({ method: "GET", path: "/get", headers: known }, 304);
    // The stored patch follows RFC 6902: the replace was converted to an add.
    const { json } = await fresh.good(get("/v1/documents/default/history"));
    const { transactions } = json as { transactions: readonly { operations: object[] }[] };
    assert.deepEqual(transactions[0]?.operations, [{ op: "add", path: "/0", value: [] }]);
  });

  for (const word of ["replace", "post"])
    for (const base of ["", "/d/other"])
      test(`${base}/${word} accepts a raw patch by POST and PUT with any content type or none`, async () => {
        for (const method of ["POST", "PUT"])
          for (const type of [
            undefined,
            "text/plain;charset=UTF-8",
            "application/x-www-form-urlencoded",
            "application/json",
            "application/octet-stream",
            "nonsense",
          ]) {
            const headers: Record<string, string> =
              type === undefined ? {} : { "content-type": type };
            const operations = [{ op: "replace", path: `/${method}`, value: type ?? null }];
            const answered = await send(`${base}/${word}`, operations, { method, headers });
            assert.equal(answered.status, 200, text(answered));
            const { Id } = answered.json as { Id: number };
            assert.ok(Id >= 1);
            const got = await world.good(get(`${base}/get`));
            assert.equal((got.json as Record<string, unknown>)[method], type ?? null);
          }
      });

  test("an empty patch returns 200 and creates no transaction", async () => {
    const clock = text(await world.good(get("/vclock")));
    const { json, status } = await send("/replace", []);
    assert.equal(status, 200);
    assert.deepEqual(
      [(json as { Source: unknown }).Source, (json as { Id: unknown }).Id],
      [null, null],
    );
    assert.equal(text(await world.good(get("/vclock"))), clock);
  });

  test("exercise errors are plain text with Truba-Error, or problem JSON if the client accepts it", async () => {
    await assertError(post("/replace", "Hello"), 400, "BADJSON", /JSON/);
    await assertError(post("/replace", [{ op: "add", path: "/x" }]), 400, "BADPATCH", /value/);
    await assertError(failing("test", "/x"), 409, "PATCHFAILED", /\/x/);
    await assertError(failing("remove", "/x"), 409, "PATCHFAILED", /\/x/);
    await assertError(failing("replace", "/x/y"), 409, "PATCHFAILED", /\/x\/y/);
    await assertError(
      post("/replace", " ".repeat(1_048_577)),
      413,
      "TOOLARGE",
      /1048576|1,048,576/,
    );
    await assertError(get("/d/none/get"), 404, "NODOCUMENT", /none/);
    await assertError(get("/d/a%20b/vclock"), 400, "BADDOCUMENTNAME", /a b/);
    await assertError(del("/get"), 405, "BADMETHOD", /GET, HEAD/);
  });

  test("/replace returns 412 when If-Match names an outdated hash", async () => {
    const { headers } = await world.good(get("/get"));
    const ifMatch = { headers: { "if-match": String(headers["etag"]) } };
    const first = await send("/replace", [{ op: "add", path: "/once", value: 1 }], ifMatch);
    assert.equal(first.status, 200);
    const second = await send("/replace", [{ op: "add", path: "/once", value: 2 }], ifMatch);
    assert.deepEqual([second.status, second.headers["truba-error"]], [412, "HASHCONFLICT"]);
    assert.equal(second.headers["etag"], first.headers["etag"]);
  });

  test("a 405 response from an exercise route lists the allowed methods", async () => {
    for (const base of ["", "/d/x"]) {
      assert.equal(await allowed("GET", `${base}/replace`), "POST, PUT");
      assert.equal(await allowed("PATCH", `${base}/post`), "POST, PUT");
      assert.equal(await allowed("POST", `${base}/get`), "GET, HEAD");
      assert.equal(await allowed("PUT", `${base}/vclock`), "GET, HEAD");
    }
  });
});

const secretOf = (role: string): string => `secret-of-${role}`;

const as = (role: string, asked: Asked): Asked => ({
  ...asked,
  headers: { ...asked.headers, authorization: `Bearer ${secretOf(role)}` },
});

const foreign = ["http://evil.example", "https://127.0.0.1:8080", "null", "file://"];
const write: Asked = {
  method: "POST",
  path: "/replace",
  headers: { "content-type": "text/plain" },
  bytes: '[{"op":"add","path":"/x","value":1}]',
};
const withOrigin = (asked: Asked, origin: string, more = {}): Asked => ({
  ...asked,
  headers: { ...asked.headers, origin, ...more },
});

suite("HTTP: cross-origin requests to the exercise routes", () => {
  test("on loopback without tokens, only own and listed origins may use the exercise routes", async () => {
    const listed = "http://localhost:3000";
    await using world = await HttpWorld.start({ origins: [listed] });
    const ahead = { "access-control-request-method": "PUT" };
    for (const base of ["", "/d/game"]) {
      const preflight = { method: "OPTIONS", path: `${base}/replace`, headers: ahead };
      const writes = ["replace", "post"].map((word) => ({ ...write, path: `${base}/${word}` }));
      const all = [...writes, get(`${base}/get`), get(`${base}/vclock`), preflight];
      for (const origin of foreign)
        for (const asked of all) {
          const { status, headers } = await world.ask(withOrigin(asked, origin));
          assert.deepEqual([status, headers["access-control-allow-origin"]], [403, undefined]);
        }
      assert.doesNotMatch(text(await world.ask(get(`${base}/get`))), /"x"/);
      for (const asked of all) {
        const status = asked === preflight ? 204 : 200;
        const { headers } = await world.good(withOrigin(asked, listed), status);
        assert.equal(headers["access-control-allow-origin"], listed);
      }
    }
    await world.good(withOrigin(write, "http://127.0.0.1:8080"));
    assert.match(text(await world.ask(withOrigin(write, "null"))), /serve the page from a web/);
  });

  test("the /v1 document routes stay closed to foreign origins", async () => {
    await using world = await HttpWorld.start();
    await world.good(put("/v1/documents/x", 1), 201);
    for (const origin of foreign) {
      for (const asked of [
        put("/v1/documents/x", 2),
        patch("/v1/documents/x", []),
        get("/v1/documents/x"),
        get("/v1/documents/x/events"),
        get("/v1/documents"),
        post("/v1/documents/x/evict", { source: "b" }),
      ]) {
        await world.problem(withOrigin(asked, origin), "BADORIGIN", 403);
        const ahead = { "access-control-request-method": asked.method };
        await world.problem(
          withOrigin({ method: "OPTIONS", path: asked.path }, origin, ahead),
          "BADORIGIN",
          403,
        );
      }
    }
    assert.equal((await world.good(get("/v1/documents/x"))).json, 1);
  });

  test("the exercise routes reject foreign host names, to prevent DNS rebinding", async () => {
    await using world = await HttpWorld.start();
    for (const path of ["/get", "/vclock", "/replace", "/d/x/get"]) {
      const method = path === "/replace" ? "POST" : "GET";
      const headers = { host: "evil.example", origin: "http://evil.example" };
      await world.problem({ method, path, headers, bytes: "[]" }, "BADORIGIN", 403);
    }
    assert.equal(text(await world.good(get("/get"))), "{}");
  });

  test("beyond loopback, only own and configured origins may use the exercise routes", async () => {
    const host = "truba.example:8080";
    await using world = await HttpWorld.start({
      host: "0.0.0.0",
      insecure: true,
      advertised: { host: "truba.example", port: 8765 },
      origins: ["https://console.example"],
    });
    for (const origin of foreign)
      for (const asked of [write, get("/get"), get("/d/x/vclock")]) {
        const answered = await world.ask(withOrigin(asked, origin, { host }));
        assert.equal(answered.status, 403, origin);
        assert.equal(answered.headers["truba-error"], "BADORIGIN");
        assert.equal(answered.headers["access-control-allow-origin"], undefined);
      }
    assert.equal(text(await world.good({ method: "GET", path: "/get", headers: { host } })), "{}");
    await world.good(withOrigin(write, `http://${host}`, { host }));
    const allowed = await world.good(withOrigin(write, "https://console.example", { host }));
    assert.equal(allowed.headers["access-control-allow-origin"], "https://console.example");
    await world.good({ ...write, headers: { host, "content-type": "text/plain" } });
    const embedded = { host, "sec-fetch-site": "cross-site" };
    await world.problem({ method: "GET", path: "/get", headers: embedded }, "BADORIGIN", 403);
  });

  test("with tokens, the exercise routes reject foreign origins and enforce roles", async () => {
    const tokens = (["read", "write", "admin"] as const).map((role) =>
      tokenOf(role, role, secretOf(role)),
    );
    await using world = await HttpWorld.start({ tokens });
    for (const origin of foreign)
      await world.problem(withOrigin(as("write", write), origin), "BADORIGIN", 403);
    await world.problem(write, "NOAUTH", 401);
    await world.problem(get("/get"), "NOAUTH", 401);
    const plain = await world.ask(get("/vclock"));
    assert.deepEqual([plain.status, plain.headers["www-authenticate"]], [401, "Bearer"]);
    await world.problem(as("read", write), "NOPERM", 403);
    await world.good(as("write", write));
    await world.good(as("read", get("/get")));
    const path = "/v1/documents/default";
    await world.problem(as("read", { method: "PUT", path, json: 1 }), "NOPERM", 403);
    await world.good(as("write", { method: "PUT", path, json: {} }));
    await world.good(as("read", get(`${path}/status`)));
    const evict = post(`${path}/evict`, { source: "nobody" });
    await world.problem(as("write", evict), "NOPERM", 403);
    await world.problem(as("admin", evict), "NOMEMBER", 404);
  });
});
