/** The S3 store against a scripted server, for the answers that a healthy real one never gives. */
import assert from "node:assert/strict";
import { type IncomingMessage, type RequestListener, createServer } from "node:http";
import { type TestContext, test } from "node:test";
import { inspect } from "node:util";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { limits } from "../../../src/base/limits.ts";
import { openStore } from "../../../src/base/objects/open-store.ts";
import { callsOf, keysOf } from "../../contract/object-store.ts";
import { refusal, until } from "../../support/checks.ts";
import { closedPort, listenLocally } from "../../support/resources.ts";

const bytes = Buffer.from("one");
const stored = answer(200, "", { etag: '"1"' });

/** Each request goes to the next listener of `script`. The last one stays. */
async function scripted(t: TestContext, ...script: RequestListener[]) {
  const requests: IncomingMessage[] = [];
  const server = createServer((request, response) => {
    requests.push(request);
    (script.length > 1 ? script.shift() : script[0])?.(request, response);
  });
  const endpoint = `http://127.0.0.1:${await listenLocally(server)}`;
  t.after(() => server.close().closeAllConnections());
  const keys = { accessKeyId: "hush-id", secretAccessKey: "hush-key", sessionToken: "hush-token" };
  const place = { url: "s3://backups/shop", endpoint, credentials: () => keys };
  const clock = new SimulatedClock();
  clock.soon = (task) => void setImmediate(task);
  return { store: openStore(place, clock, {}), script, requests, server, keys, place, clock };
}

function answer(status: number, body = "", headers = {}): RequestListener {
  return (_, response) => void response.writeHead(status, headers).end(body);
}

function failure(status: number, code: string, more = ""): RequestListener {
  return answer(status, `<Error><Code>${code}</Code>${more}</Error>`);
}

function page(names: readonly string[], token?: string): RequestListener {
  const contents = names.map((name) => `<Contents><Key>shop/${name}</Key></Contents>`).join("");
  const next = `<IsTruncated>${token !== undefined}</IsTruncated><NextContinuationToken>${token ?? ""}</NextContinuationToken>`;
  return answer(200, `<ListBucketResult>${contents}${next}</ListBucketResult>`);
}

test("each failure has its code and cause, shows no key, and is not repeated", async (t) => {
  const { store, script, requests, place } = await scripted(t);
  const html = { "content-type": "text/html", etag: '"1"' };
  const huge = { "content-length": limits.archiveObjectMaxBytes + 1 };
  for (const [listener, code, expected] of [
    [failure(409, "ConditionalRequestConflict"), "NOCONNECTION", /409 Conditional/],
    [failure(503, "SlowDown"), "NOCONNECTION", /503 SlowDown/],
    [failure(400, "RequestTimeout"), "NOCONNECTION", /RequestTimeout/],
    [answer(429), "NOCONNECTION", /HTTP 429/],
    [answer(502, "<html>", html), "NOCONNECTION", /HTTP 502/],
    [answer(200, "half", { "content-length": 8, connection: "close" }), "NOCONNECTION", /failed/],
    [failure(400, "ExpiredToken"), "BADCONFIG", /token from credentials\(\) has expired/],
    [failure(403, "AccessDenied"), "BADCONFIG", /allow s3:\w+ on .*backups\/shop\/\*/],
    [failure(404, "NoSuchBucket"), "BADCONFIG", /bucket "backups" does not exist/],
    [failure(400, "Malformed", "<Region>eu-west-1</Region>"), "BADCONFIG", /region "eu-west-1"/],
    [answer(301, "", { "x-amz-bucket-region": "eu-west-2" }), "BADCONFIG", /region "eu-west-2"/],
    [answer(307, "", { location: place.endpoint }), "BADCONFIG", /redirects/],
    [failure(400, "Odd", "<Message>hush-token\nis odd</Message>"), "BADCONFIG", /says "….*is odd"/],
    [answer(200, "<html>", html), "BADCONFIG", /does not answer like an S3 store/],
    [answer(404, "Not found"), "BADCONFIG", /does not answer like an S3 store/],
    [answer(200, "x", huge), "BADCONFIG", /more than 67,108,864 bytes/],
  ] as const)
    for (const call of callsOf(store)) {
      script[0] = listener;
      const error = await refusal(call);
      assert.match(error.message, /^the archive s3:\/\/backups\/shop: /);
      assert.match(error.message, expected);
      assert.equal(error.code, code, error.message);
      assert.doesNotMatch(inspect(error), /hush/);
      assert.equal(requests.splice(0).length, 1);
    }
});

