/** Addresses, tokens and TLS of the client, and its retries over HTTP. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import type { TrubaError } from "../../src/base/errors.ts";
import { SystemRandom } from "../../src/base/system-random.ts";
import { parseAddress } from "../../src/base/network/addresses.ts";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import { connect } from "../../src/embedded/connect.ts";
import { EventStreamDecoder } from "../../src/client/http/event-stream.ts";
import { RequestIds } from "../../src/client/request-ids.ts";
import { Certificates, noOpenssl } from "../support/certificates.ts";
import { pluck, until } from "../support/checks.ts";
import { closedPort } from "../support/resources.ts";
import { tokenOf } from "../server/ports.ts";
import { TestNode } from "./test-node.ts";

const token = (name: string, role: "write" | "read") => tokenOf(name, role, `secret-of-${name}`);

/** Sends a request that the test can abort. */
function breakable(address: string, init: RequestInit, { signal }: AbortController) {
  return fetch(address, { ...init, signal: AbortSignal.any([signal, must(init.signal)]) });
}

suite("connect", () => {
  let node: TestNode;
  before(async () => {
    node = await TestNode.start({ tokens: [token("ann", "write"), token("bob", "read")] });
  });
  after(() => node.stop());

  test("a node with tokens admits only valid ones and enforces their roles, over RESP and HTTP", async () => {
    const ways = [
      (options: object) => connect(node.address, options),
      async (options: object) => connectHttp(await node.httpUrl(), options),
    ];
    for (const enter of ways) {
      await assert.rejects(enter({}), { code: "NOAUTH" });
      await assert.rejects(enter({ token: "secret-of-eve" }), { code: "WRONGPASS" });
      await using ann = await enter({ token: "secret-of-ann" });
      await ann.queue("default").push("x");
      await using bob = await enter({ token: "secret-of-bob" });
      assert.equal((await bob.queue("default").count()).leased, 0);
      await assert.rejects(bob.queue("default").push("x"), { code: "NOPERM" });
      const worker = bob.queue("default").work({}, () => {});
      await assert.rejects(worker.finished(), { code: "NOPERM" });
    }
  });

  test("connect rejects a closed port with NOCONNECTION and a bad address with BADVALUE", async () => {
    const nobody = `127.0.0.1:${await closedPort()}`;
    const timeout = "50ms";
    await assert.rejects(connect(nobody, { timeout }), { code: "NOCONNECTION" });
    await assert.rejects(connectHttp(`http://${nobody}`, { timeout }), { code: "NOCONNECTION" });
    await assert.rejects(connect([]), { code: "BADVALUE" });
    await assert.rejects(connect("http://x"), { code: "BADVALUE" });
    await assert.rejects(connectHttp("127.0.0.1:8080"), { code: "BADVALUE" });
  });

  test("connect rejects a port or URL that does not speak the expected protocol", async () => {
    const url = new URL(await node.httpUrl());
    // The HTTP port treats HELLO as a malformed request and closes the connection.
    await assert.rejects(connect(`127.0.0.1:${url.port}`), { code: "NOCONNECTION" });
    await assert.rejects(connectHttp(`${url.origin}/elsewhere`), (error) =>
      ["NOROUTE", "NOAUTH", "BADANSWER"].includes((error as TrubaError).code),
    );
  });

  test("parseAddress accepts HOST, HOST:PORT and [IPV6]:PORT, with or without truba://", () => {
    assert.throws(() => parseAddress("8765"), /"8765" is not a node address; .* HOST:PORT/);
    assert.deepEqual(parseAddress("a.example"), { host: "a.example", port: 8_765 });
    assert.deepEqual(parseAddress("truba://a:1"), { host: "a", port: 1 });
    assert.deepEqual(parseAddress("[::1]:80"), { host: "::1", port: 80 });
    assert.deepEqual(parseAddress("[::1]"), { host: "::1", port: 8_765 });
    for (const bad of ["", ":1", "a:", "a:0", "a:65536", "a b", "::1", "a:1:2", "redis://a", "a/b"])
      assert.throws(() => parseAddress(bad), { code: "BADVALUE" }, bad);
  });
});

test(
  "over TLS, a client trusts only the given authorities and presents its own certificate",
  { skip: noOpenssl },
  async () => {
    using certificates = new Certificates();
    const { authority, server, client, stranger } = certificates;
    const clientAuthorities = authority.certificate;
    await using node = await TestNode.start({ tls: { ...server, clientAuthorities } });
    const own = { certificate: client.certificate, key: client.key };
    {
      await using db = await connect(node.address, {
        tls: { authorities: authority.certificate, ...own },
      });
      await db.queue("default").push("x");
      assert.equal((await db.queue("default").pop())?.deliveries, 1);
    }
    const strange = { tls: { authorities: stranger.certificate, ...own } };
    await assert.rejects(connect(node.address, strange), { code: "NOCONNECTION" });
    const nameless = { tls: { authorities: authority.certificate }, timeout: "100ms" } as const;
    await assert.rejects(connect(node.address, nameless), { code: "NOCONNECTION" });
  },
);

