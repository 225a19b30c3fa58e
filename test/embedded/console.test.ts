/**
 * `db.console()` on each kind of handle, through `node:http` and through `Request`.
 * test/processes/console/console-mounted.test.ts has a browser, and test/long/applications/ has the
 * real Koa and Next.js.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { createServer, type RequestListener } from "node:http";
import { json } from "node:stream/consumers";
import { after, before, suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { consoleOf } from "../../src/embedded/console.ts";
import {
  connect,
  type ConsoleOptions,
  type ConsoleRole,
  type MountedConsole,
  open,
  type Truba,
} from "../../src/index.ts";
import type { QueueWorkers } from "../../src/protocol/overview.ts";
import { ActivityRecorder } from "../../src/server/status/activity-recorder.ts";
import { refusal, until, eventually } from "../support/checks.ts";
import { listenLocally, TemporaryDirectory } from "../support/resources.ts";

const path = "/admin/jobs";
const push = { queue: "default", text: "hello" };

async function serve(handler: RequestListener) {
  const server = createServer(handler);
  const origin = `http://127.0.0.1:${await listenLocally(server)}`;
  return { ...siteAt(origin, fetch), [Symbol.dispose]: () => server.close().closeAllConnections() };
}

/** Passes requests to the handler without a socket. Like `fetch`, it rejects after an abort. */
async function serveRequests(handler: MountedConsole<Request>) {
  const send = async (url: string, init: RequestInit) => {
    const response = await handler(new Request(url, init));
    init.signal?.throwIfAborted();
    return response;
  };
  // In an application, its server keeps the process alive.
  const timer = setInterval(() => {}, 60_000);
  return { ...siteAt("http://127.0.0.1:3000", send), [Symbol.dispose]: () => clearInterval(timer) };
}

function siteAt(origin: string, send: (url: string, init: RequestInit) => Promise<Response>) {
  const get = (rest: string, init: RequestInit = {}) =>
    send(origin + path + rest, { redirect: "manual", ...init });
  const post = (verb: string, body: object, headers = {}) =>
    get(`/v1/${verb}`, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(body),
    });
  return { origin, get, post };
}

/** The problem's code, or else the status. */
async function outcome(asked: Promise<Response>): Promise<string | number> {
  const response = await asked;
  const text = await response.text();
  return response.status >= 400 ? JSON.parse(text).code : response.status;
}

