/**
 * Stores data as a built Truba writes it, for test/stored/: a data directory, a cluster's, a
 * PostgreSQL schema or a backup. A released version's data must open intact in every later one.
 *
 *     BUILT_MAIN=/path/of/that/version/dist/cli/main.js node --import tsx scripts/store-sample.ts test/stored/0.4.0 [KIND]
 *
 * The node is killed while it serves. After its checkpoint the log has enough operations for two
 * digests, so that a replay is checked against the writer's state. `said.json` beside the files has
 * each request with an id and its response, and the same version's reads after a restart.
 */
import assert from "node:assert/strict";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { brotliCompressSync, constants } from "node:zlib";
import { limits } from "../src/base/limits.ts";
import { SystemRandom } from "../src/base/system-random.ts";
import { formatUuid, makeUuidV7 } from "../src/base/uuid.ts";
import { PostgresServer } from "../test/postgres/postgres-server.ts";
import {
  type Client,
  fieldsOf,
  keyOf,
  textOf,
  type Words,
} from "../test/processes/fixtures/client.ts";
import { ProcessCluster } from "../test/processes/fixtures/cluster.ts";
import { TemporaryDirectory, run } from "../test/processes/fixtures/program.ts";

/** Commands sent together, and the response to the last one. */
interface Said {
  readonly send: readonly (readonly string[])[];
  readonly answer: string;
}

const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
const sampleKinds = ["folder", "cluster", "postgres", "backup"];
const years = "315360000";
const kinds = `sessions:
  payment:
    number: 7
    delay: ${years}
    spread: 0
    repeats: 2
    silence: ${years}
`;

