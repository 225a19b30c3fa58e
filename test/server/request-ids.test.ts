/** P3: a request id identifies one request on every surface, regardless of case and quotes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createConnection } from "node:net";
import { suite, test } from "node:test";
import { connect as connectHttp } from "../../src/client/http/connect-http.ts";
import { connect } from "../../src/embedded/connect.ts";
import { queue, session } from "../../src/client/definitions.ts";
import { readTypedLine } from "../../src/cli/repl/typed-line.ts";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { TestNode } from "../client/test-node.ts";
import { keepAlive } from "../support/node-builder.ts";
import { Client, fieldsOf, textOf } from "../support/processes/client.ts";

const id = "0190a0b0-0000-4abc-8def-00000000000a";
const spellings = [id, `"${id}"`, id.toUpperCase(), `"${id.toUpperCase()}"`];
const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";
const jobs = queue("default");
const payment = session("payment", { delay: "1m" });

interface World {
  readonly node: TestNode;
  readonly client: Client;
  readonly port: number;
  readonly http: string;
}

async function withNode(
  task: (world: World) => Promise<void>,
  requestIdsBytes?: number,
): Promise<void> {
  using _ = keepAlive();
  const room = requestIdsBytes === undefined ? {} : { requestIdsBytes };
  await using node = await TestNode.start({ sessions: [payment], ...room });
  const port = Number(node.address.split(":")[1]);
  const client = await Client.connect(port);
  try {
    await task({ node, client, port, http: await node.httpUrl() });
  } finally {
    client.close();
  }
}

async function post(url: string, idempotencyKey: string, body: unknown): Promise<Response> {
  return fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json", "idempotency-key": idempotencyKey },
    body: JSON.stringify(body),
  });
}

/** Sends one line of the line protocol and returns the reply. */
async function line(port: number, text: string): Promise<string> {
  const socket = createConnection(port, "127.0.0.1");
  socket.end(`${text}\n`);
  let answer = "";
  socket.setEncoding("utf8").on("data", (data: string) => (answer += data));
  await once(socket, "close");
  return answer.trim();
}

const push = (name: string): readonly string[] => ["QUEUE.PUSH", "default", "x", "REQUEST", name];

