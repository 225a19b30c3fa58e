/** Over HTTP a stream holds the work, so a worker reclaims it into its next stream. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { connect as connectHttp } from "../../../src/browser.ts";
import { pluck, until } from "../../support/checks.ts";
import { RunningWork } from "../running-work.ts";
import { TestNode } from "../test-node.ts";

const tags = ["a", "b"];

/** A client that counts its successful reclaims. `answer` may respond in place of the node. */
async function clientOf(urls: string[], answer?: (address: string) => Response | undefined) {
  const seen = { reclaims: 0, addresses: [] as string[] };
  const death = new AbortController();
  const db = await connectHttp(urls, {
    async fetch(address, init) {
      seen.addresses.push(address);
      const signal = AbortSignal.any([death.signal, ...(init.signal ? [init.signal] : [])]);
      const response = answer?.(address) ?? (await fetch(address, { ...init, signal }));
      seen.reclaims += Number(response.ok && address.endsWith(".reclaim"));
      return response;
    },
  });
  return { db, seen, die: () => death.abort(), [Symbol.asyncDispose]: () => db.close() };
}

function reservationsAt({ host }: TestNode): number {
  return host.replicas.flatMap(({ stack }) => stack.reservations()).length;
}

function problem(code: string): Response {
  return Response.json({ code, detail: "from the test" }, { status: 503 });
}

suite("Q28, S15: reclaims over HTTP", () => {
  for (const state of ["running", "stopping"])
    test(`${state} workers keep their work through two restarts of the port`, async () => {
      await using node = await TestNode.start();
      await using client = await clientOf([await node.httpUrl()]);
      const work = await RunningWork.start(client.db, { tags, until, emits: true });
      if (state === "stopping") for (const worker of work.workers) void worker.stop();
      for (const round of [1, 2]) {
        await node.restartHttp();
        await until(() => client.seen.reclaims >= round * work.names.length);
        await until(() => reservationsAt(node) === 0);
      }
      await work.assertRunsOnce();
    });

  test("the new stream delivers more work, and releases all of it when the worker dies", async () => {
    await using node = await TestNode.start();
    await using other = await connectHttp(await node.httpUrl());
    await using client = await clientOf([await node.httpUrl()]);
    const work = await RunningWork.start(client.db, { tags, until });
    await node.restartHttp();
    await other.queue("{a}jobs").push("more");
    await until(() => work.started.length > work.names.length && reservationsAt(node) === 0);
    client.die();
    await until(async () => pluck(await other.queues(), "leased").every((count) => count === 0));
    assert.equal(reservationsAt(node), 0);
  });

  test("a client stays at a ready node after NOQUORUM, and takes its work from a stopping one", async () => {
    await using node = await TestNode.start();
    const [first, second] = [await node.httpUrl(), await node.otherHttpUrl()];
    const codes = ["NOQUORUM", "UNKNOWNOUTCOME"];
    await using client = await clientOf([first, second], (address) =>
      address.endsWith("record.set") && codes.length > 0 ? problem(must(codes.pop())) : undefined,
    );
    const { db, seen } = client;
    const work = await RunningWork.start(db, { tags, until });
    seen.addresses.length = 0;
    await db.records().set("key", "value");
    assert.deepEqual(
      seen.addresses.filter((address) => address.startsWith(second)),
      [],
    );
    codes.push("SHUTTINGDOWN");
    await db.records().set("key", "value");
    await until(() => seen.reclaims + work.aborted.length >= work.names.length);
    await work.assertRunsOnce();
  });
});
