import assert from "node:assert/strict";
import { connect, type Socket } from "node:net";
import { after, before, suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Address } from "../../../src/base/network/network.ts";
import { until } from "../../support/checks.ts";
import { get, post, put } from "./exchanges.ts";
import { HttpWorld, base64 } from "./http-world.ts";
import { ticksDuring } from "../../support/durations.ts";
import { keyOf } from "../../support/numbered.ts";
import { byRound } from "../../support/round.ts";

/** A TCP client that sends exactly the bytes that the test gives it. */
class RawClient {
  text = "";
  closed = false;
  readonly socket: Socket;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.setEncoding("latin1");
    socket.on("data", (chunk: string) => {
      this.text += chunk;
    });
    socket.on("error", () => {});
    socket.on("close", () => {
      this.closed = true;
    });
  }

  static connect({ host, port }: Address): Promise<RawClient> {
    return new Promise((resolve) => {
      const socket = connect({ host, port }, () => resolve(new RawClient(socket)));
    });
  }

  send(text: string): void {
    this.socket.write(text, "latin1");
  }

  async receives(pattern: RegExp): Promise<string> {
    await until(() => pattern.test(this.text), `${pattern} came`, 3_000);
    return this.text;
  }

  async untilClosed(): Promise<string> {
    await until(() => this.closed, "it is closed", 3_000);
    return this.text;
  }
}

const soon = (holds: () => boolean | Promise<boolean>) => until(holds, String(holds), 3_000);

const popOf = (queue: string, body: object): string => {
  const text = JSON.stringify(body);
  return `POST /v1/queues/${queue}/pop HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: ${text.length}\r\n\r\n${text}`;
};

