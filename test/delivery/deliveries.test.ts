/**
 * Checks docs/reference/handlers.md over real sockets. test/processes/work/handlers.test.ts covers
 * node failures.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { suite, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Webhook } from "standardwebhooks";
import { must } from "../../src/base/assert.ts";
import { maxLevel } from "../../src/base/feature-level.ts";
import { sha256Hex } from "../../src/base/sha256.ts";
import { limits } from "../../src/base/limits.ts";
import { queue } from "../../src/client/definitions.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import { Certificates, noOpenssl } from "../support/certificates.ts";
import { until } from "../support/checks.ts";
import { enough, none } from "../node/disk-space.ts";
import { deliveryWorld } from "./delivery-world.ts";

const secretOf = (fill: string): string => `whsec_${Buffer.alloc(32, fill).toString("base64")}`;

/** Lets the handler respond while the disk is full, and frees it after a write was repeated. */
async function whileFull(
  t: TestContext,
  { host }: Awaited<ReturnType<typeof deliveryWorld>>,
  respond: () => void,
): Promise<void> {
  const calls = t.mock.method(LocalChannel.prototype, "call");
  host.setDiskSpace(none);
  respond();
  const writes = () =>
    calls.mock.calls.filter((call) => /\.(ack|append|turn)$/.test(call.arguments[0]));
  await until(() => writes().length >= 2, "the write is repeated");
  host.setDiskSpace(enough);
}

