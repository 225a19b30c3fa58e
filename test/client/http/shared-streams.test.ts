/** All subscriptions of a page share one connection. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { connect } from "../../../src/client/http/connect-http.ts";
import { HttpChannel } from "../../../src/client/http/http-channel.ts";
import { until } from "../../support/checks.ts";
import { HttpWorld } from "../../server/http/http-world.ts";

suite("event streams of a browser page", () => {
  for (const isOlder of [false, true])
    test(
      isOlder
        ? "each subscription opens its own stream if the node lacks shared streams"
        : "ten subscriptions share one connection, which closes with the last of them",
      async () => {
        await using world = await HttpWorld.start();
        const { host, port } = await world.listen();
        const url = `http://${host}:${port}`;
        const streams: string[] = [];
        const clock = new SystemClock({ keepsAlive: true });
        const channel = new HttpChannel({
          clock,
          url,
          fetch: (address, init) => {
            const path = address.slice(url.length);
            const isStream = JSON.stringify(init.headers).includes("text/event-stream");
            if (isStream) streams.push(path);
            return fetch(isOlder && path === "/v1/streams" ? `${url}/v1/none` : address, init);
          },
        });
        try {
          const names = Array.from({ length: 10 }, (_, at) => `d${at}`);
          const watches: { close(): void }[] = [];
          const told = names.map(
            (name) =>
              new Promise((resolve, reject) => {
                const sink = { items: resolve, ended: reject };
                watches.push(channel.watch(name, sink));
              }),
          );
          await Promise.all(told);
          const shared = streams.filter((path) => path !== "/v1/streams").length;
          assert.equal(shared, isOlder ? 10 : 0);
          assert.equal(streams.filter((path) => path === "/v1/streams").length, 1);
          for (const watch of watches) watch.close();
          const metrics = async () =>
            String((await world.ask({ method: "GET", path: "/metrics" })).bytes);
          await until(
            async () => /^truba_http_event_streams 0$/m.test(await metrics()),
            "the streams end",
            3_000,
          );
        } finally {
          await channel.close();
        }
      },
    );

  test("a queue named . or .. has a shared stream, and is refused a URL of its own", async () => {
    await using world = await HttpWorld.start();
    const { host, port } = await world.listen();
    const url = `http://${host}:${port}`;
    await using db = await connect(url);
    await using unshared = await connect(url, {
      fetch: (address, init) => fetch(address.replace("/v1/streams", "/v1/none"), init),
    });
    for (const name of [".", ".."]) {
      await db.queue(name).create();
      await db.queue(name).push(name);
      for await (const task of db.queue(name).consume()) {
        assert.equal(task.text(), name);
        await task.ack();
        break;
      }
      const worker = unshared.queue(name).work({ onError() {} }, () => {});
      await assert.rejects(worker.finished(), { code: "BADQUEUENAME" });
    }
  });
});
