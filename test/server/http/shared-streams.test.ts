/** Several event streams on one connection (`/v1/streams`), over a real socket. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { EventStreamDecoder, type ServerEvent } from "../../../src/client/http/event-stream.ts";
import { until } from "../../support/checks.ts";
import { del, post, put } from "./exchanges.ts";
import { HttpWorld } from "./http-world.ts";

class Client {
  readonly events: ServerEvent[] = [];
  readonly #abort = new AbortController();
  ended = false;

  constructor(url: string) {
    void this.#read(url);
  }

  /** Waits for the first event with this name and returns its data. */
  async first(name: string): Promise<unknown> {
    const find = () => this.events.find(({ event }) => event === name);
    await until(() => find() !== undefined, `${name} came`, 3_000);
    return JSON.parse(must(find()).data);
  }

  close(): void {
    this.#abort.abort();
  }

  async #read(url: string): Promise<void> {
    const decoder = new EventStreamDecoder();
    try {
      const { body } = await fetch(url, { signal: this.#abort.signal });
      for await (const bytes of body ?? []) this.events.push(...decoder.push(bytes));
    } catch {
      // The connection was closed.
    }
    this.ended = true;
  }
}

const begin = (id: string, stream: number, path: string) =>
  post(`/v1/streams/${id}`, { stream, path });

suite("HTTP: one connection for many streams", () => {
  let world: HttpWorld;
  let url = "";
  before(async () => {
    world = await HttpWorld.start();
    const { host, port } = await world.listen();
    url = `http://${host}:${port}/v1/streams`;
  });
  after(() => world.stop());

  test("numbered document and task streams share a connection and end independently", async () => {
    const client = new Client(url);
    const { id } = (await client.first("connection")) as { id: string };
    await world.good(put("/v1/documents/shared", { a: 1 }), 201);
    await world.good(begin(id, 1, "/v1/documents/shared/events"), 204);
    await world.good(begin(id, 2, "/v1/queues/default/tasks?credit=1&leaseMs=1m"), 204);
    const { text } = (await client.first("1 snapshot")) as { text: string };
    assert.equal(text, '{"a":1}');
    await client.first("2 subscription");
    await world.good(post("/v1/queues/default/tasks", { text: "x" }), 201);
    const [task] = (await client.first("2 tasks")) as { payload: string; leaseMs: number }[];
    assert.equal(task?.payload, "eA==");

    await world.good(del(`/v1/streams/${id}/2`), 204);
    const popped = await world.good(post("/v1/queues/default/pop", { waitMs: 3_000 }));
    assert.match(popped.bytes.toString(), /"payload":"eA=="/, "the stream's task was released");
    await world.good(put("/v1/documents/shared", { a: 2 }));
    await client.first("1 change");
    client.close();
    await until(() => client.ended, "the streams end", 3_000);
  });

  test("an invalid stream gets its route's usual error, and the shared connection stays open", async () => {
    const client = new Client(url);
    const { id } = (await client.first("connection")) as { id: string };
    await world.problem(begin(id, 1, "/v1/queues/none/tasks?credit=1"), "NOQUEUE", 404);
    await world.problem(begin(id, 1, "/v1/queues/default/tasks?credit=x"), "BADVALUE", 400);
    for (const path of ["/v1/records", "/v1/streams", "//elsewhere.example/x", ""])
      await world.problem(begin(id, 1, path), "NOROUTE", 404);
    await world.good(begin(id, 1, "/v1/documents/a/events"), 204);
    await world.problem(begin(id, 1, "/v1/documents/a/events"), "BADVALUE", 400);
    await world.problem(begin("none", 1, "/v1/documents/a/events"), "NOSUBSCRIPTION", 404);
    client.close();
  });
});
