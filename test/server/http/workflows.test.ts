import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { detached } from "../../../src/machines/owner.ts";
import type { RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { keyOfCall } from "../../../src/protocol/workflow-history.ts";
import { kindOfWorkflow } from "../../../src/protocol/workflow-names.ts";
import { tokenOf } from "../ports.ts";
import { del, get, post, suiteNode } from "./exchanges.ts";
import { HttpWorld } from "./http-world.ts";

const runs = "/v1/workflows/order/runs";
const start = (id: string, input?: unknown) => post(runs, { id, input, create: true });
const follow = (id: string, last = "") =>
  get(`${runs}/${id}/events?after=1`, { accept: "text/event-stream", "last-event-id": last });
const emit = (...items: unknown[]) => post("/v1/workflow.emit", { runs: JSON.stringify(items) });
const charged = { event: "done", type: "step", name: "charge", occurrence: 1, atMs: 1 };
const failure = { next: "failed", data: '{"name":"Error","message":"no stock"}' } as const;

/** Takes the only due run, as a worker would, and writes one turn. */
async function turn(
  { node: { requests } }: HttpWorld,
  end: Pick<RequestOf<"workflow.turn">, "next" | "data" | "output" | "used" | "replies">,
  events: readonly unknown[] = [],
): Promise<void> {
  const context = { owner: detached };
  await requests.call("workflow.define", { workflow: "order" }, context);
  const take = { kinds: [kindOfWorkflow("order")], waitMs: 5_000 };
  const { sessions } = await requests.call("session.take", take, context);
  const { session, epoch, run } = must(sessions[0]);
  const records = events.map((event) => Buffer.from(JSON.stringify(event)));
  const given = { ...end, ...(records.length > 0 && { records }) };
  await requests.call("workflow.turn", { session, epoch, seen: must(run).sent, ...given }, context);
}

suite("HTTP: workflow runs as resources", () => {
  const { world, check, play } = suiteNode();

  test("a run's input, signals and result are JSON values, and its id may be any text", async () => {
    const id = "{größe 7}/a?b#c%";
    const run = `${runs}/${encodeURIComponent(id)}`;
    const input = { sku: "pear" };
    await check(start(id, input), 201, { id, created: true });
    await check(start(id, input), 200, { created: false });
    await check(post(`${run}/signal`, { name: "approved", data: { by: "ann" } }), 200);
    await turn(world(), failure, [{ ...charged, value: { cents: 120 } }]);
    await play([
      [get(`${runs}?state=failed`), 200, { runs: [{ id, error: { message: "no stock" } }] }],
      [get(run), 200, { input, steps: [{ output: { cents: 120 } }] }],
      [post("/v1/workflow.get", { workflow: "order", id }), 200, { input: '{"sku":"pear"}' }],
      [post(`${run}/retry`), 200, { state: "running" }],
    ]);
    const result = check(get(`${run}/result?waitMs=5s`), 200, '{"state":"done","output":[null]}');
    await turn(world(), { next: "done", data: "[null]" });
    await result;
    await play([
      [post(`${run}/cancel`), 200, { cancelled: false }],
      [get("/v1/workflows"), 200, { workflows: [{ workflow: "order", done: 1 }] }],
      [del(run), 200],
    ]);
  });

  test("one request asks a run and returns its answer as a value", async () => {
    const run = `${runs}/asked`;
    const ask = (more = {}) =>
      post(`${run}/ask`, { name: "add", data: { cents: 2 }, ...more }, { "idempotency-key": "q" });
    await check(start("asked"), 201);
    await check(ask({ waitMs: 1 }), 200, '{"question":"q","state":"pending"}');
    const answered = check(ask(), 200, '{"question":"q","state":"answered","output":[2]}');
    await turn(world(), { next: "done", used: "[0]", replies: "answered q [2]" });
    await answered;
    await play([
      [get(`${run}/questions/q`), 200, { output: [2] }],
      [get(`${run}/questions/other`), "404 NOQUESTION"],
      [post(`${run}/ask`, { name: "add" }), "409 RUNSTATE"],
      [del(run), 200],
    ]);
  });

  test("no spelling of a dry run performs a retry", async () => {
    const run = `${runs}/dry`;
    const request = { workflow: "order", id: "dry" };
    const batch = (more = {}) => ({
      requests: [{ verb: "workflow.retry", request: { ...request, ...more } }],
    });
    await check(start("dry"), 201);
    await turn(world(), failure, [charged]);
    for (const name of ["dryRun", "dryrun", "dry_run", "dry-run"])
      for (const misplaced of [
        post(`${run}/retry?${name}`),
        post(`${run}/retry`, { [name]: true }),
        post(`${run}/cancel`, { [name]: true }),
        post(`/v1/workflow.retry?${name}=true`, request),
        post(`/v1/batch?${name}=1`, batch()),
        post("/v1/batch", batch({ [name]: true })),
        del(`${run}?${name}=true`),
      ])
        await check(misplaced, "400 BADVALUE", /use POST .*\/dryrun/);
    await check({ ...post(`${run}/retry`), headers: { "x-dry-run": "1" } }, "400 BADVALUE");
    await check(get(run), 200, { state: "failed" });
    await check(del(run), 200);
  });

  test("a retry refuses only and force, and the options of going back in the wrong place", async () => {
    const run = `${runs}/strict`;
    const request = { workflow: "order", id: "strict" };
    await check(start("strict"), 201);
    await turn(world(), failure, [charged]);
    for (const verb of ["retry", "dryrun"]) {
      for (const [name, value] of Object.entries({ only: ["charge"], force: true })) {
        const named = new RegExp(name);
        await check(post(`${run}/${verb}`, { [name]: value }), "400 BADVALUE", named);
        const fields = { ...request, [name]: value };
        await check(post(`/v1/workflow.${verb}`, fields), "400 BADVALUE", named);
      }
      for (const query of ["only=charge", "force", "force=true", "from=charge", "plan=0-a"]) {
        await check(post(`${run}/${verb}?${query}`), "400 BADVALUE");
        await check(post(`/v1/workflow.${verb}?${query}`, request), "400 BADVALUE");
      }
    }
    const batch = (more: object) =>
      post("/v1/batch", {
        requests: [{ verb: "workflow.retry", request: { ...request, ...more } }],
      });
    for (const more of [{ only: '["charge"]' }, { force: true }])
      await check(batch(more), "400 BADVALUE");
    for (const more of [{ from: "charge" }, { plan: "0-a" }])
      await check(batch(more), "501 NOTSUPPORTED", /not allowed in a group/);
    await check(get(run), 200, { state: "failed" });
    await check(del(run), 200);
  });

  test("going back past a later step needs the plan of a dry run, and is applied once", async () => {
    const run = `${runs}/planned`;
    const from = "charge";
    await check(start("planned"), 201);
    await turn(world(), failure, [
      { ...charged, cause: -1 },
      { ...charged, name: "ship", cause: 0 },
    ]);
    const planOf = async (): Promise<string> => {
      const { bytes } = await world().good(post(`${run}/dryrun`, { from }));
      return (JSON.parse(bytes.toString()) as { plan: string }).plan;
    };
    const calls = ["charge", "ship"].map((name) => ({ name, effect: "repeat", key: "new" }));
    await check(post(`${run}/dryrun`, { from }), 200, { calls, omitted: 0 });
    await check(post(`${run}/retry`, { from }), "409 RUNSTATE", /"ship" may act again/);
    const stale = await planOf();
    await check(post(`${run}/signal`, { name: "go" }), 200);
    await check(post(`${run}/retry`, { from, plan: stale }), "409 RUNSTATE", /has changed/);
    const plan = await planOf();
    const once = post(`${run}/retry`, { plan }, { "idempotency-key": "back" });
    await play([
      [post(`${run}/retry`, { from: "ship", plan }), "409 RUNSTATE"],
      [once, 200, { state: "running" }],
      [once, 200, { state: "running" }],
      [post(`${run}/retry`, { plan }), "409 RUNSTATE"],
      [get(run), 200, { steps: [{ state: "skipped" }, { state: "skipped" }] }],
      [del(run), 200],
    ]);
  });

  test("a cancel accepts a grace, and ignores any other body as 0.6.0 did", async () => {
    const cancel = `${runs}/slow/cancel`;
    await check(start("slow"), 201);
    await check(post(cancel, { grace: "5s" }), "400 BADVALUE", /graceMs/);
    await play([
      [post(cancel, { reason: "no grace" }), 200, { cancelled: true }],
      [
        { ...post(cancel, {}), headers: { "content-type": "text/plain" } },
        200,
        { cancelled: false },
      ],
      [post(cancel, { graceMs: "5s" }), 200, { cancelled: true }],
      [del(`${runs}/slow`), 200],
    ]);
  });

  test("reading a run fails with DATAVERSION if its history contains an invalid event", async () => {
    const error = { name: "Error", message: "no" };
    const garbage = [
      null,
      { event: "other" },
      { event: "done" },
      { ...charged, name: {} },
      { ...charged, type: "other" },
      { ...charged, startedAtMs: "soon" },
      { ...charged, event: "error", error: { message: [] } },
      { ...charged, event: "attempt", error, untilMs: null },
      { ...charged, event: "begun", child: { workflow: "order" } },
    ];
    for (const [i, record] of garbage.entries()) {
      await check(start(`garbage-${i}`), 201);
      await turn(world(), { next: "waiting" }, [record]);
      await check(get(`${runs}/garbage-${i}`), "500 DATAVERSION", /record 1 .* not an event/);
    }
  });

  test("going back is refused if a field that it reads is malformed", async () => {
    const garbage = [
      null,
      { event: "rewind", place: 0 },
      { event: "stop", dropped: [7] },
      { ...charged, signal: "x".repeat(300) },
      { ...charged, event: "begun", task: null },
      { ...charged, event: "begun", child: { workflow: "order" } },
    ];
    for (const [i, record] of garbage.entries()) {
      await check(start(`unreadable-${i}`), 201);
      await turn(world(), { next: "waiting" }, [charged, record]);
      await check(post(`${runs}/unreadable-${i}/retry`, { from: "charge" }), "500 DATAVERSION");
    }
  });

  test("a read token can read runs and wait for a result, but cannot change them", async () => {
    await using guarded = await HttpWorld.start({ tokens: [tokenOf("reader", "read", "secret")] });
    const request = { workflow: "order", id: "a", create: true };
    await guarded.node.requests.call("workflow.start", request, { owner: detached });
    const headers = { authorization: "Bearer secret" };
    for (const path of ["/v1/workflows", runs, `${runs}/a`, `${runs}/a/result?waitMs=1`])
      await guarded.good(get(path, headers));
    await guarded.problem(get(`${runs}/a/questions/q`, headers), "NOQUESTION");
    const writes = ["signal", "ask", "cancel", "retry"].map((verb) => post(`${runs}/a/${verb}`));
    for (const write of [start("b"), del(`${runs}/a`), ...writes])
      await guarded.problem({ ...write, headers }, "NOPERM");
  });

  test("status and metrics count runs separately from sessions, and ignore aborted groups", async () => {
    await using fresh = await HttpWorld.start({ gateway: false });
    for (const [id, end] of Object.entries({ a: failure, b: { next: "done" } } as const)) {
      await fresh.good(start(id), 201);
      await turn(fresh, end);
    }
    const started = { verb: "workflow.start", request: { workflow: "order", id: "c" } };
    const refused = { ...started, verb: "workflow.retry" };
    await fresh.problem(post("/v1/batch", { requests: [started, refused] }), "EXECABORT");
    await fresh.good(post("/v1/batch", { requests: [started, started] }));
    const lines = (await fresh.good(get("/metrics"))).bytes.toString().split("\n");
    assert.deepEqual(
      lines.filter((line) => /^truba_(workflow|sessions)(?!.*( 0$|overdue))/.test(line)),
      [
        'truba_workflow_runs{workflow="order",state="running"} 1',
        'truba_workflow_runs{workflow="order",state="failed"} 1',
        'truba_workflow_runs{workflow="order",state="done"} 1',
        'truba_workflow_runs_due{workflow="order"} 1',
        'truba_workflow_runs_started_total{workflow="order"} 3',
        'truba_workflow_runs_ended_total{workflow="order",state="done"} 1',
        'truba_workflow_runs_ended_total{workflow="order",state="failed"} 1',
      ],
    );
    const status = (await fresh.good(get("/v1/status"))).json as {
      sessions: object;
      workflows: { failed: number; due: number }[];
    };
    assert.deepEqual(status.sessions, { active: 0, stored: 0, dead: 0 });
    assert.deepEqual([status.workflows[0]?.failed, status.workflows[0]?.due], [1, 1]);
  });
});

suite("HTTP: conversations", () => {
  const { play } = suiteNode();

  test("a signal with start starts its run, even with null, and a workflow can be deleted", async () => {
    const run = "/v1/workflows/chat/runs/7";
    await play([
      [
        post(`${run}/signal`, { name: "message", start: null, create: true }),
        200,
        { created: true },
      ],
      [del("/v1/workflows/chat"), "409 RUNSTATE"],
      [get(run), 200, { input: null, signals: [{ name: "message" }] }],
      [del(run), 200],
      [del("/v1/workflows/chat"), 200, { deleted: true }],
      [del("/v1/workflows/chat"), "404 NOWORKFLOW"],
    ]);
  });
});

suite("HTTP: the events of a run", () => {
  const { world, check } = suiteNode();
  const call = keyOfCall({ type: "step", name: "ask", occurrence: 1 });

  test("a stream resumes after Last-Event-ID, and a value cannot forge an event", async () => {
    const text = "é\n\nevent: commit\r";
    const values = ["a", text].map((value) => ["value", call, 1, value]);
    await check(start("a"), 201);
    await turn(world(), { ...failure, output: JSON.stringify([0, ...values]) });
    const fields = async (field: string, last?: string) => {
      const { bytes } = await world().good(follow("a", last));
      const lines = bytes.toString().split(/[\r\n]/);
      return lines.flatMap((line) => new RegExp(`^${field}: (.*)`).exec(line)?.[1] ?? []);
    };
    assert.deepEqual(await fields("event"), ["opened", "value", "discard", "ended"]);
    assert.deepEqual(await fields("id", "0"), ["1", "2", "3", "3"]);
    const attempt = { step: "ask", attempt: 1, first: 1 };
    assert.deepEqual(JSON.parse(`[${(await fields("data")).join()}]`), [
      { after: 1 },
      { number: 2, type: "value", ...attempt, value: text },
      { number: 3, type: "discard", ...attempt },
      { state: "failed" },
    ]);
    assert.equal((await fields("event", "9")).join(), "opened,missed,value,value,discard,ended");
    await check(follow("a", "3"), 204);
    await check(follow("a", "-1"), "400 BADVALUE", /Last-Event-ID is "-1"/);
    await check(follow("missing"), "404 NORUN");

    await check(del(`${runs}/a`), 200);
    await check(start("a"), 201);
    await turn(world(), { ...failure, output: JSON.stringify([0, ...values]) });
    assert.equal((await fields("event", "3")).join(), "opened,missed,value,value,discard,ended");
    assert.equal((await fields("event", "4")).join(), "opened,value,value,discard,ended");
  });

  test("malformed, stale and repeated output adds nothing", async () => {
    await check(start("b"), 201);
    const take = { kinds: [kindOfWorkflow("order")], waitMs: 5_000 };
    const { sessions } = await world().node.requests.call("session.take", take, {
      owner: detached,
    });
    const { session, epoch } = must(sessions[0]);
    const good = ["value", call, 1, "a"];
    for (const bad of [
      null,
      ["other", call, 1],
      ["value", call, 1],
      ["commit", call, 1, "a"],
      ["value", "ask", 1, "a"],
      ["value", call.repeat(40), 1, "a"],
      ["value", call, 2 ** 32, "a"],
    ])
      await check(emit([session, epoch, [0, good, good, bad]]), "400 BADVALUE");
    await check(emit([session, epoch, [-1, good]]), "400 BADVALUE");
    await check(emit([7, epoch, [0, good]]), "400 BADSESSION");
    await check(emit([session, epoch - 1, [0, good, good]]), 200, { count: 0 });
    await check(emit([session, epoch, [0, good]], [session, epoch, [0, good]]), 200, { count: 2 });
    await check(get(`${runs}/b`), 200, { lastEvent: 1 });
  });
});
