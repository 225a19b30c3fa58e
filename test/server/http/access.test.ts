/** Tokens and origins on the HTTP port. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Role } from "../../../src/server/access.ts";
import { keyOf } from "../../support/numbered.ts";
import { tokenOf } from "../ports.ts";
import { type Asked, HttpWorld } from "./http-world.ts";
import { get, http, post, put, suiteNode, type Headers } from "./exchanges.ts";

const secretOf = (role: Role): string => `secret-of-${role}`;
const tokens = (["read", "write", "admin", "peer"] as const).map((role) =>
  tokenOf(`${role}er`, role, secretOf(role)),
);
const bearer = (secret: string): Record<string, string> => ({ authorization: `Bearer ${secret}` });

const listed = (headers: Headers) => get("/v1/queues", headers);
const signed = (headers: Headers) => listed({ ...headers, ...bearer(secretOf("read")) });

suite("HTTP: tokens", () => {
  const { world, check } = suiteNode({ tokens });

  const read: Asked = get("/v1/queues");
  const write: Asked = put(`/v1/records/${keyOf(1)}`, "x");

  test("without a token, every non-public route returns NOAUTH with a Bearer challenge", async () => {
    for (const route of world().routes) {
      const path = route.path.replace("{file}", "test.js").replaceAll(/\{\w+\}/g, "x");
      const asked = { method: route.method, path, headers: { accept: "application/json" } };
      if (route.role === "public") {
        assert.equal((await world().ask(asked)).status, 200, path);
        continue;
      }
      const answered = await world().ask(asked);
      assert.equal(answered.status, 401, `${route.method} ${path}`);
      assert.equal((answered.json as { code: string }).code, "NOAUTH", path);
      assert.equal(answered.headers["www-authenticate"], "Bearer");
    }
  });

  test("the read role can read, write and admin can also write, and peer can do neither", async () => {
    const may = async (role: Role, asked: Asked): Promise<number> =>
      (await world().ask({ ...asked, headers: bearer(secretOf(role)) })).status;
    assert.deepEqual([await may("read", read), await may("read", write)], [200, 403]);
    assert.deepEqual([await may("write", read), await may("write", write)], [200, 201]);
    assert.deepEqual([await may("admin", read), await may("admin", write)], [200, 200]);
    assert.deepEqual([await may("peer", read), await may("peer", write)], [403, 403]);
    await check(
      { ...write, headers: bearer(secretOf("read")) },
      "403 NOPERM",
      /reader.*read.*write/,
    );
  });

  test("every write route rejects a read token with NOPERM", async () => {
    for (const route of world().routes.filter(({ role }) => role === "write")) {
      const path = route.path.replaceAll(/\{\w+\}/g, "x");
      await world().problem(
        { method: route.method, path, headers: bearer(secretOf("read")) },
        "NOPERM",
        403,
      );
    }
  });

  const wrong: readonly (readonly [string, string, string])[] = [
    ["an unknown token", "Bearer nothing", "WRONGPASS"],
    [
      "an authorization scheme other than Bearer",
      `Basic ${Buffer.from("a:b").toString("base64")}`,
      "WRONGPASS",
    ],
    ["Bearer without a token", "Bearer ", "WRONGPASS"],
    ["a token followed by extra text", `Bearer ${secretOf("admin")} x`, "WRONGPASS"],
    ["a comma-separated pair of tokens", `Bearer ${secretOf("admin")}, Bearer x`, "WRONGPASS"],
  ];
  for (const [title, authorization, code] of wrong) {
    test(`${title} gets ${code} after a delay`, async () => {
      const started = Date.now();
      await world().problem({ ...read, headers: { authorization } }, code, 401);
      assert.ok(Date.now() - started >= 190);
    });
  }

  test("the body of an unauthenticated request is not read", async () => {
    await world().problem(post("/v1/batch", "{"), "NOAUTH", 401);
    assert.equal(world().context.heldBytes, 0);
  });
});

suite("HTTP: requests that may come through a proxy", () => {
  const options = {
    origins: ["https://truba.example"],
    advertised: { host: "node.example", port: 8765 },
  };
  const signs: readonly (readonly [Headers, RegExp])[] = [
    ...[
      "forwarded",
      "via",
      "x-forwarded-for",
      "x-forwarded-proto",
      "x-real-ip",
      "cf-connecting-ip",
      "true-client-ip",
      "x-envoy-external-address",
    ].map((name) => [{ [name]: "203.0.113.9" }, new RegExp(`forwarded .*${name}`)] as const),
    ...["truba.example", "node.example:8080", "203.0.113.9", "0.0.0.0:8080", "[::ffff:7f00:1]"].map(
      (host) => [{ host }, /names the host/] as const,
    ),
    [{ origin: "https://truba.example", "sec-fetch-site": "same-origin" }, /forwarded from/],
  ];

  test("a node without tokens refuses them, and names the sign and the remedies", async () => {
    await using world = await HttpWorld.start(options);
    for (const [headers, cause] of signs)
      for (const path of ["/v1/backup", "/get", "/", "/health/live", "/metrics"]) {
        const { detail } = await world.problem(get(path, headers), "BADORIGIN", 403);
        assert.match(detail, cause);
        assert.match(detail, /no tokens.*truba token.*--insecure/);
      }
    for (const host of ["localhost:9090", "app.localhost", "127.0.0.2", "[::1]:8080"])
      await world.good(listed({ host, origin: `http://${host}`, "sec-fetch-site": "same-origin" }));
    await world.good(listed({ origin: "https://truba.example", "sec-fetch-site": "cross-site" }));
  });

  test("a node with tokens or insecure serves them", async () => {
    await using secured = await HttpWorld.start({ ...options, tokens });
    await using insecure = await HttpWorld.start({ ...options, insecure: true });
    for (const [headers] of signs) {
      await secured.problem(listed(headers), "NOAUTH", 401);
      await secured.good(signed(headers));
      await insecure.good(listed(headers));
    }
  });
});

suite("HTTP: cross-origin requests", () => {
  const { world, check } = suiteNode({
    origins: ["https://Console.example"],
    // Otherwise only loopback hosts would reach these checks.
    insecure: true,
    advertised: { host: "truba.example", port: 8765 },
  });

  test("the node's own and configured origins are allowed, and all others get BADORIGIN", async () => {
    for (const [host, origin] of [
      ["127.0.0.1:8080", "http://127.0.0.1:8080"],
      ["localhost:8080", "http://localhost:8080"],
      ["[::1]:8080", "http://[::1]:8080"],
      ["truba.example:8080", "http://truba.example:8080"],
      ["127.0.0.1:8080", "https://console.example"],
      // A reverse proxy forwards its own host name.
      ["console.example", "https://console.example"],
    ] as const)
      await world().good(listed({ host, origin }));
    for (const origin of [
      "http://evil.example",
      "https://127.0.0.1:8080",
      "http://127.0.0.1:8081",
      "http://127.0.0.1",
      "https://console.example.evil.example",
      "http://console.example",
      "null",
      "",
    ]) {
      await check(listed({ origin }), "403 BADORIGIN");
      await check(
        { method: "POST", path: "/v1/batch", headers: { origin }, json: { requests: [] } },
        "403 BADORIGIN",
      );
    }
  });

  test("every route refuses a foreign page, which may only link to the public ones", async () => {
    const embedded = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "no-cors" };
    const link = { ...embedded, "sec-fetch-mode": "navigate" };
    for (const route of [...world().routes, { method: "GET", path: "/nothing", role: "read" }]) {
      const path = route.path.replace("{file}", "test.js").replaceAll(/\{\w+\}/g, "x");
      const statuses = [];
      for (const headers of [{ origin: "http://evil.example" }, embedded, link])
        statuses.push((await world().ask({ method: route.method, path, headers })).status);
      const expected = [403, 403, route.role === "public" ? 200 : 403];
      assert.deepEqual(statuses, expected, `${route.method} ${path}`);
    }
  });

  test("a cross-site request without an Origin header is rejected by its Sec-Fetch-Site", async () => {
    const path = "/v1/queues/default/tasks?credit=5";
    for (const site of ["cross-site", "same-site"])
      await check(get(path, { "sec-fetch-site": site }), "403 BADORIGIN");
    await check(
      get(path, { "sec-fetch-site": "none", "sec-purpose": "prefetch" }),
      "403 BADORIGIN",
    );
    for (const site of ["same-origin", "none"])
      await world().good(listed({ "sec-fetch-site": site }));
  });

  test("a node on loopback rejects foreign host names, to prevent DNS rebinding", async () => {
    for (const host of [
      "evil.example",
      "evil.example:8080",
      "localhost.evil.example",
      "127.0.0.1.evil.example:80",
      "[evil]",
      "a b",
    ])
      for (const path of ["/v1/queues", "/", "/nothing"])
        await check(get(path, { host }), "403 BADORIGIN");
    await check(listed({ host: "evil.example", origin: "http://evil.example" }), "403 BADORIGIN");
    for (const host of [
      "LOCALHOST:8080",
      "x.localhost",
      "console.example",
      "192.168.1.5:8080",
      "Truba.example",
      "[::1]",
    ])
      await world().good(listed({ host }));
  });

  test("allowed origins get CORS headers on responses, errors and preflight requests", async () => {
    const origin = "https://console.example";
    const allowed = { "access-control-allow-origin": origin };
    await check(listed({ origin }), 200, {}, { ...allowed, vary: "Origin" });
    await check(get("/v1/queues/nothing", { origin }), "404 NOQUEUE", {}, allowed);
    const ahead = { "access-control-request-method": "PUT" };
    const preflight = (from: string) =>
      http("OPTIONS", "/v1/queues/x", undefined, { ...ahead, origin: from });
    const { headers } = await check(preflight(origin), 204, "", allowed);
    assert.match(String(headers["access-control-allow-methods"]), /PUT/);
    assert.match(String(headers["access-control-allow-headers"]), /Idempotency-Key/);
    await check(preflight("http://evil.example"), "403 BADORIGIN");
    const own = await world().good(listed({ origin: "http://127.0.0.1:8080" }));
    assert.equal(own.headers["access-control-allow-origin"], undefined);
  });

  test("every response has the CSP, nosniff and frame-denial headers", async () => {
    for (const path of [
      "/",
      "/v1/queues",
      "/v1/queues/none",
      "/nothing",
      "/api",
      "/openapi.json",
    ]) {
      const { headers } = await world().ask(get(path));
      assert.match(
        String(headers["content-security-policy"]),
        /default-src 'self'.*frame-ancestors 'none'.*require-trusted-types-for 'script'/,
        path,
      );
      assert.doesNotMatch(String(headers["content-security-policy"]), /unsafe/);
      assert.equal(headers["x-content-type-options"], "nosniff", path);
      assert.equal(headers["x-frame-options"], "DENY", path);
    }
  });

  test("a non-loopback node with tokens accepts any Host but trusts only origins with its own names", async () => {
    await using wide = await HttpWorld.start({
      host: "0.0.0.0",
      advertised: { host: "truba.example", port: 8765 },
      tokens,
    });
    await wide.good(signed({ host: "proxy.example" }));
    await wide.problem(
      signed({ host: "evil.example", origin: "http://evil.example" }),
      "BADORIGIN",
      403,
    );
    await wide.good(signed({ host: "truba.example:8080", origin: "http://truba.example:8080" }));
    await wide.good(signed({ host: "10.1.2.3:8080", origin: "http://10.1.2.3:8080" }));
  });

  test("a non-loopback node without tokens rejects host names that others can register", async () => {
    await using wide = await HttpWorld.start({
      host: "0.0.0.0",
      advertised: { host: "truba.example", port: 8765 },
      origins: ["http://jobs.example:8080"],
      insecure: true,
    });
    // After DNS rebinding, a page's GET has neither Origin nor Sec-Fetch-Site.
    for (const host of ["evil.example:8080", "truba.local.evil.example"])
      await wide.problem(listed({ host }), "BADORIGIN", 403);
    for (const host of [
      "truba.example",
      "jobs.example",
      "10.1.2.3",
      "truba_1",
      "a.b.svc.cluster.local",
    ])
      await wide.good(listed({ host: `${host}:8080` }));
  });
});
