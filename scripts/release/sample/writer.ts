/** Writes every kind of data but runs over RESP and HTTP, and reads it back. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { limits } from "../../../src/base/limits.ts";
import { SystemRandom } from "../../../src/base/system-random.ts";
import { formatUuid, makeUuidV7 } from "../../../src/base/uuid.ts";
import { keyOf } from "../../../test/support/numbered.ts";
import {
  type Client,
  fieldsOf,
  textOf,
  type Words,
} from "../../../test/support/processes/client.ts";
import type { Said } from "../../../test/support/stored/stored-samples.ts";

export const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
/** Sessions share a partition, so that one request takes them all in a fixed order. */
const oneTag = ["TAG", "first"];
export const years = "315360000";
/** The session kinds that the writer needs, for truba.yaml. */
export const kinds = `sessions:
  payment:
    number: 7
    delay: ${years}
    spread: 0
    repeats: 2
    silence: ${years}
`;

export class Writer {
  readonly repeats: Said[] = [];
  /** Further commands for {@link readBack}. */
  readonly reads: string[][] = [];
  readonly #client: Client;
  readonly #http: string;
  readonly #random = new SystemRandom();
  #number = 0;

  constructor(client: Client, http: string) {
    this.#client = client;
    this.#http = http;
  }

  async call(...words: readonly string[]): Promise<ReadonlyMap<string, unknown>> {
    const reply = await this.#client.call(...words);
    assert.doesNotMatch(textOf(reply), /^-/, words.join(" "));
    return Array.isArray(reply) ? fieldsOf(reply) : new Map();
  }

  pop(queue: string, ...options: string[]): Promise<{ task: string; lease: string }> {
    return this.firstTask("QUEUE.POP", queue, ...options);
  }

