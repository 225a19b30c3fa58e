/** P10: the stored data of each release opens complete and unchanged, and work on it continues. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../src/base/assert.ts";
import { maxLevel, minLevel } from "../src/base/feature-level.ts";
import { limits } from "../src/base/limits.ts";
import { FatalError, type Truba, type Workflows, connect, workflow } from "../src/index.ts";
import { runStates } from "../src/protocol/verbs/workflow-fields.ts";
import { pluck, eventually } from "./support/checks.ts";
import type { TestNode } from "./client/test-node.ts";
import { noPostgres } from "./support/postgres/postgres-server.ts";
import { Client, textOf } from "./support/processes/client.ts";
import {
  type Executor,
  codeOf,
  runDelayMs,
  runsOf,
  shownRun,
  situationOf,
} from "./support/stored/stored-runs.ts";
import {
  type Opened,
  type Said,
  type Sample,
  kindOf,
  portOf,
  samples,
  withStored,
} from "./support/stored/stored-samples.ts";

const library = { connect, workflow, FatalError };
const clientOf = ({ address }: TestNode) => connect(address, { discover: false });

/**
 * The cause of death of a task that was leased when a cluster of 0.4.0 was killed. That version
 * recorded none, but another member may raise the level before the task's node has released it.
 */
const lossAtStart =
  / failures \[\[delivery 1 atMs \d+ reason its worker crashed or lost its connection\]\] endedAtMs \d+/g;

/**
 * Removes what depends on the reader: a taken session's epoch, which is an operation number, and
 * how its start ended the leases of the writer's connections. By then such a lease may have expired
 * too, and in a cluster either can be noticed first.
 */
function comparable(text: string, stored: string): string {
  // Releases before 0.9.0 did not list the idempotency keys of tasks.
  const known = stored.includes(" idempotencyKey ")
    ? text
    : text.replaceAll(/ idempotencyKey [^\s\]]+/g, "");
  const withoutEpochs = known.replaceAll(/ epoch \d+ kind/g, " kind");
  if (!/the holder's connection ended|its worker crashed/.test(stored)) return withoutEpochs;
  return withoutEpochs
    .replaceAll(/ atMs \d+ reason the (holder's connection|lease) ended/g, " lost")
    .replaceAll(/ atMs \d+ reason its worker crashed or lost its connection/g, " lost")
    .replaceAll(/ lost\]\] endedAtMs \d+/g, " lost]]");
}

/** The RESP port appends this remedy to the stored error, so its wording is not stored data. */
const asToday = (answer: string): string =>
  answer.replace(
    /^(-NOQUEUE there is no queue "[^"]*")(; QUEUE\.CREATE makes one)?$/,
    "$1; create it with QUEUE.CREATE",
  );

async function expectSaid(node: TestNode, said: readonly Said[], name: string): Promise<void> {
  using client = await Client.connect(portOf(node));
  for (const { send, answer } of said) {
    const replies = await Promise.all(client.pipeline(send));
    const text = textOf(replies.at(-1) ?? null);
    const actual = name === "0.4.0-cluster" ? text.replaceAll(lossAtStart, "") : text;
    const expected = comparable(asToday(answer), answer);
    assert.equal(comparable(actual, answer), expected, JSON.stringify(send));
  }
}

async function expectLevel({ nodes }: Opened, level: number): Promise<void> {
  const levels = () => nodes.flatMap(({ node }) => [node.cluster, ...node.replicas]);
  await eventually(
    () => levels().every((each) => each.level === level),
    () => `the levels are ${pluck(levels(), "level").join()} instead of ${level}`,
  );
}

/** Pops and acknowledges all waiting tasks, and returns their payloads. */
async function drain(db: Truba, name: string): Promise<string[]> {
  const payloads: string[] = [];
  const queue = db.queue(name);
  for (let task = await queue.pop(); task !== undefined; task = await queue.pop()) {
    payloads.push(task.text());
    await task.ack();
  }
  return payloads;
}

async function continueWrites(db: Truba): Promise<void> {
  for (const name of ["first-jobs", "second-jobs"]) {
    const waiting = await db.queue(name).peek({ count: 100, state: "waiting" });
    assert.ok(waiting.length > 0);
    const stored = waiting.map((task) => task.text());
    await db.queue(name).push("new", { priority: 9 });
    assert.deepEqual(await drain(db, name), [...stored, "new"]);
    await db.records().set(name, "new");
    assert.equal((await db.records().get(name))?.text(), "new");
  }
}

