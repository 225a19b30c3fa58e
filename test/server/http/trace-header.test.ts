/** The `traceparent` header on the routes that push a task or open a session. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { until } from "../../support/checks.ts";
import { isGatewayRun } from "../../support/tested-node.ts";
import { HttpWorld } from "./http-world.ts";

const trace = (digit: string): string => `00-${digit.repeat(32)}-${digit.repeat(16)}-01`;
const push = { queue: "default", text: "a" };
const open = { kind: "checkout", afterMs: 0, tag: "default" };
const group = [
  { verb: "queue.push", request: push },
  { verb: "session.new", request: open },
];

/** Takes all tasks and sessions, at least `count`, and returns their `traceparent` values. */
async function traces(world: HttpWorld, count = 1): Promise<unknown[]> {
  const taken: { traceparent?: string }[] = [];
  // Only a gateway may need another attempt: it learns a moment later that a session is due.
  await until(async () => {
    for (const [path, json] of [
      ["/v1/queue.pop", { queue: "default", count: 100 }],
      ["/v1/session.take", { kinds: ["checkout"], count: 100 }],
    ] as const) {
      const answer = await world.good({ method: "POST", path, json });
      taken.push(...Object.values(answer.json as Record<string, typeof taken>).flat());
    }
    return !isGatewayRun || taken.length >= count;
  }, `${count} tasks and sessions are taken`);
  return taken.map(({ traceparent }) => traceparent);
}

suite("HTTP: the traceparent header", () => {
  test("P3: traceparent is stored, and a retry with another trace counts as the same request", async () => {
    await using world = await HttpWorld.start();
    for (const [path, body, count] of [
      ["/v1/queues/default/tasks", { bytes: "a" }, 1],
      ["/v1/queues/default/pushmany", { json: { texts: ["a", "b"] } }, 2],
      ["/v1/queue.push", { json: push }, 1],
      ["/v1/queue.pushmany", { json: { queue: "default", texts: ["a"] } }, 1],
      ["/v1/sessions", { json: open }, 1],
      ["/v1/session.new", { json: open }, 1],
      ["/v1/batch", { json: { requests: group } }, 2],
    ] as const) {
      for (const header of [{ traceparent: trace("1") }, { traceparent: trace("2") }, {}]) {
        const headers = { ...header, "idempotency-key": path };
        const { status } = await world.ask({ method: "POST", path, headers, ...body });
        assert.ok(status < 300, `${path}: ${status}`);
      }
      assert.deepEqual(await traces(world, count), Array(count).fill(trace("1")), path);
    }
  });

  test("a traceparent field overrides the header, and an invalid header is ignored", async () => {
    await using world = await HttpWorld.start();
    const rest = trace("a").slice(2);
    for (const [traceparent, own, stored] of [
      [trace("1"), trace("2"), trace("2")],
      [`01${rest}-more`, undefined, trace("a")],
      ...[
        "",
        "x",
        trace("0"),
        trace("A"),
        `ff${rest}`,
        `00${rest}-more`,
        `00${rest}, 00${rest}`,
      ].map((invalid) => [invalid, undefined, undefined] as const),
    ] as const) {
      const json = { ...push, traceparent: own };
      await world.good({ method: "POST", path: "/v1/queue.push", headers: { traceparent }, json });
      assert.deepEqual(await traces(world), [stored], traceparent);
    }
  });
});