  async firstTask(...words: readonly string[]): Promise<{ task: string; lease: string }> {
    return taskOf(await this.#client.call(...words));
  }

  /**
   * Sends a write or a group three times: with a version 7 UUID, with an arbitrary request id, and
   * with an id in the library's format.
   */
  async once(commands: (n: number) => readonly (readonly string[])[]): Promise<void> {
    const number = ++this.#number;
    for (const id of [
      formatUuid(makeUuidV7(Date.now(), this.#random)),
      `order-${number}`,
      `~stored-sample-16~${number}~${number - 1}`,
    ])
      await this.withId(id, commands(this.repeats.length));
  }

  /** Sends a write or a group with this request id, and records it with its response. */
  async withId(id: string, [first = [], ...rest]: readonly (readonly string[])[]): Promise<void> {
    const send =
      rest.length === 0
        ? [[...first, "REQUEST", id]]
        : [["MULTI"], ["REQUEST", id], first, ...rest, ["EXEC"]];
    const replies = await Promise.all(this.#client.pipeline(send));
    this.repeats.push({ send, answer: textOf(replies.at(-1) ?? null) });
  }

  /** Opens a stream of events, which holds its work until the node is killed. */
  async subscribe(path: string): Promise<void> {
    const stream = await fetch(`${this.#http}${path}`, {
      headers: { accept: "text/event-stream" },
    });
    assert.ok(stream.ok, `${path}: ${stream.status}`);
    stream.text().catch(() => {});
  }

  async post(path: string, method: string, type: string, body: unknown): Promise<void> {
    const answer = await fetch(`${this.#http}${path}`, {
      method,
      headers: { "content-type": type },
      body: JSON.stringify(body),
    });
    assert.ok(answer.ok, `${path}: ${answer.status} ${await answer.text()}`);
  }

  /**
   * Writes task groups, a rate window, a result, a dead letter with notes, and an absolute due
   * time.
   */
  async #tasks(queue: string): Promise<void> {
    const policies = ["RATE", "9", "PER", "30d", "KEEP", "30d", "DEADLETTER", `{${queue}}.dead`];
    await this.call("QUEUE.CREATE", queue, ...policies);
    await this.once(() => [["QUEUE.PUSHMANY", queue, "2", "one", "two", "GROUP", "ann"]]);
    await this.call("QUEUE.PUSH", queue, "far", "AT", "2099-01-01");
    const first = await this.pop(queue);
    await this.call("QUEUE.ACK", queue, first.task, first.lease, "RESULT", "fine");
    const { task, lease } = await this.pop(queue);
    await this.call("QUEUE.PROGRESS", queue, task, lease, "50");
    await this.call("QUEUE.NACK", queue, task, lease, "REASON", "broken", "DEAD");
    const traced = await this.call("QUEUE.PUSH", queue, "moved", "TRACEPARENT", traceparent);
    await this.call("QUEUE.MOVE", queue, textAt(traced, "task"), "TO", `{${queue}}.dead`);
    const unwanted = await this.call("QUEUE.PUSH", queue, "cancelled");
    await this.call("QUEUE.CANCEL", queue, textAt(unwanted, "task"));
  }

  /** Writes every kind of data; `part` distinguishes the two halves. */
  async everything(part: string): Promise<void> {
    const jobs = `${part}-jobs`;
    await this.call("QUEUE.CREATE", jobs, "TYPE", "priority", "MAXDELIVERIES", "1");
    await this.once((n) => [["SET", keyOf(n), `${part} ${n}`]]);
    await this.once((n) => [["RECORD.SET", keyOf(n), `${part} ${n}`, "NX"]]);
    await this.once((n) => [["RECORD.SET", keyOf(n - 3), "never", "NX"]]);
    await this.once((n) => [["DEL", keyOf(n - 9)]]);
    await this.once((n) => [["QUEUE.PUSH", jobs, `${part} ${n}`, "PRIORITY", String(n % 3)]]);
    await this.once(() => [["QUEUE.PUSH", "no-such-queue", "lost"]]);
    await this.once(() => [
      ["SESSION.NEW", "payment", ...oneTag, "DATA", `${part} begun`, "DETACHED"],
    ]);
    await this.once((n) => [
      ["SET", `{${jobs}}${n}`, "in a group"],
      ["GET", `{${jobs}}${n}`],
      ["QUEUE.PUSH", jobs, "in a group", "PRIORITY", "5", "DEDUP", `${part} ${n}`],
    ]);
    await this.once((n) => [
      ["SET", keyOf(n), "never"],
      ["RECORD.CHECK", keyOf(n), "IFVERSION", "1"],
    ]);
    await this.call("SET", keyOf(900), part, "EX", years);
    await this.call("QUEUE.PUSH", jobs, "delayed", "DELAY", years);
    // One task is dead, one has a half-day lease with no owner, and one is leased by a connection
    // that closes.
    const { task, lease } = await this.pop(jobs);
    await this.call("QUEUE.NACK", jobs, task, lease, "DELAY", "0");
    await this.post("/v1/queue.pop", "POST", "application/json", {
      queue: jobs,
      leaseMs: 43_200_000,
    });
    await this.call("QUEUE.POP", jobs, "LEASE", "12h");
    const stored = await this.call("SESSION.NEW", "payment", ...oneTag, "DATA", `${part} stored`);
    await this.call("SESSION.STORE", textAt(stored, "session"), textAt(stored, "epoch"));
    await this.call("SESSION.NEW", "payment", ...oneTag, "DATA", `${part} of a connection`);
    const traced = ["AFTER", years, "TRACEPARENT", traceparent];
    const asleep = await this.call("SESSION.NEW", "payment", ...oneTag, "DATA", part, ...traced);
    await this.call("SESSION.SIGNAL", textAt(asleep, "session"), "DATA", "wake");
    await this.call("SET", `any key: ${part}`, part);
    await this.call("EXPIRE", `any key: ${part}`, years);
    await this.#tasks(`${part}-tasks`);
    // One has fired, one is paused.
    const fired = ["AT", "2020-01-01", "PAYLOAD", "due at ?", "PLACEHOLDER", "?"];
    await this.once(() => [["SCHEDULE.CREATE", "fired", "QUEUE", jobs, ...fired]]);
    const yearly = [`{first}${part}`, "KIND", "payment"];
    await this.call("SCHEDULE.CREATE", ...yearly, "CRON", "@yearly");
    await this.call("SCHEDULE.PAUSE", ...yearly);
    await this.call("SCHEDULE.RUN", ...yearly);
    for (const value of [1, 2, 3])
      await this.post("/v1/documents/notes", "PATCH", "application/json-patch+json", [
        { op: "add", path: `/${part}`, value },
      ]);
  }

  /** Writes large values to these keys until the log has a checkpoint. */
  async checkpoint(keys: readonly string[], isDone: () => Promise<boolean>): Promise<void> {
    const value = "x".repeat(limits.valueMaxBytes);
    for (let i = 0; !(await isDone()); i++) {
      assert.ok(i < 1_000, "no checkpoint was made");
      for (const key of keys) await this.call("SET", key, value);
      await sleep(5);
    }
    for (const key of keys) await this.call("DEL", key);
    await sleep(500);
  }

  /** Writes enough operations on the partition of `key` to span this many digests. */
  async digests(key: string, count: number): Promise<void> {
    const commands: Words[] = Array.from({ length: 8_192 }, () => ["DEL", key]);
    for (let sent = 0; sent < limits.digestEveryOperations * count; sent += commands.length)
      await Promise.all(this.#client.pipeline(commands));
  }
}

export function textAt(fields: ReadonlyMap<string, unknown>, name: string): string {
  return textOf((fields.get(name) ?? null) as string | null);
}

function taskOf(reply: unknown): { task: string; lease: string } {
  const tasks = fieldsOf(reply as never).get("tasks");
  assert.ok(Array.isArray(tasks));
  const fields = fieldsOf(tasks[0] ?? null);
  return { task: textAt(fields, "task"), lease: textAt(fields, "lease") };
}

/** The version's own reads after a restart; none depends on the time. */
export async function readBack(client: Client, writer: Writer): Promise<readonly Said[]> {
  const { repeats } = writer;
  const grouped = repeats.flatMap(({ send }) => send.filter(([name]) => name === "GET"));
  const keys = [
    ...[...repeats.keys(), 900].map((n) => keyOf(n)),
    ...grouped.map(([, key = ""]) => key),
  ].map((key) => ["RECORD.GET", key]);
  const queues = ["first-jobs", "second-jobs"].flatMap((queue) => [
    ["QUEUE.COUNT", queue],
    ...["waiting", "delayed", "leased", "dead"].map((state) => [
      "QUEUE.PEEK",
      queue,
      "COUNT",
      "100",
      "STATE",
      state,
    ]),
  ]);
  const reads: Said[] = [];
  for (const words of [
    ...keys,
    ...queues,
    ...writer.reads,
    ["GET", "any key: first"],
    ["GET", "any key: second"],
    ["QUEUE.LIST"],
    ["SCHEDULE.LIST"],
    ["SESSION.TAKE", "payment", "COUNT", "10"],
  ])
    reads.push({ send: [words], answer: textOf(await client.call(...words)) });
  return reads;
}