suite("request ids on every surface (P3)", () => {
  test("a task is pushed once when its request id is repeated over RESP, HTTP and the library", () =>
    withNode(async ({ node, client, http }) => {
      const tasks = new Set<number>();
      await using resp = await connect(node.address);
      await using overHttp = await connectHttp(http);
      for (const spelled of spellings) {
        const pushed = await client.call("QUEUE.PUSH", "default", "pay", "REQUEST", spelled);
        tasks.add(Number(textOf(fieldsOf(pushed).get("task") as never)));
        for (const written of [spelled, ` ${spelled}`]) {
          const answer = await post(`${http}/v1/queue.push`, written, {
            queue: "default",
            payload: Buffer.from("pay").toString("base64"),
          });
          tasks.add(((await answer.json()) as { task: number }).task);
        }
        for (const db of [resp, overHttp]) {
          const { task } = await db.queue(jobs).push(Buffer.from("pay"), { requestId: spelled });
          tasks.add(task);
        }
      }
      assert.equal(tasks.size, 1);
      assert.equal((await resp.queue(jobs).count()).waiting, 1);
    }));

  test("a record is set once when its request id is repeated over lines, the REPL and RESP", () =>
    withNode(async ({ client, port }) => {
      for (const spelled of spellings) {
        assert.equal(
          await line(port, `REQUEST ${spelled} SET ${key} value`),
          "Created (1 replicas)",
        );
        const typed = readTypedLine(Buffer.from(`REQUEST ${spelled} SET ${key} value`));
        assert.ok(typed.kind === "request" && !typed.takesRequestId);
        const fields = fieldsOf(await client.call(...typed.words.map(String)));
        assert.equal(textOf(fields.get("status") as never), "created");
      }
    }));

  test("a session or a group takes effect once when its id is repeated over RESP and HTTP", () =>
    withNode(async ({ client, http }) => {
      const sessions = new Set<string>();
      const groups = new Set<string>();
      for (const spelled of spellings) {
        const words = ["SESSION.NEW", "payment", "DATA", "begun", "DETACHED", "REQUEST", spelled];
        sessions.add(textOf(fieldsOf(await client.call(...words)).get("session") as never));
        const answer = await post(`${http}/v1/session.new`, spelled, {
          kind: "payment",
          data: Buffer.from("begun").toString("base64"),
          detached: true,
        });
        sessions.add(((await answer.json()) as { session: string }).session);
        const group = spelled.replaceAll(/a(?="?$)/gi, "b");
        const replies = await Promise.all(
          client.pipeline([
            ["MULTI"],
            ["REQUEST", group],
            ["QUEUE.PUSH", "default", "a"],
            ["QUEUE.PUSH", "default", "b"],
            ["EXEC"],
          ]),
        );
        groups.add(textOf(replies.at(-1) ?? null));
        const requests = ["a", "b"].map((payload) => ({
          verb: "queue.push",
          request: { queue: "default", payload: Buffer.from(payload).toString("base64") },
        }));
        const batch = await post(`${http}/v1/batch`, group, { requests });
        assert.equal(batch.status, 200, await batch.text());
      }
      assert.equal(sessions.size, 1);
      assert.equal(groups.size, 1);
      const count = fieldsOf(await client.call("QUEUE.COUNT", "default"));
      assert.equal(textOf(count.get("waiting") as never), "2");
    }));

  test("P8: with request id storage full, new ids fail after one shared wait and known ids succeed", (t) =>
    withLimits({ requestIdWaitMaxMs: 100 }, () =>
      withNode(async ({ node, client, port, http }) => {
        const first = textOf(await client.call(...push("order-0")));
        let count = 1;
        const { idRoom } = node.host.requests;
        for (; !idRoom.isFull("new"); count++) await client.call(...push(`order-${count}`));
        const wait = idRoom.wait.bind(idRoom);
        const waits = { hasEnded: false, laterCount: 0 };
        t.mock.method(idRoom, "wait", async () => {
          const waiting = wait();
          const isPending = await Promise.race([waiting, Promise.resolve(true)]);
          if (isPending !== true) return;
          if (waits.hasEnded) waits.laterCount++;
          await waiting;
          waits.hasEnded = true;
        });
        const replies = await Promise.all(
          client.pipeline([
            ...Array.from({ length: 50 }, (_, i) => push(`new-${i}`)),
            push("order-0"),
            ["QUEUE.PUSH", "default", "x"],
          ]),
        );
        assert.equal(waits.laterCount, 0, "the requests share one wait");
        const texts = replies.map((reply) => textOf(reply));
        for (const text of texts.slice(0, 50))
          assert.match(text, /^-OVERLOADED .*nothing was done/);
        assert.equal(texts[50], first);
        assert.doesNotMatch(texts[51] ?? "-", /^-/);
        assert.match(await line(port, `REQUEST new SET ${key} value`), /^Error: the request ids/);
        const body = { queue: "default", payload: "" };
        assert.equal((await post(`${http}/v1/queue.push`, "new", body)).status, 429);
        const waiting = fieldsOf(await client.call("QUEUE.COUNT", "default")).get("waiting");
        assert.equal(textOf(waiting as never), String(count + 1));
      }, 20_000),
    ));

  test("/replace rejects an Idempotency-Key, while reads and takes ignore it", () =>
    withNode(async ({ http }) => {
      const url = `${http}/v1/documents/list`;
      const answer = await post(`${http}/replace`, "a", []);
      assert.equal(answer.status, 400);
      assert.match(
        await answer.text(),
        /does not support Idempotency-Key.*PATCH.*Nothing was changed/,
      );
      const read = await fetch(url, { headers: { "idempotency-key": "a" } });
      assert.equal(read.status, 404);
      const taken = await post(`${http}/v1/queue.pop`, "a", { queue: "default" });
      assert.equal(taken.status, 200);
    }));
});