suite("the client over HTTP", () => {
  test("a consumer whose event stream breaks keeps its tasks and continues on a new stream", async () => {
    await using node = await TestNode.start();
    const streams: AbortController[] = [];
    const url = await node.httpUrl();
    await using db = await connectHttp(url, {
      fetch(address, init) {
        if (!address.endsWith("/v1/streams")) return fetch(address, init);
        const breaking = new AbortController();
        streams.push(breaking);
        return breakable(address, init, breaking);
      },
    });
    const jobs = db.queue("default");
    await jobs.push("x");
    const consumer = jobs.consume({ prefetch: 2 });
    const first = await consumer.next();
    assert.ok(first.done !== true);
    streams[0]?.abort();
    await until(() => streams.length === 2);
    await jobs.push("y");
    const next = await consumer.next();
    assert.deepEqual([next.value?.text(), first.value.signal.aborted], ["y", false]);
    await first.value.ack();
    await consumer.return();
  });

  test("a group whose stream breaks before its response frees the credit of its task", async () => {
    await using node = await TestNode.start();
    let breaking = new AbortController();
    await using db = await connectHttp(await node.httpUrl(), {
      async fetch(address, init) {
        if (address.endsWith("/v1/streams")) {
          breaking = new AbortController();
          return breakable(address, init, breaking);
        }
        const response = await fetch(address, init);
        if (address.endsWith("/v1/batch")) {
          breaking.abort();
          await new Promise((resolve) => setImmediate(resolve));
        }
        return response;
      },
    });
    const jobs = db.queue("default");
    await jobs.push("x");
    const consumer = jobs.consume({ prefetch: 1 });
    const first = await consumer.next();
    assert.ok(first.done !== true);
    await db.atomic((group) => group.ack(first.value));
    const { task } = await jobs.push("y");
    assert.equal((await consumer.next()).value?.task, task);
  });

  test("a request that a proxy rejects temporarily is resent after Retry-After", async () => {
    await using node = await TestNode.start();
    const url = await node.httpUrl();
    for (const status of [408, 425, 429, 503]) {
      const sentMs: number[] = [];
      await using db = await connectHttp(url, {
        fetch(address, init) {
          if (!address.endsWith("queue.push")) return fetch(address, init);
          sentMs.push(performance.now());
          const headers = { "content-type": "text/html", "retry-after": "0.2" };
          return sentMs.length > 1
            ? fetch(address, init)
            : Promise.resolve(new Response("<html>not now</html>", { status, headers }));
        },
      });
      await db.queue("default").push("x");
      const [first = 0, second = 0] = sentMs;
      assert.ok(second - first >= 199, `after ${status} it waited ${second - first} ms`);
    }
    await using web = await connectHttp(url);
    assert.equal((await web.queue("default").count()).waiting, 4);
  });

  test("P3: a patch is applied once after an offline period that lost its request or response", async () => {
    await using node = await TestNode.start();
    for (const lost of ["request", "answer"]) {
      let sent = 0;
      let offline = false;
      await using db = await connectHttp(await node.httpUrl(), {
        timeout: "1h",
        async fetch(address, init) {
          if (init?.method === "PATCH" && !address.includes("dry-run") && sent++ === 0) {
            if (lost === "answer") await fetch(address, init);
            offline = true;
            setTimeout(() => (offline = false), 200);
          }
          if (offline) throw new TypeError("Failed to fetch");
          return fetch(address, init);
        },
      });
      const list = db.document(lost);
      await list.put({ items: ["bread"] });
      const { verdict, id } = await list.patch([{ op: "add", path: "/items/-", value: "milk" }]);
      assert.deepEqual([verdict.kind, id], ["ok", 2]);
      assert.deepEqual((await list.get()).value, { items: ["bread", "milk"] });
      assert.equal(sent, lost === "answer" ? 1 : 2);
    }
  });

  test("P3: a write whose response is lost is resent with the same id and takes effect once", async () => {
    await using node = await TestNode.start();
    const url = await node.httpUrl();
    let broken = 0;
    await using db = await connectHttp(url, {
      async fetch(address, init) {
        const response = await fetch(address, init);
        if (address.endsWith("queue.push") && broken++ < 2) throw new TypeError("connection reset");
        return response;
      },
    });
    const pushed = await db.queue("default").push("x");
    assert.equal(broken, 3);
    assert.deepEqual(pluck(await db.queue("default").peek(), "task"), [pushed.task]);
  });

  test("server-sent events decode the same for any chunk size (HTML standard §9.2.6)", () => {
    const text =
      ":\n\nevent: a\ndata: 1\ndata: é\r\n\r\ndata:x\rid: 7\r\revent: none\n\n: c\ndata\n\ndata: cut";
    const bytes = new TextEncoder().encode(text);
    const wanted = [
      { event: "a", data: "1\né" },
      { event: "message", data: "x" },
      { event: "message", data: "" },
    ];
    for (const step of [1, 2, 3, 7, bytes.length]) {
      const decoder = new EventStreamDecoder();
      const got = [];
      for (let at = 0; at < bytes.length; at += step)
        got.push(...decoder.push(bytes.subarray(at, at + step)));
      assert.deepEqual(got, wanted, `in pieces of ${step}`);
    }
  });
});

test("a request id holds the client id, a sequence number and the distance to the oldest unsettled one", () => {
  const ids = new RequestIds(new SystemRandom());
  const [first, ...others] = Array.from({ length: 4 }, () => ids.next());
  const client = /^~([\w-]{16})~1~0$/.exec(first ?? "")?.[1];
  assert.deepEqual(others, [`~${client}~2~1`, `~${client}~3~2`, `~${client}~4~3`]);
  ids.settle(3);
  assert.equal(ids.next(), `~${client}~5~4`);
  ids.settle(1);
  assert.equal(ids.next(), `~${client}~6~4`);
  ids.settle(2);
  assert.equal(ids.next(), `~${client}~7~3`);
  assert.notEqual(new RequestIds(new SystemRandom()).next(), first);
});