for (const [kind, host] of [
  ["embedded", "node:http"],
  ["shared", "node:http"],
  ["connected", "node:http"],
  ["embedded", "Request"],
  ["shared", "Request"],
] as const)
  suite(`the mounted console, ${kind}, through ${host}`, () => {
    let place: TemporaryDirectory;
    let node: Truba;
    let db: Truba;
    before(async () => {
      place = new TemporaryDirectory();
      const opened = await open(place.path, { shared: kind === "shared" });
      db = node = opened;
      if (kind === "shared") db = await open(place.path, { shared: "client" });
      if (kind === "connected")
        db = await connect(must((await opened.listen({ port: 0, clientPort: 0 })).clientAddress));
    });
    after(async () => {
      await db.close();
      await node.close();
      place[Symbol.dispose]();
    });
    const mount = (options?: Partial<ConsoleOptions>) =>
      (host === "Request" ? serveRequests : serve)(db.console({ path, role: "read", ...options }));

    test("it reports a queue's workers and activity", async () => {
      using site = await mount();
      await db.queue("staffed").create();
      await using _worker = db.queue("staffed").work({ name: "mailer" }, () => {});
      const list = async () =>
        ((await (await site.get("/v1/queue-workers?queue=staffed")).json()) as QueueWorkers)
          .workers;
      await eventually(async () => (await list()).length > 0);
      assert.deepEqual(
        (await list()).map(({ name, via, address }) => [name, via, address !== undefined]),
        [["mailer", kind === "embedded" ? kind : "resp", kind === "connected"]],
      );
      assert.equal(await outcome(site.get("/v1/queue-activity?queue=staffed")), 200);
      assert.equal(await outcome(site.get("/v1/queue-activity?queue=a+b")), "BADQUEUENAME");
      assert.equal(await outcome(site.get("/v1/queue-workers?queue=none")), "NOQUEUE");
    });

    test("it redirects to the slash, and serves the page and the API below its path only", async () => {
      using site = await mount();
      const page = host === "Request" ? "/index.html?from=/a" : "/?from=/a";
      assert.equal((await site.get("?from=/a")).headers.get("location"), `./jobs${page}`);
      assert.equal(await (await site.get(page, { method: "HEAD" })).text(), "");
      const { headers } = await site.get(page, { headers: { "accept-encoding": "gzip" } });
      assert.equal(headers.get("content-encoding"), host === "Request" ? null : "gzip");
      assert.match(String(headers.get("content-security-policy")), /frame-ancestors 'none'/);
      assert.equal(
        await outcome(
          site.get("/", { headers: { "if-none-match": must(headers.get("etag") ?? undefined) } }),
        ),
        304,
      );
      for (const rest of [
        "/page.js",
        "/api",
        "/metrics",
        "/v1/activity",
        "/v1/queue-search?count=1",
      ])
        assert.equal(await outcome(site.get(rest)), 200, rest);
      for (const rest of ["-old/", "/get", "/replace", "/test", "/ws", "/v1/streams"])
        assert.equal(await outcome(site.get(rest)), "NOROUTE", rest);
    });

    test("its role decides what a visitor may do", async () => {
      const expected = [
        ["read", "NOPERM", "NOPERM"],
        ["write", 200, "NOPERM"],
        ["admin", 200, 200],
      ] as const;
      for (const [role, ...outcomes] of expected) {
        using site = await mount({ role });
        assert.deepEqual(
          [await outcome(site.post("queue.push", push)), await outcome(site.get("/v1/backup"))],
          outcomes,
        );
        assert.equal(JSON.parse(await (await site.get("/v1/status")).text()).mountRole, role);
      }
    });

    test("a function decides the role of each request, and a visitor without one gets nothing", async () => {
      let role: ConsoleRole | undefined | null | false;
      using site = await mount({ role: async () => role });
      for (role of [undefined, null, false] as const)
        for (const rest of ["", "/", "/page.js", "/health/live", "/metrics", "/v1/records"])
          assert.equal(await outcome(site.get(rest)), "NOROLE", rest);
      const outcomes = [];
      for (role of [undefined, "read", "write", undefined] as const)
        outcomes.push(await outcome(site.post("queue.push", push)));
      assert.deepEqual(outcomes, ["NOROLE", "NOPERM", 200, "NOROLE"]);
    });

    test("it serves a request that was forwarded", async () => {
      using site = await mount();
      const headers = { "x-forwarded-for": "203.0.113.9" };
      assert.equal(await outcome(site.get("/v1/status", { headers })), 200);
    });

    test("it refuses the pages of other sites", async () => {
      using site = await mount({ role: "write", origins: ["https://shop.example"] });
      const crossSite = { "sec-fetch-site": "cross-site" };
      for (const headers of [
        { origin: "https://other.example" },
        { origin: "null" },
        { origin: "http://127.0.0.1:1" },
        { "sec-fetch-site": "same-site" },
        { origin: site.origin, ...crossSite },
      ])
        assert.equal(await outcome(site.post("queue.push", push, headers)), "BADORIGIN");
      for (const origin of [site.origin, "https://shop.example"])
        assert.equal(await outcome(site.post("queue.push", push, { origin })), 200);
      for (const rest of ["/v1/status", "/", "/index.html"])
        assert.equal(await outcome(site.get(rest, { headers: crossSite })), "BADORIGIN");
    });

    test("it accepts the largest value, also after a middleware has parsed it", async () => {
      const handler = db.console({ path, role: "write" });
      const parsing: RequestListener = (request, response) =>
        void json(request).then((body) => handler(Object.assign(request, { body }), response));
      for (const at of host === "Request" ? [0] : [0, 1]) {
        using site = await (at === 0 ? mount({ role: "write" }) : serve(parsing));
        const value = Buffer.alloc(2 ** 20, at);
        assert.equal(
          await outcome(site.post("record.set", { key: "large", value: value.toString("base64") })),
          200,
        );
        assert.ok(value.equals(must(await db.records().get("large")).bytes()));
        assert.equal(
          await outcome(site.post("record.set", { key: "large", text: "x".repeat(5e6) })),
          "TOOLARGE",
        );
      }
    });

    test("it refuses a bad request as the HTTP port does", async () => {
      using site = await mount({ role: "write" });
      assert.equal(
        await outcome(site.post("queue.push", push, { "content-type": "text/plain" })),
        "BADCONTENTTYPE",
      );
      assert.equal(
        await outcome(site.post("queue.push", { ...push, priority: "high" })),
        "BADVALUE",
      );
      assert.equal(await outcome(site.get("/v1/queue.push")), "BADMETHOD");
      assert.equal(await outcome(site.get("/v1/queues/%zz")), "BADVALUE");
    });

    test("a waiting pop whose visitor has left keeps no task", async () => {
      using site = await mount({ role: "write" });
      const jobs = db.queue("waited");
      await jobs.create();
      const body = JSON.stringify({ queue: "waited", waitMs: 50_000, leaseMs: 3_600_000 });
      const headers = { "content-type": "application/json" };
      await assert.rejects(
        site.get("/v1/queue.pop", {
          method: "POST",
          headers,
          body,
          signal: AbortSignal.timeout(100),
        }),
      );
      await site.get("/health/live");
      await jobs.push("one");
      await until(async () => (await jobs.pop())?.ack().then(() => true) ?? false);
    });

    test("it streams a document until the database is closed", async () => {
      using site = await mount();
      const { body } = await site.get("/v1/documents/plan/events");
      let text = "";
      const sink = new WritableStream({
        write: (chunk) => void (text += Buffer.from(chunk).toString()),
      });
      const reading = body?.pipeTo(sink).catch(() => {});
      await db.document("plan").put({ step: "first" });
      await until(() => /event: snapshot[^]*event: change[^]*first/.test(text));
      await db.close();
      await reading;
      assert.equal(await outcome(site.get("/v1/status")), "CLOSED");
    });
  });