test("a bare 200 is neither a stored object nor an empty listing", async (t) => {
  const { store } = await scripted(t, answer(200));
  await assert.rejects(store.create("log/1", bytes), /does not answer like an S3 store/);
  await assert.rejects(keysOf(store, "log"), /does not answer like an S3 store/);
});

test("a closed port and a port without TLS are named", async (t) => {
  const { place, clock } = await scripted(t);
  for (const [endpoint, code, message] of [
    [`http://127.0.0.1:${await closedPort()}`, "NOCONNECTION", /refuses the connection/],
    [place.endpoint.replace("http", "https"), "BADCONFIG", /does not use TLS/],
  ] as const)
    await assert.rejects(openStore({ ...place, endpoint }, clock, {}).get("log/1"), {
      code,
      message,
    });
});

test("a condition that the server does not implement is dropped", async (t) => {
  const { store, requests } = await scripted(t, failure(501, "NotImplemented"), stored);
  for (let count = 0; count < 2; count++) assert.equal(await store.create("log/1", bytes), true);
  const conditions = requests.map(({ headers }) => headers["if-none-match"]);
  assert.deepEqual(conditions, ["*", undefined, undefined]);
});

test("a condition that has worked is never dropped", async (t) => {
  const { store } = await scripted(t, answer(412), failure(501, "NotImplemented"), stored);
  assert.equal(await store.create("log/1", bytes), false);
  await assert.rejects(store.create("log/1", bytes), /501 NotImplemented/);
});

test("refused keys are replaced within the call", async (t) => {
  const { store, keys, requests } = await scripted(t, stored, failure(400, "ExpiredToken"), stored);
  await store.create("log/1", bytes);
  keys.sessionToken = "new";
  assert.equal(await store.create("log/2", bytes), true);
  const tokens = requests.map(({ headers }) => headers["x-amz-security-token"]);
  assert.deepEqual(tokens, ["hush-token", "hush-token", "new"]);
});

test("a listing requests pages as needed, and goes on after an empty one", async (t) => {
  const pages = [
    page(["log/2"], "a+&amp;&#x3D;&#39;"),
    page([]),
    page([], "b"),
    page(["log/2/log/1", "log/3"]),
  ];
  const { store, requests } = await scripted(t, ...pages);
  const seen: string[] = [];
  for await (const key of store.list("log", { after: "log/1" }))
    seen.push(`${key} ${requests.length}`);
  assert.deepEqual(seen, ["log/2 2", "log/3 4"]);
  assert.match(requests[0]?.url ?? "", /&start-after=shop%2Flog%2F1%21$/);
  assert.match(requests[2]?.url ?? "", /&continuation-token=a%2B%26%3D%27$/);
});

test("a listing that may be incomplete is refused", async (t) => {
  const { store, script } = await scripted(t);
  for (const [message, ...listeners] of [
    [/not in ascending order/, page(["log/2"], "a"), page([]), page(["log/1"])],
    [/names no next page/, page(["log/1"], "")],
    [/repeats a page/, page([], "same")],
    [/outside the prefix/, page(["log%2F1"])],
    [/does not answer like/, answer(200, "<ListBucketResult><Contents>")],
  ] as const) {
    script.splice(0, 1, ...listeners);
    await assert.rejects(keysOf(store, "log"), { code: "BADCONFIG", message });
  }
});

test("a stale connection is replaced, but a new one that breaks fails the call", async (t) => {
  const { store, requests } = await scripted(t, stored, hangUp, stored, hangUp);
  for (const key of ["log/1", "log/2"]) assert.equal(await store.create(key, bytes), true);
  await assert.rejects(store.get("log/1"), { code: "NOCONNECTION", message: /ECONNRESET/ });
  assert.equal(requests.length, 4);
});