class Writer {
  readonly repeats: Said[] = [];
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
    ]) {
      const [first = [], ...rest] = commands(this.repeats.length);
      const send =
        rest.length === 0
          ? [[...first, "REQUEST", id]]
          : [["MULTI"], ["REQUEST", id], first, ...rest, ["EXEC"]];
      const replies = await Promise.all(this.#client.pipeline(send));
      this.repeats.push({ send, answer: textOf(replies.at(-1) ?? null) });
    }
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
    const first = taskOf(await this.#client.call("QUEUE.POP", queue));
    await this.call("QUEUE.ACK", queue, first.task, first.lease, "RESULT", "fine");
    const { task, lease } = taskOf(await this.#client.call("QUEUE.POP", queue));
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
    await this.once(() => [["SESSION.NEW", "payment", "DATA", `${part} begun`, "DETACHED"]]);
    await this.once((n) => [
      ["SET", keyOf(n), "in a group"],
      ["GET", keyOf(n)],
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
    const { task, lease } = taskOf(await this.#client.call("QUEUE.POP", jobs));
    await this.call("QUEUE.NACK", jobs, task, lease);
    await this.post("/v1/queue.pop", "POST", "application/json", {
      queue: jobs,
      leaseMs: 43_200_000,
    });
    await this.call("QUEUE.POP", jobs);
    const stored = await this.call("SESSION.NEW", "payment", "DATA", `${part} stored`);
    await this.call("SESSION.STORE", textAt(stored, "session"), textAt(stored, "epoch"));
    await this.call("SESSION.NEW", "payment", "DATA", `${part} of a connection`);
    const traced = ["AFTER", years, "TRACEPARENT", traceparent];
    const asleep = await this.call("SESSION.NEW", "payment", "DATA", part, ...traced);
    await this.call("SESSION.SIGNAL", textAt(asleep, "session"), "DATA", "wake");
    await this.call("SET", `any key: ${part}`, part);
    await this.call("EXPIRE", `any key: ${part}`, years);
    await this.#tasks(`${part}-tasks`);
    // One has fired, one is paused.
    const fired = ["AT", "2020-01-01", "PAYLOAD", "due at ?", "PLACEHOLDER", "?"];
    await this.once(() => [["SCHEDULE.CREATE", "fired", "QUEUE", jobs, ...fired]]);
    await this.call("SCHEDULE.CREATE", part, "KIND", "payment", "CRON", "@yearly");
    await this.call("SCHEDULE.PAUSE", part, "KIND", "payment");
    await this.call("SCHEDULE.RUN", part, "KIND", "payment");
    for (const value of [1, 2, 3])
      await this.post("/v1/documents/notes", "PATCH", "application/json-patch+json", [
        { op: "add", path: `/${part}`, value },
      ]);
  }

  /** Writes large values until the log has a checkpoint. */
  async checkpoint(isDone: () => Promise<boolean>): Promise<void> {
    const value = "x".repeat(limits.valueMaxBytes);
    for (let i = 0; !(await isDone()); i++) {
      assert.ok(i < 1_000, "no checkpoint was made");
      await this.call("SET", keyOf(999), value);
      await sleep(5);
    }
    await this.call("DEL", keyOf(999));
    await sleep(500);
  }

  /** Writes enough operations to span this many digests. */
  async digests(count: number): Promise<void> {
    const commands: Words[] = Array.from({ length: 8_192 }, () => ["DEL", keyOf(998)]);
    for (let sent = 0; sent < limits.digestEveryOperations * count; sent += commands.length)
      await Promise.all(this.#client.pipeline(commands));
  }
}

function textAt(fields: ReadonlyMap<string, unknown>, name: string): string {
  return textOf((fields.get(name) ?? null) as string | null);
}

function taskOf(reply: unknown): { task: string; lease: string } {
  const tasks = fieldsOf(reply as never).get("tasks");
  assert.ok(Array.isArray(tasks));
  const fields = fieldsOf(tasks[0] ?? null);
  return { task: textAt(fields, "task"), lease: textAt(fields, "lease") };
}

/** The version's own reads after a restart; none depends on the time. */
async function readBack(client: Client, repeats: readonly Said[]): Promise<readonly Said[]> {
  const keys = [...repeats.keys(), 900].map((n) => ["RECORD.GET", keyOf(n)]);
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
    ["MGET", "any key: first", "any key: second"],
    ["QUEUE.LIST"],
    ["SCHEDULE.LIST"],
    ["SESSION.TAKE", "payment", "COUNT", "10"],
  ])
    reads.push({ send: [words], answer: textOf(await client.call(...words)) });
  return reads;
}

function pack(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  for (const entry of readdirSync(from, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    const target = join(to, `${path.slice(from.length)}.br`);
    mkdirSync(dirname(target), { recursive: true });
    const params = { [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS };
    writeFileSync(target, brotliCompressSync(readFileSync(path), { params }));
  }
}

const [target = "", kind = "folder"] = process.argv.slice(2);
if (target === "" || process.env["BUILT_MAIN"] === undefined || !sampleKinds.includes(kind)) {
  const script = `scripts/store-sample.ts FOLDER [${sampleKinds.join("|")}]`;
  console.error(`usage: BUILT_MAIN=…/dist/cli/main.js node --import tsx ${script}`);
  process.exit(2);
}
using directory = new TemporaryDirectory();
await using database = kind === "postgres" ? await PostgresServer.create() : undefined;
const config = join(directory.path, "truba.yaml");
writeFileSync(config, kinds + (database ? "documents: {keep: disk}\n" : ""));
const flags = ["--config", config, "--partitions", "1"];
flags.push("--wal-segment-bytes", String(limits.walSegmentMinBytes));
if (database) flags.push("--log", database.url, "--log-schema", "stored");

await using cluster = new ProcessCluster({ flags });
for (const name of kind === "cluster" ? ["n1", "n2", "n3"] : ["stored"])
  await cluster.add({ flags: ["--name", name] });
if (kind === "cluster") await cluster.whole();
const first = cluster.node(0);
const writer = new Writer(await first.connect(), first.url);
await writer.everything("first");
await writer.checkpoint(async () =>
  database === undefined
    ? cluster.nodes.every(({ data }) => !existsSync(join(data, "wal", "0000000000000001.wal")))
    : (await database.sql("SELECT position > 0 FROM stored.checkpoints")) === "true",
);
await writer.everything("second");
await writer.digests(2);
const atMs = Date.now();
await Promise.all(cluster.nodes.map((node) => node.kill()));

const sample = join(directory.path, "sample");
if (kind === "backup") {
  const file = join(sample, "backup");
  mkdirSync(sample);
  assert.equal((await run(["backup", file, "--data", first.data])).code, 0);
  rmSync(first.data, { recursive: true });
  assert.equal((await run(["restore", file, "--data", first.data])).code, 0);
} else
  cpSync(kind === "cluster" ? cluster.directory.path : first.data, sample, { recursive: true });
await database?.tool("pg_dump", `-d ${database.url} -n stored -O --inserts -f dump.sql`);
if (database) cpSync(join(database.folder, "dump.sql"), join(sample, "dump.sql"));

await Promise.all(cluster.nodes.map((node) => node.start()));
if (kind === "cluster") await cluster.whole();
const reads = await readBack(await first.connect(), writer.repeats);
pack(sample, target);
const list = (said: readonly Said[]): string =>
  `[\n${said.map((one) => JSON.stringify(one)).join(",\n")}\n]`;
writeFileSync(
  join(target, "said.json"),
  `{ "atMs": ${atMs},\n"repeats": ${list(writer.repeats)},\n"reads": ${list(reads)} }\n`,
);
console.log(`${target}: ${writer.repeats.length} requests with ids, ${reads.length} reads`);