async function expectNotes({ node, documentsNode = node }: Opened): Promise<void> {
  const notes = `${await documentsNode.httpUrl()}/v1/documents/notes`;
  assert.deepEqual(await (await fetch(notes)).json(), { first: 3, second: 3 });
  await eventually(async () => {
    const { final, transactions } = await node.node.documents.read("notes");
    return final === transactions;
  });
  assert.deepEqual(await (await fetch(`${notes}?at=2`)).json(), { first: 2 });
}

async function continueNotes({ node, documentsNode = node }: Opened): Promise<void> {
  await using db = await clientOf(documentsNode);
  await db.document("notes").patch([{ op: "add", path: "/third", value: 1 }]);
  assert.deepEqual((await db.document("notes").get()).value, { first: 3, second: 3, third: 1 });
}

/** Continues the tasks of scripts/release/sample/level-4.ts. */
async function continueLevel4(db: Truba, part: string): Promise<void> {
  const urgent = must(await db.queue(`${part}-batches`).pop());
  assert.deepEqual([urgent.text(), urgent.name], ["urgent", "urgent"]);
  await urgent.ack();

  const reported: unknown[] = [];
  const deaths = db.queue(`${part}-deaths`);
  const worker = deaths.work({ onDead: ({ key }) => void reported.push(key) }, () => {});
  await eventually(() => reported.length > 0);
  await worker.stop();
  assert.deepEqual(reported, ["unreported"]);

  for (const dedup of ["timed", "until-end"])
    assert.equal((await db.queue(`${part}-dedup`).push("again", { dedup })).duplicate, true, dedup);

  const timed = db.queue(`${part}-timed`);
  await assert.rejects(timed.schedules.run("skip"), { code: "EXISTS" });
  assert.deepEqual(await drain(db, timed.name), ["skip", "coalesce"]);
  await timed.schedules.run("skip");
  assert.equal((await timed.pop())?.name, "skip");
}

/** Continues the tasks of scripts/release/sample/level-5.ts. */
async function continueLevel5(db: Truba, part: string): Promise<void> {
  const popped = async (name: string) =>
    (await db.queue(`${part}-${name}`).popMany(9)).map((task) => task.text());
  assert.deepEqual(await popped("fair"), ["c1", "b2", "a2", "b3", "a3"]);
  assert.deepEqual(await popped("serial-again"), ["a1"]);

  const updated = db.queue(`${part}-updated`);
  assert.equal(await updated.retry(), 1);
  const task = must(await updated.pop());
  assert.match(`${task.metadata} ${task.text()}`, /^new metadata new payload/);

  const forgiven = must(await db.queue(`${part}-forgiven`).pop());
  assert.equal(forgiven.deliveries, 2);
  assert.deepEqual(await popped("purged"), []);

  const kept = db.queue(`${part}-kept`);
  for (const state of ["done", "dead"] as const) {
    const keys = async () => pluck(await kept.peek({ state }), "key").join();
    await eventually(async () => (await keys()) === `${state} for years`);
  }

  const { schedules } = db.queue(`${part}-aligned`);
  await schedules.resume("hourly");
  await eventually(async () => ((await schedules.get("hourly")).nextAtMs || 1) % 3_600_000 === 0);
}

/** The stored writes of scripts/release/sample/level-5.ts are numbered from 1 to 4. */
async function expectWriteOrder(node: TestNode, part: string): Promise<void> {
  using client = await Client.connect(portOf(node));
  const pushAfter = async (earlier: number) => {
    const id = `~${part.padEnd(16, "-")}~6~5 ${earlier}`;
    return textOf(await client.call("QUEUE.PUSH", `${part}-ordered`, "next", "REQUEST", id));
  };
  assert.match(await pushAfter(5), /^-OUTOFORDER/);
  assert.match(await pushAfter(4), /task \d+/);
}

async function continueInbox(db: Truba, { database }: Opened): Promise<void> {
  await db.queue("inbox-missing").create();
  await must(database).until("SELECT count(*) FROM stored.inbox", "0");
  assert.deepEqual(await drain(db, "inbox-jobs"), ["claimed", "waiting 1", "waiting 2"]);
  assert.deepEqual(await drain(db, "inbox-missing"), ["refused"]);
}