test("silence and an abort each end a request and its connection", async (t) => {
  const { store, requests, clock } = await scripted(t);
  const stop = new AbortController();
  const silent = assert.rejects(store.get("log/1"), { code: "NOCONNECTION", message: /for 30 s/ });
  const aborted = assert.rejects(store.create("log/1", bytes, stop.signal), { message: "enough" });
  await until(() => requests.length === 2);
  stop.abort(new Error("enough"));
  await aborted;
  clock.advance(limits.storeSilenceMaxMs);
  await silent;
  await until(() => requests.every(({ socket }) => socket.destroyed));
  assert.equal(clock.timerCount, 0);
});

test("a small request without a response is repeated on a new connection", async (t) => {
  const { store, requests, clock } = await scripted(t, stored, () => {}, stored);
  await store.create("log/1", bytes);
  const created = store.create("log/2", bytes);
  await until(() => requests.length === 2);
  clock.advance(limits.storeRepeatAfterMs);
  assert.equal(await created, true);
  const [first, lost, repeated] = requests.map(({ socket }) => socket);
  assert.deepEqual([lost === first, repeated === first], [true, false]);
  await until(() => lost?.destroyed === true);
  assert.equal(clock.timerCount, 0);
});

test("a slow store's first response counts after the repeat, and a large upload is sent once", async (t) => {
  const waiting: (() => void)[] = [];
  const { store, requests, clock } = await scripted(t, (request, response) => {
    request.resume().on("end", () => waiting.push(() => stored(request, response)));
  });
  const created = [store.create("log/1", bytes), store.create("log/2", Buffer.alloc(1_000_000))];
  await until(() => waiting.length === 2);
  clock.advance(3 * limits.storeRepeatAfterMs);
  await until(() => waiting.length === 3);
  for (const respond of waiting.slice(0, 2)) respond();
  assert.deepEqual(await Promise.all(created), [true, true]);
  assert.deepEqual(
    requests.slice(2).map(({ url }) => url),
    ["/backups/shop/log/1"],
  );
});

// The bucket "127" is the first label of the host.
for (const [style, script, path] of [
  ["the bucket's URL", [page([])], "/shop/log/1"],
  ["a store's, by chance", [failure(403, "AccessDenied"), page([])], "/127/shop/log/1"],
] as const)
  test(`an endpoint that begins with the bucket works if it is ${style}`, async (t) => {
    const { place, clock, requests } = await scripted(t, answer(503), ...script, stored);
    const store = openStore({ ...place, url: "s3://127/shop" }, clock, {});
    await assert.rejects(store.create("log/1", bytes), { code: "NOCONNECTION" });
    for (let count = 0; count < 2; count++) assert.equal(await store.create("log/1", bytes), true);
    assert.deepEqual(
      requests.slice(1 + script.length).map(({ url }) => url),
      [path, path],
    );
  });

test("slow transfers outlast the limit of silence", async (t) => {
  const { store, script, clock } = await scripted(t);
  // At this rate, the largest socket buffers drain within the limit.
  const pass = (chunk: Buffer): void => clock.advance(chunk.length / 1_000);
  const object = Buffer.alloc(40_000_000);
  script[0] = (request, response) =>
    request.on("data", pass).on("end", () => stored(request, response));
  assert.equal(await store.create("log/1", object), true);
  script[0] = (_, response) => {
    const send = (leftCount: number): void => {
      clock.advance(1_000);
      if (leftCount === 0) response.end();
      else response.write("x", () => setTimeout(send, 1, leftCount - 1));
    };
    send(60);
  };
  assert.equal((await store.get("log/1"))?.length, 60);
});

test("a large object is not sent after a refusal, but is sent without an invitation", async (t) => {
  const { store, server, clock } = await scripted(t);
  const object = Buffer.alloc(1_000_000);
  server.once("checkContinue", answer(412));
  assert.equal(await store.create("log/1", object), false);
  const silently: RequestListener = (request, response) => {
    request.resume().on("end", () => stored(request, response));
    clock.advance(1_000);
  };
  server.once("checkContinue", silently);
  assert.equal(await store.create("log/2", object), true);
});

function hangUp(request: IncomingMessage): void {
  request.socket.destroy();
}