suite("handlers over HTTP: sessions", () => {
  test("a session stays active past its silence timeout while the handler works", async () => {
    await using here = await deliveryWorld({ kind: { silence: "1s" } });
    await here.jobs.start("a");
    const { response, data } = await here.next();
    await sleep(1_500);
    const { epoch } = await here.jobs.get(data.session);
    assert.deepEqual([epoch, response.destroyed, here.inbox.length], [data.epoch, false, 0]);
  });

  test("each step is posted after the previous one is durable, on one connection", async () => {
    await using here = await deliveryWorld();
    const session = await here.jobs.start("груша", { tag: "Ёж. 7" });
    const steps = [
      [[{ text: "груша" }], { append: { base64: "/wA=" } }],
      [[{ text: "груша" }, { base64: "/wA=" }], { replace: "", append: null }],
      [[{ text: "" }], { delete: true }],
    ] as const;
    const ids = new Set<unknown>();
    const sockets = new Set<unknown>();
    for (const [records, next] of steps) {
      const request = await here.next();
      const { epoch, recordsCount } = await here.jobs.get(session);
      assert.deepEqual(request.data, {
        session,
        kind: "job",
        attempt: 1,
        epoch,
        records,
        signals: [],
      });
      assert.equal(recordsCount, records.length);
      ids.add(request.headers["webhook-id"]);
      sockets.add(request.response.socket);
      request.answer(next);
    }
    await here.finished();
    assert.deepEqual([ids.size, sockets.size], [3, 1]);
  });

  test("sessions stored for 2 s are posted on time and in store order, with records in order", async () => {
    await using here = await deliveryWorld({ kind: { concurrency: 1 } });
    const second = await here.jobs.new("second", { tag: "t" });
    const first = await here.jobs.new("a", { tag: "t" });
    await first.append("b");
    const storedMs = here.channel.serverNowMs();
    await Promise.all([first.store("2s"), second.store("2s")]);
    const request = await here.next();
    assert.ok(here.channel.serverNowMs() >= storedMs + 2_000);
    assert.deepEqual(request.data["records"], [{ text: "a" }, { text: "b" }]);
    request.answer({ delete: true });
    assert.equal((await here.next()).data.session, second.id);
  });

  test("standardwebhooks verifies a request with each secret; headers and trace are included", async () => {
    await using here = await deliveryWorld({
      kind: { "secret-file": "secret", "headers-file": "headers" },
      files: {
        secret: `${secretOf("a")}\r\n${secretOf("b")}\r\n`,
        headers: "# ours\nAuthorization: Bearer a:b\n",
      },
    });
    const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
    await here.channel.call("session.new", {
      kind: "job",
      data: Buffer.from("é"),
      afterMs: 0,
      traceparent,
    });
    const { body, headers } = await here.next();
    const verify = (fill: string) =>
      new Webhook(secretOf(fill)).verify(body, headers) as { type: string };
    assert.deepEqual([verify("a").type, verify("b").type], ["session.due", "session.due"]);
    assert.throws(() => verify("c"), /No matching signature/);
    assert.deepEqual(
      [headers["authorization"], headers["traceparent"]],
      ["Bearer a:b", traceparent],
    );
  });

  test("a step is not resent after a reset, and the next epoch gets a new webhook-id", async () => {
    await using here = await deliveryWorld();
    await here.jobs.start();
    const ids: unknown[] = [];
    for (const attempt of [1, 2]) {
      const { headers, data, response } = await here.next();
      assert.equal(data.attempt, attempt);
      ids.push(headers["webhook-id"]);
      response.destroy();
    }
    assert.notEqual(ids[0], ids[1]);
  });

  test("an invalid response changes no record, and becomes the dead session's last error", async () => {
    await using here = await deliveryWorld({ kind: { repeats: 1, length: 10 } });
    const cases: readonly [string | Buffer | ((response: ServerResponse) => void), RegExp][] = [
      ["", /^the response is empty; it must be \{"append"/],
      ["<html>", /^the response is "<html>"/],
      ["null", /^the response is "null"/],
      ['{"delete":"yes"}', /^the response is/],
      ['{"delete":true,"store":"1s"}', /^the handler's answer has both delete and store/],
      ['{"append":"x","stor":"1s"}', /^the handler's answer has "stor"; did you mean store/],
      [
        (response) => response.writeHead(200, { "content-encoding": "gzip" }).end("x"),
        /^the response has Content-Encoding gzip/,
      ],
      ['{"append":{"step":1}}', /^append is .*step.*; it must be Unicode text/],
      ['{"append":"\\ud800"}', /^append is/],
      ['{"replace":{"base64":"a b!"}}', /^replace is/],
      ['{"store":"soon"}', /^store is "soon"/],
      ['{"store":"99999d"}', /^afterMs is/],
      ['{"append":"0123456789"}', /would be 11 bytes; kind job allows 10/],
      [Buffer.from('{"append":"\xff"}', "latin1"), /not UTF-8/],
      [(response) => response.write(Buffer.alloc(limits.handlerAnswerMaxBytes + 1)), /longer than/],
      [
        (response) => response.writeHead(500).end("no stock\n"),
        /^the handler answered 500: no stock$/,
      ],
      [
        (response) => response.writeHead(307, { location: "/other" }).end(),
        /answered 307 with Location \/other$/,
      ],
      [
        (response) => response.writeHead(200, { "webhook-id": "msg_1" }).end('{"delete":true}'),
        /another request/,
      ],
      [(response) => response.socket?.end("SSH-2.0\r\n"), /Parse Error/],
    ];
    const startMs = performance.now();
    for (const [answer, error] of cases) {
      const id = await here.jobs.start("a");
      const { response } = await here.next();
      if (typeof answer === "function") answer(response);
      else response.end(answer);
      const { lastError, records } = await here.seen(id, "dead");
      assert.match(lastError ?? "", error);
      assert.equal(records.join(), "a");
    }
    assert.equal(here.deliveries.status()[0]?.failures, cases.length);
    // Failures are logged once in ten seconds, so only a very slow run has more than one line.
    const linesMaxCount = Math.ceil((performance.now() - startMs) / 10_000);
    const { length } = here.warnings.filter((line) => line.includes('"job" failed'));
    assert.ok(length >= 1 && length <= linesMaxCount, `${length} lines`);
  });

  test("the timeout covers the response body, and closes the connection", async () => {
    await using here = await deliveryWorld({ kind: { repeats: 1, timeout: "500ms" } });
    const id = await here.jobs.start();
    const { response } = await here.next();
    response.write('{"delete":');
    assert.equal((await here.seen(id, "dead")).lastError, "the handler took longer than 500 ms");
    await until(() => response.closed, "the connection is closed");
  });

  test("store, back-off and Retry-After set the due time; a signal ends the wait", async () => {
    await using here = await deliveryWorld({ kind: { delay: "2m" } });
    const id = await here.jobs.start();
    for (const [status, headers, leastS, mostS] of [
      [500, {}, 60, 120],
      [500, { "retry-after": "900" }, 900, 900],
      [200, {}, 7_200, 7_200],
    ] as const) {
      const beforeMs = here.channel.serverNowMs();
      (await here.next()).response.writeHead(status, headers).end('{"store":"2h"}');
      const { dueAtMs, lastError } = await here.seen(id, "stored");
      assert.ok(dueAtMs >= beforeMs + leastS * 1_000, `early after ${status}`);
      assert.ok(
        dueAtMs <= here.channel.serverNowMs() + (mostS + 1) * 1_000,
        `late after ${status}`,
      );
      assert.equal(lastError === undefined, status === 200);
      await here.jobs.signal(id);
    }
  });

  test("a store after the last repeat leaves the session dead and logs a warning", async () => {
    await using here = await deliveryWorld({ kind: { repeats: 1 } });
    const id = await here.jobs.start();
    (await here.next()).answer({ store: "1s" });
    await here.seen(id, "dead");
    assert.match(here.warnings.join(), /is dead: it was stored after 1 deliveries/);
  });

  test("after 202 the handler owns the session, and the slot is free", async () => {
    await using here = await deliveryWorld({ kind: { concurrency: 1 } });
    await Promise.all([here.jobs.start(), here.jobs.start()]);
    const { response, data } = await here.next();
    response.writeHead(202).end();
    (await here.next()).answer({ delete: true });
    await here.channel.call("session.delete", { session: data.session, epoch: data.epoch });
    await here.finished();
  });

  test("a handler that is down gets one probe, and full concurrency once it responds", async () => {
    await using here = await deliveryWorld({ kind: { concurrency: 5, delay: "1h" } });
    const active = async (): Promise<number> => (await here.jobs.list({ state: "active" })).length;
    const start = (length: number) => Promise.all(Array.from({ length }, () => here.jobs.start()));
    await start(5);
    for (let i = 0; i < 5; i++)
      (await here.next()).response.writeHead(503, { "retry-after": "0" }).end();
    await until(() => here.deliveries.status()[0]?.up === false, "the breaker is open");
    assert.equal(here.deliveries.status()[0]?.reason, "the handler answered 503");
    await start(20);
    const probe = await here.next();
    assert.deepEqual(here.inbox, []);
    probe.answer({ delete: true });
    await until(() => here.inbox.length === 5, "all slots are used");
    assert.deepEqual([await active(), here.deliveries.status()[0]?.up], [5, true]);
  });

  test("a full node keeps a step that the handler has done, and does not post it again", async (t) => {
    await using here = await deliveryWorld();
    await here.jobs.start("a");
    const first = await here.next();
    await whileFull(t, here, () => first.answer({ append: "b" }));
    const { data } = await here.next();
    assert.deepEqual(data, { ...first.data, records: [{ text: "a" }, { text: "b" }] });
  });

  test("a stop finishes the running delivery and starts no other", async () => {
    await using here = await deliveryWorld();
    await here.jobs.start();
    const request = await here.next();
    const stopped = here.deliveries.stop(60_000);
    const later = await here.jobs.start();
    request.answer({ delete: true });
    await stopped;
    const left = (await here.jobs.list()).map(({ session, repeats }) => [session, repeats]);
    assert.deepEqual(left, [[later, 0]]);
  });

  test("a stop returns a session uncounted and due immediately if its handler hangs", async () => {
    await using here = await deliveryWorld({ kind: { delay: "1h" } });
    const id = await here.jobs.start();
    await here.next();
    await here.deliveries.stop(1);
    const { dueAtMs, repeats } = await here.seen(id, "stored");
    assert.deepEqual([dueAtMs <= here.channel.serverNowMs(), repeats], [true, 0]);
  });

  test("the ca, cert and key settings enable mutual TLS", { skip: noOpenssl }, async () => {
    using issued = new Certificates();
    const { authority, stranger, server, client } = issued;
    const tls = {
      ca: authority.certificate,
      cert: server.certificate,
      key: server.key,
      requestCert: true,
    };
    const kind = { repeats: 1, ca: "ca", cert: "cert", key: "key" };
    const files = { ca: authority.certificate, cert: client.certificate, key: client.key };
    await using trusting = await deliveryWorld({ kind, files, tls });
    await trusting.jobs.start();
    (await trusting.next()).answer({ delete: true });
    await trusting.finished();
    await using wary = await deliveryWorld({
      kind,
      files: { ...files, ca: stranger.certificate },
      tls,
    });
    const id = await wary.jobs.start();
    await until(() => wary.deliveries.status()[0]?.up === false, "the handler is paused");
    assert.match(wary.deliveries.status()[0]?.reason ?? "", /certificate/);
    assert.equal((await wary.seen(id, "stored")).repeats, 0);
    await using nameless = await deliveryWorld({ kind: { repeats: 1, ca: "ca" }, files, tls });
    const refused = await nameless.jobs.start();
    await until(() => nameless.deliveries.status()[0]?.up === false, "the handler is paused");
    assert.match(nameless.deliveries.status()[0]?.reason ?? "", /certificate required/);
    assert.equal((await nameless.seen(refused, "stored")).repeats, 0);
  });

  test("an error of TLS after the request counts as an attempt", { skip: noOpenssl }, async () => {
    using issued = new Certificates();
    await using here = await deliveryWorld({
      kind: { repeats: 1, ca: "ca" },
      files: { ca: issued.authority.certificate },
      tls: { cert: issued.server.certificate, key: issued.server.key },
    });
    const accepted = once(here.server, "connection");
    const id = await here.jobs.start();
    const [plain] = (await accepted) as [Socket];
    await here.next();
    // A record of application data that cannot be decrypted.
    plain.write(Buffer.concat([Buffer.from("1703030020", "hex"), Buffer.alloc(32)]));
    assert.match(must((await here.seen(id, "dead")).lastError), /bad record mac/);
  });
});

suite("handlers over HTTP: tasks", () => {
  test("a task's lease is extended while the handler works", async () => {
    await using here = await deliveryWorld();
    const mails = here.db.queue(queue("mails", { lease: "1s" }));
    await mails.create();
    await mails.push("hello");
    const { response } = await here.next();
    await sleep(1_500);
    const [task] = await mails.peek({ state: "leased" });
    assert.deepEqual([task?.deliveries, response.destroyed, here.inbox.length], [1, false, 0]);
  });

  test("a delay above five minutes still doubles with each failure", async () => {
    await using here = await deliveryWorld({ queue: { delay: "1h" } });
    const mails = here.db.queue("mails");
    await mails.create();
    const { task } = await mails.push("hello");
    for (const leastMinutes of [30, 60, 120]) {
      (await here.next()).response.writeHead(500).end();
      await until(async () => (await mails.count()).delayed === 1);
      const { dueAtMs = 0, pushedAtMs = 0 } = (await mails.task(task)) ?? {};
      assert.ok(dueAtMs >= pushedAtMs + leastMinutes * 60_000);
      await mails.move(task, { delay: 0 });
    }
    (await here.next()).response.end();
  });

  test("a full node keeps a task that the handler has done, and does not post it again", async (t) => {
    await using here = await deliveryWorld();
    const mails = here.db.queue(queue("mails", { maxDeliveries: 1 }));
    await mails.create();
    await mails.push("hello");
    const { response } = await here.next();
    await whileFull(t, here, () => response.end());
    await until(async () => (await mails.count()).leased === 0);
    const { waiting, delayed, dead } = await mails.count();
    assert.deepEqual([waiting, delayed, dead, here.inbox.length], [0, 0, 0, 0]);
  });

  test("delivery goes on when a deleted queue exists again", async () => {
    await using here = await deliveryWorld();
    const mails = here.db.queue("mails");
    await mails.create();
    await mails.push("old");
    const old = await here.next();
    await mails.delete();
    await mails.create();
    await mails.push("new");
    old.response.writeHead(204).end();
    const next = await here.next();
    assert.deepEqual([next.data["payload"], next.data["attempt"]], [{ text: "new" }, 1]);
    next.response.writeHead(204).end();
    await here.deliveries.stop(60_000);
    assert.deepEqual(await mails.count(), { waiting: 0, delayed: 0, leased: 0, dead: 0 });
  });

  test("delivery waits for a missing queue, then posts a task under one id until it gets a 2xx", async () => {
    await using here = await deliveryWorld();
    await until(() => here.warnings.length > 0, "the missing queue was reported");
    assert.match(here.warnings.join(), /queue "mails" cannot receive work: there is no queue/);
    assert.deepEqual(
      [here.deliveries.status()[1]?.up, here.deliveries.status()[1]?.reason],
      [false, 'there is no queue "mails"'],
    );
    const mails = here.db.queue("mails");
    await mails.create();
    const { task } = await mails.push("hello");
    const first = await here.next();
    first.response.writeHead(500).end("no relay");
    const second = await here.next();
    const lease = must(second.data["lease"]);
    assert.deepEqual(second.data, {
      queue: "mails",
      task,
      attempt: 2,
      lease,
      idempotencyKey: must((await mails.task(task))?.idempotencyKey),
      payload: { text: "hello" },
    });
    assert.equal(second.headers["webhook-id"], first.headers["webhook-id"]);
    const [stamp, again] = [first, second].map(({ body }) => /"timestamp":"(.*?)"/.exec(body)?.[1]);
    assert.equal(again, stamp);
    const [seen] = await mails.peek({ state: "leased" });
    assert.equal(seen?.failures?.[0]?.reason, "the handler answered 500: no relay");
    assert.equal(Date.parse(must(stamp)), seen.pushedAtMs);
    second.response.writeHead(204).end();
    await here.deliveries.stop(60_000);
    assert.deepEqual(await mails.count(), { waiting: 0, delayed: 0, leased: 0, dead: 0 });
  });

  for (const level of [5, maxLevel])
    test(`a task's webhook-id at feature level ${level} is ${level === 5 ? "that of version 0.8.0" : "as unique as its idempotency key"}`, async () => {
      await using here = await deliveryWorld({ maxLevel: level });
      const mails = here.db.queue("mails");
      await mails.create();
      const { task } = await mails.push("hello");
      const { headers, response } = await here.next();
      const { pushedAtMs, idempotencyKey } = must(await mails.task(task));
      const identity = level === 5 ? [task, pushedAtMs] : [idempotencyKey];
      const digest = sha256Hex(JSON.stringify(["task.due", "mails", ...identity]));
      assert.equal(headers["webhook-id"], `msg_${digest.slice(0, 32)}`);
      response.end();
    });
});