suite("the mounted console and its framework", () => {
  test("Koa's context is served, with a parsed body too, and other paths are passed on", async () => {
    await using db = await open({ memory: true });
    const handler = db.console({ path, role: "write" });
    using site = await serve((req, res) => {
      void json(req).then(async (body) => {
        const context = { req, res, originalUrl: req.url, request: { body }, respond: true };
        await Promise.resolve(handler(context, () => (res.statusCode = 202)));
        if (context.respond) res.end();
      });
    });
    assert.equal(await outcome(site.post("queue.push", push)), 200);
    assert.equal(await outcome(site.post("queue.push", push, { origin: "null" })), "BADORIGIN");
    assert.equal(await outcome(site.get("-old", { method: "POST", body: "{}" })), 202);
    assert.throws(() => handler({}, () => {}), { code: "BADVALUE", message: /pass it a Request/ });
  });

  test("a Request is judged by its Host header, and its body must be unread and finite", async () => {
    await using db = await open({ memory: true });
    const handler = db.console({ role: "write" });
    const host = "shop.example";
    const pushing = (init: RequestInit = {}) =>
      new Request("http://localhost/v1/queue.push", {
        method: "POST",
        headers: { "content-type": "application/json", host, origin: `https://${host}` },
        body: JSON.stringify(push),
        duplex: "half",
        ...init,
      });
    const request = pushing();
    assert.equal(await outcome(handler(request)), 200);
    assert.equal(await outcome(handler(request)), "BADCONTENTTYPE");

    let cancels = 0;
    const cancel = () => {
      cancels++;
    };
    const chunk = Buffer.alloc(2 ** 20);
    const endless = new ReadableStream({ pull: (stream) => stream.enqueue(chunk), cancel });
    assert.equal(await outcome(handler(pushing({ body: endless }))), "TOOLARGE");
    const visitor = new AbortController();
    const stalled = new ReadableStream(
      { pull: () => visitor.abort(), cancel },
      { highWaterMark: 0 },
    );
    await handler(pushing({ body: stalled, signal: visitor.signal }));
    await handler(pushing({ signal: visitor.signal }));
    await until(() => cancels === 2);
    assert.equal((await db.queue("default").count()).waiting, 1);
  });

  test("the function role receives the framework's own request or context", async () => {
    await using db = await open({ memory: true });
    const handler = db.console({ path, role: (request) => "user" in request && "read" });
    const user = "ann";
    const adapters: RequestListener[] = [
      (request, response) => handler(Object.assign(request, { user }), response),
      (raw, response) => handler({ raw, headers: raw.headers, user }, response),
      (req, res) => handler({ req, res, originalUrl: req.url, request: {}, user }, () => {}),
    ];
    for (const adapter of adapters) {
      using site = await serve(adapter);
      assert.equal(await outcome(site.get("/v1/status")), 200);
    }
    const request = new Request(`http://localhost${path}/v1/status`);
    assert.equal(await outcome(handler(request)), "NOROLE");
    assert.equal(await outcome(handler(Object.assign(request, { user }))), 200);
  });

  test("a function role that fails or returns no role admits nobody, and only the log says why", async () => {
    const logged: object[] = [];
    const logger = { ...silentLogger, error: (fields: object) => void logged.push(fields) };
    await using db = await open({ memory: true, logger });
    const failures: (() => unknown)[] = [
      () => assert.fail("secret"),
      () => Promise.reject(new Error("secret")),
      ...["secret", true, "peer", "Admin", ["admin"], { role: "admin" }].map(
        (value) => () => value,
      ),
    ];
    for (const role of failures) {
      using site = await serve(db.console({ path, role } as ConsoleOptions));
      const response = await site.get("/v1/records");
      const text = await response.text();
      assert.deepEqual([response.status, JSON.parse(text).code], [500, "NOROLE"]);
      assert.doesNotMatch(text, /secret/);
    }
    assert.equal(logged.length, failures.length);
    assert.match(JSON.stringify(logged), /secret.*secret.*returned \\"secret.*returned true/);
  });

  test("another site may link to the page, and to nothing else", async () => {
    await using db = await open({ memory: true });
    using site = await serveRequests(db.console({ path, role: "read" }));
    const headers = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" };
    for (const page of ["/", "/index.html"])
      assert.equal(await outcome(site.get(page, { headers })), 200);
    assert.equal(await outcome(site.get("/v1/status", { headers })), "BADORIGIN");
  });

  test("an aborted backup does not look complete", async () => {
    await using db = await open({ memory: true });
    using site = await serveRequests(db.console({ path, role: "admin" }));
    const visitor = new AbortController();
    const backup = await site.get("/v1/backup", { signal: visitor.signal });
    visitor.abort();
    await assert.rejects(backup.arrayBuffer(), { code: "CLOSED" });
  });

  test("a Response is read on demand, and its source ends at an abort, a cancel or HEAD", async () => {
    let [openCount, chunksCount] = [0, 0];
    const handler = consoleOf(async function* () {
      openCount++;
      try {
        for (; ; chunksCount++) yield Buffer.from('{"status":200,"headers":{}}');
      } finally {
        openCount--;
      }
    })({ role: "read" }, silentLogger);
    using site = await serveRequests(handler);
    const visitor = new AbortController();
    const [aborted, cancelled] = [
      await site.get("", { signal: visitor.signal }),
      await site.get(""),
    ];
    await site.get("", { method: "HEAD" });
    assert.equal(openCount, 2);
    visitor.abort();
    await cancelled.body?.cancel();
    await until(() => openCount === 0);
    await aborted.text();
    assert.ok(chunksCount <= 4);
  });
});

test("a mounted console has no higher role than the token of its connection", async () => {
  await using node = await open({ memory: true });
  const sha256 = createHash("sha256").update("secret").digest("hex");
  const { clientAddress } = await node.listen({
    port: 0,
    clientPort: 0,
    tokens: [{ name: "viewer", role: "read", sha256 }],
  });
  await using db = await connect(must(clientAddress), { token: "secret" });
  using site = await serve(db.console({ path, role: "admin" }));
  assert.equal(await outcome(site.post("queue.list", {})), 200);
  assert.equal(await outcome(site.post("queue.push", push)), "NOPERM");
});

test("each owner of a shared directory records the charts, before any console has asked", async (t) => {
  using directory = new TemporaryDirectory();
  const recording = t.mock.method(ActivityRecorder.prototype, "run").mock;
  const recordersCount = () => new Set(recording.calls.map((call) => call.this)).size;
  await using owner = await open(directory.path, { shared: true });
  await using worker = await open(directory.path, { shared: true });
  assert.equal(recordersCount(), 1);
  await owner.close();
  using site = await serve(worker.console({ path, role: "read" }));
  await worker.queues();
  assert.equal(await outcome(site.post("queue.list", {})), 200);
  assert.equal(recordersCount(), 2);
});

test("console requires a role, and names both kinds", async () => {
  await using db = await open({ memory: true });
  for (const options of [undefined, {}, { path }, { role: null }])
    assert.throws(() => db.console(options as ConsoleOptions), {
      code: "BADCONFIG",
      message: /^role .*"read", "write" or "admin" .* behind your login.* function of the request/,
    });
});

test("console names an invalid option at once", async () => {
  await using db = await open({ memory: true });
  for (const wrong of [
    { role: "peer" },
    { path: "jobs" },
    { path: "/jobs*" },
    { origins: ["*"] },
    { tokens: [] },
  ]) {
    const { code, message } = await refusal(() =>
      db.console({ role: "read", ...wrong } as ConsoleOptions),
    );
    assert.match(`${code} ${message}`, new RegExp(`^BADCONFIG .*${Object.keys(wrong)[0]}`));
  }
});
