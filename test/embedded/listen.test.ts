/** `db.listen()` lets other programs use an embedded database like a server, until it closes. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { createServer } from "node:net";
import { suite, test } from "node:test";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import { connect } from "../../src/embedded/connect.ts";
import type { ListenOptions } from "../../src/embedded/embedded-truba.ts";
import { open } from "../../src/embedded/open.ts";
import type { NodeStatus } from "../../src/protocol/node-status.ts";
import { refusal } from "../support/checks.ts";
import { noTasks } from "../client/ways.ts";
import { freePort, TemporaryDirectory, listenLocally } from "../support/resources.ts";

suite("listen", () => {
  test("listen serves the same database over HTTP, over RESP, in the console and in process", async () => {
    await using db = await open({ memory: true });
    const listening = await db.listen({ port: 0, clientPort: 0 });
    assert.equal(listening.url, `http://127.0.0.1:${listening.port}`);
    const pushed = await fetch(`${listening.url}/v1/queues/default/tasks`, {
      method: "POST",
      headers: { "content-type": "text/plain" },
      body: "over HTTP",
    });
    assert.equal(pushed.status, 201);
    await using far = await connect(listening.clientAddress ?? "");
    await using web = await connectHttp(listening.url);
    const task = await far.queue("default").pop();
    assert.equal(task?.text(), "over HTTP");
    // An in-process push wakes a remote pop, and still gets its own response.
    const waiting = web.queue("default").pop({ wait: "20s" });
    await db.queue("default").push("from inside");
    const second = await waiting;
    assert.equal(second?.text(), "from inside");
    await Promise.all([task?.ack(), second?.ack()]);
    assert.deepEqual(await db.queue("default").count(), noTasks);
    const page = await fetch(listening.url, { headers: { accept: "text/html" } });
    assert.match(page.headers.get("content-type") ?? "", /^text\/html/);
    assert.match(await page.text(), /<title>/);
    const { clientAddress } = (await (await fetch(`${listening.url}/v1/status`)).json()) as {
      clientAddress?: string;
    };
    assert.equal(clientAddress, listening.clientAddress);
  });

  test("the status reports disk space for a data directory, but not for an in-memory database", async () => {
    using directory = new TemporaryDirectory();
    await using stored = await open(directory.path);
    await using inMemory = await open({ memory: true });
    const [disk, none] = await Promise.all(
      [stored, inMemory].map(async (db) => {
        const { url } = await db.listen({ port: 0 });
        return ((await (await fetch(`${url}/v1/status`)).json()) as NodeStatus).disk;
      }),
    );
    assert.ok(disk !== undefined && disk.freeBytes > 0 && disk.freeBytes <= disk.totalBytes);
    assert.equal(none, undefined);
  });

  test("closing a listener frees its ports, and closing the database closes all listeners", async () => {
    await using db = await open({ memory: true });
    const first = await db.listen({ port: await freePort() });
    assert.equal(first.clientAddress, undefined);
    await first.close();
    await assert.rejects(fetch(first.url));
    await db.queue("default").push("still open");
    const again = await db.listen({ port: first.port, clientPort: 0 });
    await using far = await connect(again.clientAddress ?? "");
    assert.equal((await far.queue("default").pop())?.text(), "still open");
    await db.close();
    await assert.rejects(fetch(again.url));
    await assert.rejects(db.listen({ port: 0 }), { code: "CLOSED" });
  });

  test("listen fails with EADDRINUSE and the port number, and leaves no port open", async () => {
    await using db = await open({ memory: true });
    const other = createServer();
    const port = await listenLocally(other);
    await assert.rejects(db.listen({ port, clientPort: 0 }), {
      code: "EADDRINUSE",
      message: new RegExp(String(port)),
    });
    await new Promise((done) => other.close(done));
    await (await db.listen({ port })).close();
  });

  test("listen rejects an invalid option with its name, value and allowed range", async () => {
    await using db = await open({ memory: true });
    const token = { name: "a", role: "read", sha256: "0".repeat(64) };
    const refused: readonly [object, RegExp][] = [
      [{ port: 65_536 }, /port is 65536; .* 0 to 65535/],
      [{ port: "8080" }, /port is "8080"/],
      [{ clientPort: -1 }, /clientPort is -1/],
      [{ ports: 1 }, /"ports" is not an option of listen; did you mean port\?/],
      [{ host: 7 }, /host is 7; it must be/],
      [{ host: "" }, /host is ""; it must be/],
      [{ insecure: "no" }, /insecure is "no"; it must be true or false/],
      [{ host: "0.0.0.0" }, /0\.0\.0\.0 can be reached from other machines/],
      [{ httpOrigins: ["app.example"] }, /httpOrigins is "app.example"/],
      [{ httpOrigins: "https://app.example" }, /httpOrigins is ".*"; it must be a list/],
      [{ tokens: [{ ...token, role: "root" }] }, /token "a" has the role "root"/],
      [{ tokens: [{ ...token, sha256: "secret" }] }, /sha256 of the token "a" must be/],
      [{ tokens: [token, token] }, /token "a" is listed twice/],
    ];
    for (const [options, expected] of refused) {
      const { code, message } = await refusal(db.listen({ port: 0, ...options }));
      assert.equal(code, "BADCONFIG");
      assert.match(message, expected);
      assert.doesNotMatch(message, /secret/);
    }
  });

  test("listen serves a forwarded request only with tokens or insecure, also if shared", async () => {
    using directory = new TemporaryDirectory();
    await using own = await open({ memory: true });
    await using shared = await open(directory.path, { shared: true });
    const sha256 = createHash("sha256").update("a-secret").digest("hex");
    const tokens = [{ name: "reader", role: "read", sha256 }] as const;
    const headers = { "x-forwarded-for": "203.0.113.9", authorization: "Bearer a-secret" };
    for (const db of [own, shared]) {
      const statuses = [];
      for (const options of [{}, { tokens }, { insecure: true }]) {
        await using listening = await db.listen({ port: await freePort(), ...options });
        statuses.push((await fetch(`${listening.url}/v1/queues`, { headers })).status);
      }
      assert.deepEqual(statuses, [403, 200, 200]);
    }
  });

  test("listen admits only the configured tokens and origins", async () => {
    await using db = await open({ memory: true });
    const sha256 = createHash("sha256").update("a-secret").digest("hex");
    const options: ListenOptions = {
      port: 0,
      tokens: [{ name: "reader", role: "read", sha256 }],
      httpOrigins: ["https://app.example/"],
    };
    const { url } = await db.listen(options);
    const ask = async (headers: Record<string, string>): Promise<Response> =>
      fetch(`${url}/v1/queues`, { headers });
    assert.equal((await ask({})).status, 401);
    const entry = { authorization: "Bearer a-secret" };
    assert.equal((await ask(entry)).status, 200);
    const shared = await ask({ ...entry, origin: "https://app.example" });
    assert.equal(shared.headers.get("access-control-allow-origin"), "https://app.example");
    assert.equal((await ask({ ...entry, origin: "https://other.example" })).status, 403);
  });
});
