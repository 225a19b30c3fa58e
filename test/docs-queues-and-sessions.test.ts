/** Checks the state tables of docs/reference/queues-and-sessions.md against the machines. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { must } from "../src/base/assert.ts";
import type { Outcome } from "../src/machines/outcome.ts";
import { kindsOperation } from "../src/machines/sessions/session-operation.ts";
import type { TaskState } from "../src/protocol/results/queue-results.ts";
import type { Lease, SessionHandle } from "../src/protocol/verbs/requests.ts";
import { QueueWorld } from "./machines/queues/queue-world.ts";
import {
  SessionReplica,
  alice,
  bytes,
  disconnected,
  due,
  kind,
  restarted,
} from "./machines/sessions/session-replica.ts";
import { repository } from "./support/repository.ts";

// @inputs docs/reference/queues-and-sessions.md

const page = readFileSync(join(repository, "docs", "reference", "queues-and-sessions.md"), "utf8");

/** The cells of the first table after a heading, starting with its header row. */
function tableBehind(heading: string): readonly (readonly string[])[] {
  const from = page.indexOf(`\n${heading}\n`);
  assert.ok(from >= 0, `the page has no heading ${heading}`);
  const lines = page.slice(from).split("\n");
  const first = lines.findIndex((line) => line.startsWith("| "));
  const rows: string[][] = [];
  for (const line of lines.slice(first)) {
    if (!line.startsWith("|")) break;
    const cells = line.split("|").slice(1, -1);
    rows.push(cells.map((cell) => cell.trim()));
  }
  return rows.filter((row) => row[0] !== "---");
}

/**
 * Applies each row's event in each column's state. The page and the test must have the same cells.
 */
function play(
  heading: string,
  known: { states: readonly string[]; events: readonly string[] },
  run: (event: string, state: string) => string,
): void {
  const [head = [], ...rows] = tableBehind(heading);
  assert.deepEqual(head.slice(1), known.states, "states");
  assert.deepEqual(
    rows.map(([event]) => event),
    known.events,
    "events",
  );
  for (const [event = "", ...cells] of rows)
    for (const [i, cell] of cells.entries()) {
      const state = must(known.states[i]);
      assert.equal(run(event, state), cell, `${event}, when it is ${state}`);
    }
}

// Only the timeout that the event is about is short. The other two never expire.
const shortMs = 10_000;
const longMs = 3_600_000;

interface TaskStory {
  readonly world: QueueWorld;
  readonly task: number;
  readonly last: Lease;
}

const taskStates = ["gone", "waiting", "delayed", "leased", "leased, last delivery", "dead"];

/** A task in a state of the table, with the lease of its last delivery. */
function taskThatIs(state: string, event: string): TaskStory {
  const world = new QueueWorld();
  world.step({ verb: "upgrade" });
  const ms = (words: string): number => (event === words ? shortMs : longMs);
  world.create({ queue: "q", leaseMs: ms("its lease expires"), maxDeliveries: 2 });
  const task = world.push({ queue: "q", expiryMs: ms("its expiry passes") });
  const pop = (): Lease => world.popOne("q", alice);
  let last = pop();
  const again = { uncounted: true };
  if (state === "gone") world.ack("q", last);
  else if (state === "waiting") world.nack("q", last, again);
  else if (state === "delayed") world.nack("q", last, { ...again, delayMs: ms("its delay ends") });
  else if (state !== "leased") {
    world.nack("q", last);
    last = pop();
    if (state === "dead") world.nack("q", last);
  }
  assert.equal(taskState({ world, task, last }), state.split(",")[0], "the story begins well");
  return { world, task, last };
}

function taskState({ world, task }: TaskStory): string {
  const { queues } = world.queues.read("queue.list", {});
  if (queues.length === 0) return "gone";
  const states: readonly TaskState[] = ["waiting", "delayed", "leased", "dead"];
  const isThere = (state: TaskState): boolean =>
    world.queues.read("queue.peek", { queue: "q", state }).tasks.some((each) => each.task === task);
  return states.find(isThere) ?? "gone";
}

const settling = ["ack", "nack", "extend", "check"] as const;
const lease = "with its last lease";

const taskEvents: Readonly<Record<string, (story: TaskStory) => Outcome | void>> = {
  "`pop` of all available tasks": ({ world }) => void world.pop("q", 10),
  [`\`ack\` ${lease}`]: (story) => settle(story, "ack"),
  [`\`nack\` ${lease}`]: (story) => settle(story, "nack"),
  "`nack` with a delay of 0": (story) => settle(story, "nack", { delayMs: 0 }),
  "`nack` uncounted": (story) => settle(story, "nack", { uncounted: true }),
  "`extend`": (story) => settle(story, "extend"),
  "`check`": (story) => settle(story, "check"),
  "`ack` with another lease": ({ world, task, last }) =>
    settle({ world, task, last: { task, lease: last.lease + 1 } }, "ack"),
  "its lease expires": pass,
  "its owner's connection ends": ({ world }) =>
    void world.step({ verb: "disconnected", owner: alice }),
  "its owner's node restarts": ({ world }) =>
    void world.step({ verb: "restarted", node: alice.node, run: alice.incarnation + 1 }),
  "its delay ends": pass,
  "its expiry passes": pass,
  "`purge`": ({ world }) => world.do("queue.purge", { queue: "q" }),
  "`purge` of dead tasks": ({ world }) => world.do("queue.purge", { queue: "q", state: "dead" }),
  "`revive`": ({ world }) => world.do("queue.revive", { queue: "q" }),
  "`pause`": ({ world }) => world.do("queue.pause", { queue: "q" }),
  "`delete` of the queue": ({ world }) => world.do("queue.delete", { queue: "q" }),
};