suite("HTTP: connections", () => {
  let world: HttpWorld;
  let address: Address;
  before(async () => {
    world = await HttpWorld.start({
      bounds: {
        connectionsMaxCount: 6,
        headersArrivalMaxMs: 150,
        requestArrivalMaxMs: 300,
        slowCheckEveryMs: 20,
      },
    });
    address = await world.listen();
  });
  after(() => world.stop());

  /** Sends `text` on a new connection and returns all output until the server closes it. */
  const lastAnswer = async (text: string): Promise<string> => {
    const client = await RawClient.connect(address);
    client.send(text);
    return client.untilClosed();
  };
  const queueOf = async (name: string): Promise<Record<string, number>> =>
    (await world.good(post("/v1/queue.count", { queue: name }))).json as Record<string, number>;
  const push = (name: string) => world.good(post(`/v1/queues/${name}/tasks`, "x"), 201);

  test("a long poll ends when its client disconnects, and takes no task", async () => {
    await world.good(put("/v1/queues/away"), 201);
    const client = await RawClient.connect(address);
    client.send(popOf("away", { waitMs: 60_000 }));
    await soon(() => world.node.requests.takes.waiting === 1);
    client.socket.destroy();
    await soon(() => world.node.requests.takes.waiting === 0);
    await push("away");
    await sleep(30);
    assert.deepEqual(await queueOf("away"), { waiting: 1, delayed: 0, leased: 0, dead: 0 });
  });

  test("tasks sent to a disconnected client are released without counting a delivery", async () => {
    await world.good(put("/v1/queues/lost"), 201);
    // The response exceeds the socket buffers, and the client reads none of it.
    const bytes = new Uint8Array(1_000_000);
    for (let i = 0; i < 4; i++)
      await world.good({ method: "POST", path: "/v1/queues/lost/tasks", bytes }, 201);
    const client = await RawClient.connect(address);
    client.socket.pause();
    client.send(popOf("lost", { count: 10, leaseMs: 60_000 }));
    await soon(async () => (await queueOf("lost"))["leased"] === 4);
    await sleep(50);
    client.socket.resetAndDestroy();
    await soon(async () => (await queueOf("lost"))["waiting"] === 4);
    const { json } = await world.good(get("/v1/queues/lost/peek?count=1"));
    const [task] = (json as { tasks: readonly { deliveries: number }[] }).tasks;
    assert.equal(task?.deliveries, 0);
  });

  test("pipelined HTTP requests get their responses in order", async () => {
    const key = keyOf(1);
    const text = await lastAnswer(
      `PUT /v1/records/${key} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\nhi` +
        `GET /v1/records/${key} HTTP/1.1\r\nHost: localhost\r\n\r\n` +
        `GET /v1/nothing HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`,
    );
    assert.match(text, /^HTTP\/1\.1 201 [\s\S]*HTTP\/1\.1 200 [\s\S]*\r\n\r\nhiHTTP\/1\.1 404 /);
  });

  test("headers that do not arrive in time get SLOWREQUEST", async () => {
    const text = await lastAnswer("GET /health/live HTTP/1.1\r\nHost: localhost\r\n");
    assert.match(text, /^HTTP\/1\.1 408 /);
    assert.match(text, /"code":"SLOWREQUEST"/);
    assert.match(text, /application\/problem\+json/);
  });

  test("a body that does not arrive in time gets SLOWREQUEST and has no effect", async () => {
    const text = await lastAnswer(
      `PUT /v1/records/${keyOf(2)} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\nhalf`,
    );
    assert.match(text, /^HTTP\/1\.1 408 /);
    await world.problem(get(`/v1/records/${keyOf(2)}`), "NOTFOUND");
    await soon(() => world.context.heldBytes === 0);
  });

  test("headers over the size limit get TOOLARGE", async () => {
    const text = await lastAnswer(
      `GET /health/live HTTP/1.1\r\nHost: localhost\r\nX-Long: ${"x".repeat(17_000)}\r\n\r\n`,
    );
    assert.match(text, /^HTTP\/1\.1 431 /);
    assert.match(text, /"code":"TOOLARGE"/);
  });

  test("input that is not HTTP gets a 400 response, and the connection is closed", async () => {
    for (const bytes of [
      "*1\r\n$4\r\nPING\r\n",
      "\u0016\u0003\u0001\u0002\u0000",
      "GET / HTTP/9.9\r\n\r\n",
    ]) {
      assert.match(await lastAnswer(bytes), /^HTTP\/1\.1 400 .*[\s\S]*"code":"ERR"/);
    }
  });

  test("the body size limit also applies to chunked bodies", async () => {
    const client = await RawClient.connect(address);
    client.send(
      `PUT /v1/records/${keyOf(3)} HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n`,
    );
    const chunk = `${(100_000).toString(16)}\r\n${"x".repeat(100_000)}\r\n`;
    for (let i = 0; i < 11; i++) client.send(chunk);
    client.send("0\r\n\r\n");
    assert.match(await client.receives(/\}/), /^HTTP\/1\.1 413 [\s\S]*"code":"TOOLARGE"/);
    client.send(`GET /health/live HTTP/1.1\r\nHost: localhost\r\n\r\n`);
    await client.receives(/"live"/);
    client.socket.destroy();
    await soon(() => world.context.heldBytes === 0);
  });

  test("a connection that asks for an HTTP/2 upgrade in every request is counted once", async () => {
    await soon(() => world.port.counters.connections === 0);
    const client = await RawClient.connect(address);
    for (let asked = 1; asked <= 20; asked++) {
      client.send(
        "GET /health/live HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAM\r\n\r\n",
      );
      await soon(() => client.text.split('"live"').length === asked + 1);
    }
    assert.equal(world.port.counters.connections, 1);
    client.socket.destroy();
    await soon(() => world.port.counters.connections === 0);
  });

  test("P8: HTTP connections over the limit get MAXCONNECTIONS, and others keep working", async () => {
    const clients: RawClient[] = [];
    await soon(() => world.port.counters.connections === 0);
    for (let i = 0; i < 6; i++) clients.push(await RawClient.connect(address));
    const refused = await RawClient.connect(address);
    const text = await refused.untilClosed();
    assert.match(text, /^HTTP\/1\.1 503 /);
    assert.match(text, /"code":"MAXCONNECTIONS"/);
    assert.match(text, /retry-after: 1\r\n/);
    clients[0]?.send("GET /health/live HTTP/1.1\r\nHost: localhost\r\n\r\n");
    await clients[0]?.receives(/"live"/);
    for (const client of clients) client.socket.destroy();
    await soon(() => world.port.counters.connections === 0);
    assert.equal(world.port.counters.connectionsRefused, 1);
  });

  test("closing the HTTP port fails long polls with SHUTTINGDOWN and finishes promptly", async () => {
    await using other = await HttpWorld.start();
    const there = await other.listen();
    await other.good(put("/v1/queues/empty"), 201);
    const client = await RawClient.connect(there);
    const idle = await RawClient.connect(there);
    client.send(popOf("empty", { waitMs: 60_000 }));
    await soon(() => other.node.requests.takes.waiting === 1);
    // A close that waited for its deadline would take about 100 ticks.
    const ticks = await ticksDuring(() => other.stop());
    assert.ok(ticks < 70, `${ticks} ticks`);
    assert.match(await client.untilClosed(), /"code":"SHUTTINGDOWN"/);
    await idle.untilClosed();
  });

  test("P8: a request gets OVERLOADED when all requests together hold too much memory", async () => {
    world.context.heldBytes += 268_435_456;
    const asked = put(`/v1/records/${keyOf(4)}`, "x");
    const problem = await world.problem(asked, "OVERLOADED", 429);
    assert.equal(problem.retryAfterMs, 50);
    world.context.heldBytes -= 268_435_456;
    await world.good(asked, 201);
  });

  test("a payload is returned unchanged over a real socket", async () => {
    const payload = base64("π\u0000\n");
    await world.good(post("/v1/queues/default/tasks", { payload }), 201);
    const client = await RawClient.connect(address);
    client.send(popOf("default", {}));
    await client.receives(new RegExp(`"payload":"${payload.replaceAll("+", "\\+")}"`));
    client.socket.destroy();
  });
});

suite("HTTP: a burst on one connection (P8)", () => {
  test("a burst of pipelined HTTP requests is delayed, not rejected", async () => {
    await using world = await HttpWorld.start();
    const client = await RawClient.connect(await world.listen());
    const one =
      "POST /v1/queues/default/tasks HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx";
    const count = byRound({ short: 200, long: 2_000 });
    client.send(one.repeat(count));
    const answers = (): number => client.text.match(/HTTP\/1\.1 \d+ /g)?.length ?? 0;
    while (answers() < count && !client.closed) await sleep(10);
    assert.equal(client.text.match(/HTTP\/1\.1 201 /g)?.length, count);
    client.socket.destroy();
  });
});
