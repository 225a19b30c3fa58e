/**
 * Documents on several nodes over HTTP: finality, eviction, conflicts and convergence. The tests
 * copy transactions between nodes directly instead of using links.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { limits } from "../../../src/base/limits.ts";
import type {
  Accepted,
  Conflict,
  DocumentStatus,
  HistoryPage,
} from "../../../src/documents/vocabulary.ts";
import { until } from "../../support/checks.ts";
import { HttpWorld } from "./http-world.ts";
import { get, patch, put } from "./exchanges.ts";

const patching = (name: string, operations: unknown) => patch(`/v1/documents/${name}`, operations);

/** Delivers all transactions authored by `from` to `to`. */
async function carry(from: HttpWorld, to: HttpWorld, name: string): Promise<void> {
  const { source } = from.node.documents;
  const transactions = await from.node.documents.after(name, source, 0, 1_000_000);
  await to.node.documents.receive(name, transactions, { source, kind: "truba" });
}

const waiting = [{ op: "add", path: "/x", value: 1 }];

suite("HTTP: document members", () => {
  test("D10, D11: wait=stable waits for a silent member until that member is evicted", async () => {
    await using world = await HttpWorld.start();
    const path = "/v1/documents/members";
    await world.good({ method: "PUT", path, json: {} }, 201);
    world.node.documents.met("members", "b");
    const durable = (await world.good(patching("members", waiting))).json as Accepted;
    assert.equal(durable.final, false);
    let answered = false;
    const stable = world.good(patching("members?wait=stable", waiting)).then((answer) => {
      answered = true;
      return answer;
    });
    await sleep(100);
    assert.equal(answered, false);
    const status = (await world.good(get(`${path}/status`))).json as DocumentStatus;
    assert.deepEqual(status.members.map(({ source, kind }) => `${source} ${kind}`).sort(), [
      "b truba",
      "test self",
    ]);
    assert.ok(status.view.final < status.view.transactions, "something is tentative");
    const json = { source: "b" };
    const evicted = await world.good({ method: "POST", path: `${path}/evict`, json });
    assert.deepEqual(evicted.json, { source: "b", cut: 0 });
    assert.equal(((await stable).json as Accepted).final, true);
  });

  test("wait=stable ends on disconnect, and returns UNKNOWNOUTCOME when the node stops", async () => {
    const world = await HttpWorld.start();
    const { host, port } = await world.listen();
    await world.good(patching("members", waiting));
    world.node.documents.met("members", "b");
    const send = (signal: AbortSignal): Promise<Response> => {
      const { method, path, headers = {}, json } = patching("members?wait=stable", waiting);
      return fetch(`http://${host}:${port}${path}`, {
        method,
        headers,
        body: JSON.stringify(json),
        signal,
      });
    };
    const { durations } = world.port.counters;
    const count = durations.count;
    const leaving = new AbortController();
    const left = send(leaving.signal);
    await until(() => world.node.documents.head("members")?.vclock["test"] === 2, "it is written");
    leaving.abort();
    await assert.rejects(left);
    await until(() => durations.count === count + 1, "the request has ended");
    const staying = send(new AbortController().signal);
    await until(() => world.node.documents.head("members")?.vclock["test"] === 3, "it is written");
    const stopped = world.stop();
    const answer = await staying;
    // The change is written and may still become final, so the client must not resend it.
    assert.equal(answer.status, 504);
    assert.equal(((await answer.json()) as { code: string }).code, "UNKNOWNOUTCOME");
    await stopped;
  });

  test("P6: nodes with the same transactions return equal bytes, hashes, verdicts and conflicts", async () => {
    await using a = await HttpWorld.start({ name: "a" });
    await using b = await HttpWorld.start({ name: "b" });
    const name = "shared";
    await a.good(patching(name, [{ op: "add", path: "/n", value: 0 }]));
    await carry(a, b, name);
    const isZero = { op: "test", path: "/n", value: 0 };
    await a.good(patching(name, [isZero, { op: "replace", path: "/n", value: "of a" }]));
    await b.good(patching(name, [isZero, { op: "replace", path: "/n", value: "of b" }]));
    await a.good(patching(name, [{ op: "add", path: "/m", value: "of a" }]));
    await b.good(patching(name, [{ op: "add", path: "/m", value: "of b" }]));
    await Promise.all([carry(a, b, name), carry(b, a, name)]);
    const both = async (word: string) => {
      const asked = get(`/v1/documents/${name}${word}`);
      return [await a.good(asked), await b.good(asked)] as const;
    };
    const [ofA, ofB] = await both("");
    assert.equal(ofA.bytes.toString(), ofB.bytes.toString());
    assert.equal(ofA.headers["etag"], ofB.headers["etag"]);
    assert.deepEqual(
      JSON.parse(String(ofA.headers["truba-vclock"])),
      JSON.parse(String(ofB.headers["truba-vclock"])),
    );
    const verdicts = (await both("/history")).map(({ json }) =>
      (json as HistoryPage).transactions
        .filter(({ kind }) => kind === "patch")
        .map(({ source, id, verdict }) => [source, id, verdict]),
    );
    assert.deepEqual(verdicts[0], verdicts[1]);
    const rejected = (await both("/history?verdict=rejected")).map(
      ({ json }) => (json as HistoryPage).transactions,
    );
    assert.equal(rejected[0]?.length, 1, "one of two patches with the same test is rejected");
    const [loser] = rejected[0] ?? [];
    assert.ok(loser?.verdict.kind === "rejected", "the loser's verdict is rejected");
    assert.deepEqual([loser.verdict.operation, loser.verdict.expected], [0, 0]);
    const conflicts = (await both("/conflicts")).map(
      ({ json }) => (json as { conflicts: readonly Conflict[] }).conflicts,
    );
    assert.deepEqual(conflicts[0], conflicts[1]);
    const found = conflicts[0]?.map(({ kind, path }) => `${kind} ${path}`);
    assert.ok(found?.includes("rejected /n"), String(found));
    assert.ok(found?.includes("shadowed /m"), String(found));
    const shadowed = conflicts[0]?.find(({ kind, path }) => kind === "shadowed" && path === "/m");
    const authors = new Set([shadowed?.loser.source, shadowed?.winner?.source]);
    assert.deepEqual(authors, new Set(["a", "b"]));
  });

  test("P8: reads of missing documents do not count towards the document limit", async () => {
    await using world = await HttpWorld.start();
    for (let n = 0; n <= limits.documentsMaxCount; n++)
      await world.node.documents.read(`none-${n}`).catch(() => {});
    await world.good(put("/v1/documents/new", 1), 201);
  });
});
