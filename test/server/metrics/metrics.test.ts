import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { damagedAt } from "../../../src/documents/storage/record-format.ts";
import { pluck } from "../../support/checks.ts";
import { add } from "../../documents/documents-world.ts";
import { notThroughGateway } from "../../support/tested-node.ts";
import { del, get, post, put, suiteNode } from "../http/exchanges.ts";
import { HttpWorld, base64 } from "../http/http-world.ts";
import { enough, short } from "../../node/disk-space.ts";
import { keyOf } from "../../support/numbered.ts";

const ownReplicas = notThroughGateway("it describes the node's own replicas");

suite("HTTP: health, status and metrics", () => {
  const { world } = suiteNode();

  const metrics = async (): Promise<Map<string, number>> => {
    const { bytes, headers } = await world().good(get("/metrics"));
    assert.match(String(headers["content-type"]), /^text\/plain; version=0\.0\.4/);
    const lines = bytes
      .toString()
      .split("\n")
      .filter((line) => line !== "" && !line.startsWith("#"));
    return new Map(
      lines.map((line) => [
        line.slice(0, line.lastIndexOf(" ")),
        Number(line.slice(line.lastIndexOf(" ") + 1)),
      ]),
    );
  };

  test("a pinned log appears in the metrics and the status", async (context) => {
    const { logWatch } = world().node;
    const name = 'truba_log_pinned{group="partition 3"}';
    assert.equal((await metrics()).get("truba_log_pinned"), 0);
    const tick = context.mock.method(logWatch, "tick", () => {});
    logWatch.pin = { group: "partition 3", warning: "the log stays long" };
    assert.equal((await metrics()).get(name), 1);
    const { bytes } = await world().good(get("/v1/status"));
    assert.match(bytes.toString(), /"logWarning":"the log stays long"/);
    tick.mock.restore();
    logWatch.tick();
    assert.equal((await metrics()).has(name), false);
  });

  test("a diverged document appears in the status", async () => {
    await using own = await HttpWorld.start();
    const status = async () => (await own.good(get("/v1/status"))).bytes.toString();
    const { documents } = own.node;
    await documents.patch("notes", add("/a", 1));
    assert.doesNotMatch(await status(), /diverged/);
    const { vclock } = await documents.read("notes");
    documents.memberSaid("notes", "b", { vclock, hash: "00".repeat(32), alike: [] });
    assert.match(await status(), /"documentWarning":"a document has diverged/);
  });

  test("a lost peer and a damaged document appear in the status", async () => {
    await using own = await HttpWorld.start();
    const textAt = async (path: string) => (await own.good(get(path))).bytes.toString();
    const { documents } = own.node;
    documents.setLinks(
      () => [],
      () => ({ lostPeers: ["b is lost"], heldBack: ["ann waits"] }),
    );
    assert.match(await textAt("/v1/status"), /"documentWarning":"b is lost; ann waits; see /);
    assert.match(await textAt("/metrics"), /^truba_document_peers_lost 1$/m);
    await documents.patch("notes", add("/a", 1));
    documents.stored[0]?.readFailed(damagedAt("history-1", 0, "it is missing"));
    assert.match(await textAt("/v1/status"), /damaged documents: 1; .*truba doc get notes/);
  });

  test("metrics have numeric values that reflect the requests served", ownReplicas, async () => {
    const first = await metrics();
    for (const [name, value] of first)
      assert.ok(Number.isFinite(value) || name.includes("Inf"), `${name} ${value}`);
    await world().good(put("/v1/queues/m", { implementation: "priority" }), 201);
    for (let i = 0; i < 3; i++)
      await world().good(post("/v1/queues/m/tasks", { payload: base64("12345") }), 201);
    await world().good(post("/v1/queues/m/pop", {}));
    await world().good(put(`/v1/records/${keyOf(1)}`, "x"), 201);
    await world().good(post("/v1/sessions", { kind: "checkout" }), 201);
    await world().problem(get("/v1/queues/none"), "NOQUEUE");
    const now = await metrics();
    const grown = (name: string): number => (now.get(name) ?? 0) - (first.get(name) ?? 0);
    assert.equal(now.get('truba_tasks{state="waiting"}'), 2);
    assert.equal(now.get('truba_tasks{state="leased"}'), 1);
    assert.equal(now.get('truba_queue_tasks{queue="m",state="waiting"}'), 2);
    assert.equal(now.get('truba_queue_payload_bytes{queue="m"}'), 15);
    assert.equal(now.get("truba_queues"), 1);
    assert.equal(now.get("truba_records"), 1);
    assert.equal(now.get('truba_sessions{state="active"}'), 1);
    assert.equal(now.get("truba_node_serving"), 1);
    assert.equal(grown('truba_http_refusals_total{code="NOQUEUE",status="404"}'), 1);
    assert.equal(grown('truba_http_answers_total{group="queues",status="201"}'), 4);
    assert.equal(grown('truba_requests_total{surface="http"}'), 9);
    assert.equal(grown("truba_operations_accepted_total"), 7);
    assert.equal(grown("truba_batch_operations_sum"), 7);
    assert.ok(grown("truba_operations_applied_total") >= 7);
    assert.ok(grown("truba_log_sync_duration_seconds_count") >= 7);
    assert.ok(grown("truba_log_written_bytes_total") > 0);
    assert.equal(
      now.get('truba_log_sync_duration_seconds_bucket{le="+Inf"}'),
      now.get("truba_log_sync_duration_seconds_count"),
    );
    for (let id = 0; id < 4; id++) {
      const of = (name: string): number | undefined =>
        now.get(`truba_partition_${name}{partition="${id}"}`);
      assert.equal(of("leads"), 1);
      assert.equal(of("applied_position"), of("committed_position"));
      assert.ok((of("term") ?? 0) >= 1);
    }
  });

  test("metrics and status report on documents", async () => {
    await using other = await HttpWorld.start();
    const path = "/v1/documents/m";
    await other.good({ method: "PUT", path, json: { a: 1 } }, 201);
    const headers = { "content-type": "application/json-patch+json" };
    const bytes = '[{"op":"test","path":"/a","value":2}]';
    await other.problem({ method: "PATCH", path, headers, bytes }, "PATCHFAILED");
    const from = { source: null, kind: "plain" } as const;
    await other.node.documents.receive("m", [{ source: "p", id: 1, payload: bytes }], from);
    const forged = [{ source: "p", id: 1, payload: "[]" }];
    await other.node.documents.receive("m", forged, from);
    const text = (await other.good(get("/metrics"))).bytes.toString();
    for (const line of [
      "truba_documents 2",
      "truba_document_watchers 0",
      'truba_document_transactions_total{verdict="rejected"} 1',
      'truba_document_refused_total{reason="forged"} 1',
      'truba_document_refused_total{reason="malformed"} 0',
      "truba_document_divergences_total 0",
      'truba_document_links{state="up",kind="truba"} 0',
    ])
      assert.ok(text.split("\n").includes(line), line);
    const { json } = await other.good(get("/v1/status"));
    const { documents } = json as { documents: object };
    assert.deepEqual(documents, { source: "test", count: 2, links: 0, linksUp: 0 });
  });

  test("histogram buckets are cumulative", ownReplicas, async () => {
    const values = [...(await metrics())].filter(([name]) =>
      name.startsWith("truba_batch_operations_bucket"),
    );
    assert.ok(values.length > 5);
    values.reduce((below, [name, value]) => {
      assert.ok(value >= below, name);
      return value;
    }, 0);
  });

  test("queue names are escaped in metric labels", ownReplicas, async () => {
    const name = 'a"b\\c{}';
    await world().good(put(`/v1/queues/${encodeURIComponent(name)}`), 201);
    const text = (await world().good(get("/metrics"))).bytes.toString();
    assert.ok(text.includes('queue="a\\"b\\\\c{}"'), text);
    await world().good(del(`/v1/queues/${encodeURIComponent(name)}`));
  });

  test("/health/ready fails with the cause when the disk is full or the node is draining", async () => {
    await world().good(get("/health/live"));
    await world().good(get("/health/ready"));
    world().node.setDiskSpace(short);
    await world().problem(get("/health/ready"), "DISKFULL", 503);
    await world().good(get("/health/live"));
    world().node.setDiskSpace(enough);
    await world().good(get("/health/ready"));
    await using other = await HttpWorld.start();
    await other.node.drain();
    await other.problem(get("/health/ready"), "SHUTTINGDOWN", 503);
    await other.problem(
      post("/v1/queue.push", { queue: "default", payload: "" }),
      "SHUTTINGDOWN",
      503,
    );
  });

  test(
    "/v1/status shows the current state of the node, partitions, queues and sessions",
    ownReplicas,
    async () => {
      const { json } = await world().good(get("/v1/status"));
      const status = json as {
        cluster: string;
        ready: boolean;
        partitions: readonly { role: string }[];
        queues: readonly { queue: string }[];
        kinds: readonly object[];
        tasks: object;
      };
      assert.equal(status.cluster, "Truba");
      assert.equal(status.ready, true);
      assert.deepEqual(pluck(status.partitions, "role"), Array(4).fill("leader"));
      assert.deepEqual(pluck(status.queues, "queue"), ["m"]);
      assert.deepEqual(status.kinds, [
        { kind: "checkout", closed: false, active: 1, stored: 0, dead: 0, due: 0, overdueMs: 0 },
      ]);
      assert.deepEqual(status.tasks, { waiting: 2, delayed: 0, leased: 1, dead: 0 });
    },
  );
});