function settle(
  { world, last: { task, lease: number } }: TaskStory,
  how: (typeof settling)[number],
  options: { readonly delayMs?: number; readonly uncounted?: boolean } = {},
): Outcome {
  return world.do(`queue.${how}`, { queue: "q", leases: [{ task, lease: number }], ...options });
}

function pass({ world }: TaskStory): void {
  world.advance(shortMs - 1);
  world.advance(1);
}

interface SessionStory {
  readonly replica: SessionReplica;
  readonly handle: SessionHandle;
}

const usedUp = "active, repeats used up";
const sessionStates = ["gone", "active", usedUp, "stored", "dead"];

/** A session that alice opened, in a state of the table, with her last epoch. */
function sessionThatIs(state: string, event: string): SessionStory {
  const silenceMs = event === "its owner is silent for too long" ? shortMs : longMs;
  const replica = new SessionReplica({ kinds: [kind("k", { maxRepeats: 1, silenceMs })] });
  let handle: SessionHandle = replica.call("session.new", { kind: "k" });
  if (state === "gone") replica.call("session.delete", handle);
  else if (state !== "active") {
    const afterMs = state === "stored" ? shortMs : 0;
    replica.call("session.store", { ...handle, afterMs });
    if (state !== "stored") {
      handle = must(replica.take(["k"])[0]);
      if (state === "dead") replica.call("session.store", handle);
    }
  }
  const story = { replica, handle };
  assert.equal(sessionState(story), state.split(",")[0], "the story begins well");
  return story;
}

function sessionState({ replica, handle: { session } }: SessionStory): string {
  return replica.list().includes(session) ? replica.get(session).state : "gone";
}

const epoch = "with its last epoch";
const data = bytes("x");

function write(verb: Parameters<SessionReplica["outcome"]>[0], epochsAhead = 0) {
  return ({ replica, handle }: SessionStory) =>
    replica.outcome(verb, { ...handle, epoch: handle.epoch + epochsAhead, data });
}

const sessionEvents: Readonly<Record<string, (story: SessionStory) => Outcome | void>> = {
  [`\`append\` ${epoch}`]: write("session.append"),
  [`\`replace\` ${epoch}`]: write("session.replace"),
  [`\`touch\` ${epoch}`]: write("session.touch"),
  [`\`store\` ${epoch}`]: write("session.store"),
  [`\`delete\` ${epoch}`]: write("session.delete"),
  "`append` with another epoch": write("session.append", 1),
  "`delete` with another epoch": write("session.delete", 1),
  "`take` before it is due": ({ replica }) => {
    replica.pass(shortMs - 1);
    replica.take(["k"]);
  },
  "`take` when it is due": ({ replica }) => {
    replica.pass(shortMs);
    replica.take(["k"]);
  },
  "its owner is silent for too long": ({ replica }) => {
    replica.pass(shortMs);
    replica.apply(due);
  },
  "its owner's connection ends": ({ replica }) => void replica.apply(disconnected(alice)),
  "its owner's node restarts": ({ replica }) =>
    void replica.apply(restarted(alice.node, alice.incarnation + 1)),
  "`revive`": ({ replica, handle: { session } }) => replica.outcome("session.revive", { session }),
  "`signal`": ({ replica, handle: { session } }) => replica.outcome("session.signal", { session }),
  "its kind is closed": ({ replica }) => void replica.apply(kindsOperation([], 1)),
};

/** The error code of a rejected event, which must have changed nothing, or the resulting state. */
function answerOf(
  outcome: Outcome | void,
  digests: { readonly before: number; readonly after: number },
  state: string,
): string {
  if (outcome?.kind !== "error") return state;
  assert.equal(digests.after, digests.before, `${outcome.code} changes nothing`);
  return outcome.code;
}

suite("docs/reference/queues-and-sessions.md", () => {
  test("Q2: tasks follow every transition of the page's state table", () => {
    const known = { states: taskStates, events: Object.keys(taskEvents) };
    play("### Life of a task", known, (event, state) => {
      const story = taskThatIs(state, event);
      const { replica } = story.world;
      const before = replica.state.digest;
      const outcome = must(taskEvents[event])(story);
      return answerOf(outcome, { before, after: replica.state.digest }, taskState(story));
    });
  });

  test("S1: sessions follow every transition of the page's state table", () => {
    const known = { states: sessionStates, events: Object.keys(sessionEvents) };
    play("### Life of a session", known, (event, state) => {
      const story = sessionThatIs(state, event);
      const before = story.replica.state.digest;
      const outcome = must(sessionEvents[event])(story);
      const after = story.replica.state.digest;
      return answerOf(outcome, { before, after }, sessionState(story));
    });
  });
});