async function eventsOf(runs: Workflows, id: string): Promise<unknown[]> {
  const events = [];
  for await (const event of runs.events(id))
    events.push(event.type === "value" ? event.value : event.type);
  return events;
}

async function continueRuns(db: Truba, { runs: stored, hasInbox }: Sample): Promise<void> {
  const executed: Parameters<Executor["onWork"]>[0][] = [];
  const today: Executor = { name: "today", library, onWork: (work) => executed.push(work) };
  for (const name of new Set(pluck(stored, "workflow")))
    runsOf(db, library, name).work(codeOf(name, today));
  const all = [
    ...stored,
    ...(hasInbox ? [{ workflow: "second.unstarted", id: "from-inbox" }] : []),
  ];
  for (const run of all) {
    const { workflow: name, id } = run;
    const { resume, left, value = null, end = "done", events = [] } = situationOf(name);
    const runs = runsOf(db, library, name);
    await resume?.(runs, id, db);
    await eventually(
      async () => (await runs.get(id)).state === end,
      () => `run ${id} of ${name} is not ${end}`,
    );
    const own = executed.filter((work) => work.workflow === name && work.id === id);
    assert.deepEqual(pluck(own, "name"), left, `the work of run ${id} of ${name}`);
    const by = (step: string) => `${step} by ${left.includes(step) ? "today" : "release"}`;
    if (end === "done") assert.deepEqual(await runs.result(id), [by("before"), value, by("after")]);
    if (events.length > 0) assert.deepEqual(await eventsOf(runs, id), events);
    if (left.length === 0) assert.deepEqual(await shownRun(runs, id), run);
  }
}

async function continueWork(sample: Sample, opened: Opened): Promise<void> {
  await using db = await clientOf(opened.node);
  await continueWrites(db);
  await continueNotes(opened);
  for (const part of sample.level >= 4 ? ["first", "second"] : []) await continueLevel4(db, part);
  for (const part of sample.level >= 5 ? ["first", "second"] : []) await continueLevel5(db, part);
  if (sample.hasInbox) await continueInbox(db, opened);
  await continueRuns(db, sample);
}

for (const sample of samples()) {
  const { name, level, repeats, reads, runs } = sample;
  const kind = kindOf(name);
  const laterMs = 2 * runDelayMs;

  // Two run at once, because work that the writer held is reserved for ten seconds.
  const options = { skip: kind === "postgres" && noPostgres, concurrency: 2 };

  suite(`the stored data of ${name} (P10)`, options, () => {
    test("contains all stored data, with digests that match the log", () =>
      withStored(sample, {}, async (opened) => {
        const { node, nodes } = opened;
        await expectSaid(node, reads, name);
        await expectNotes(opened);
        await using db = await clientOf(node);
        for (const run of runs)
          assert.deepEqual(await shownRun(db.workflows(run.workflow), run.id), run);
        if (runs.length > 0) assert.deepEqual(new Set(pluck(runs, "state")), new Set(runStates));
        if (kind === "spread")
          assert.deepEqual(
            nodes.map((each) => each.node.replicas.length).toSorted((a, b) => a - b),
            [2, 2, 2, 3],
          );
        await expectLevel(opened, minLevel);
      }));

    test("remembers its request ids and their responses for ten minutes", () =>
      withStored(sample, { laterMs: limits.onceWindowMs / 2 }, async ({ node }) => {
        await expectSaid(node, repeats, name);
        await expectSaid(node, reads, name);
        for (const part of level >= 5 ? ["first", "second"] : [])
          await expectWriteOrder(node, part);
      }));

    test("continues its work at the level of the previous release", () =>
      withStored(sample, { laterMs }, async (opened) => {
        await continueWork(sample, opened);
        await expectLevel(opened, minLevel);
      }));

    test("continues its work after the upgrade is finished", () =>
      withStored(sample, { laterMs }, async (opened) => {
        const { node } = opened.node;
        await eventually(() => node.cluster.nodes().every((each) => each.maxLevel === maxLevel));
        await node.upgrade.finish();
        await expectLevel(opened, maxLevel);
        await continueWork(sample, opened);
      }));
  });
}
