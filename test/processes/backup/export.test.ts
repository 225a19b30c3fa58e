/** `truba export`, `import` and `clear`, on directories and servers. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { connect, open } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { PostgresServer, noPostgres } from "../../support/postgres/postgres-server.ts";
import { ServerProcess, notBuilt, run } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { fillShop, values } from "./export-shop.ts";

// @inputs test/stored/

type Line = Record<string, unknown>;

const folder = new TemporaryDirectory();
let exported = "";

function shell(words: string, input = "") {
  return run(words.split(" "), { directory: folder.path, input });
}

async function output(words: string, input = ""): Promise<string> {
  const { code, stdout, stderr } = await shell(words, input);
  assert.equal(code, 0, stderr);
  return stdout;
}

/** The lines of the items. */
function linesIn(text: string): Line[] {
  const texts = text.split("\n").filter((line) => line !== "");
  return texts.map((line) => JSON.parse(line) as Line).filter(({ type }) => type !== "export");
}

/** Ids, times, attempts and failures are not restored, and neither are runs. */
const notRestored = new Set(
  `task epoch createdAtMs pushedAtMs nextPushedAtMs startedAtMs endedAtMs nextAtMs deliveries failures
   repeats lastStack`.split(/\s+/),
);

/** Tasks keep their order within each queue and state. */
function restoredPart(text: string): Line[] {
  const lines = linesIn(text).filter(({ type }) => type !== "run");
  const places = lines.map((line) => {
    const { type, queue, state, session, expiresAtMs, dueAtMs } = line;
    const kept = Object.fromEntries(
      Object.entries(line).filter(([name]) => !notRestored.has(name)),
    );
    // These are sent as durations, so they move by the time that a request takes.
    if (type === "task") kept["expiresAtMs"] = Number(expiresAtMs) > 0;
    if (type === "session")
      Object.assign(kept, {
        session: String(session).split("}")[0],
        dueAtMs: Number(dueAtMs) > Date.now() + 1e9,
      });
    if (type === "workflow") kept["done"] = 0;
    return { kept, place: JSON.stringify(type === "task" ? [type, queue, state] : kept) };
  });
  return places.toSorted((a, b) => a.place.localeCompare(b.place)).map(({ kept }) => kept);
}

/** The types and queues of the lines that `--only` selects. */
async function selected(only: string): Promise<string[]> {
  const lines = linesIn(await output(`export --data only --only ${only}`));
  return lines.map(({ type, queue = "" }) => [type, queue].join(" ").trim());
}

suite("export and import", { skip: notBuilt, concurrency: 2 }, () => {
  before(async () => {
    await using db = await open(join(folder.path, "shop"), { partitions: 4 });
    await fillShop(db);
    await db.close();
    await output("export shop.jsonl --data shop");
    exported = fs.readFileSync(join(folder.path, "shop.jsonl"), "utf8");
  });
  after(() => folder[Symbol.dispose]());

  test("an export has each item once, with JSON and text as they are", () => {
    const lines = linesIn(exported);
    const types = "queue task schedule record document kind session workflow run".split(" ");
    const counts = types.map((type) => lines.filter((line) => line["type"] === type).length);
    assert.deepEqual(counts, [4, 13 + values.length, 4, 1 + values.length, 1, 1, 2, 1, 1]);
    const valueOf = (key: string) => lines.find((line) => line["key"] === key)?.["value"];
    assert.deepEqual(["value:0", "value:1", "value:11"].map(valueOf), [
      { json: { to: "ann", n: 1 } },
      { text: '{ "spaced": true }' },
      { base64: "AP8KyA==" },
    ]);
    assert.deepEqual(lines.find(({ type }) => type === "run")?.["output"], {
      json: { item: "pear" },
    });
  });

  test(
    "an import on PostgreSQL exports the same, and so does the way back",
    { skip: noPostgres },
    async () => {
      await using postgres = await PostgresServer.create();
      await using server = await ServerProcess.start({ settings: `log: ${postgres.url}\n` });
      const refused = await shell(`import shop.jsonl --address ${server.address}`);
      assert.match(refused.stderr, /DOCUMENTSOFF/);
      await server.end("SIGTERM");
      await server.start({ flags: ["--document-keep", "disk"] });
      const said = await output(`import shop.jsonl --address ${server.address}`);
      assert.match(said, /^Imported 4 queues, .*\nSkipped 1 workflow run/);
      const second = await output(`export --address ${server.address}`);
      assert.deepEqual(restoredPart(second), restoredPart(exported));
      await output("import - --data back", second);
      assert.deepEqual(restoredPart(await output("export --data back")), restoredPart(exported));
    },
  );

  test("a file with a BOM, CRLF and empty lines gives a database that works", async () => {
    const saved = `\ufeff\r\n${exported.replaceAll("\n", "\r\n \r\n").trimEnd()}`;
    await output("import - --data saved", saved);
    await using db = await open(join(folder.path, "saved"));
    for (const [at, value] of values.entries())
      assert.deepEqual(Buffer.from(must(await db.records().get(`value:${at}`)).bytes()), value);
    const mails = db.queue("mails");
    await mails.alter({ maxSize: null });
    assert.equal((await mails.push("again", { key: "sent" })).duplicate, true);
    assert.equal((await mails.peek({ state: "dead" }))[0]?.failures?.[0]?.reason, "no dead 1");
    assert.equal(await db.queue("{hooks}").revive(), 2);
    const { dueAtMs } = must((await db.sessions("cart").list({ state: "stored" }))[0]);
    const due = linesIn(exported).find(({ state }) => state === "stored")?.["dueAtMs"];
    assert.ok(Math.abs(dueAtMs - Number(due)) < 600_000);
  });

  for (const name of ["export-1", "export-0.8.0"])
    test(`the stored ${name}.jsonl is imported whole (P10)`, async () => {
      const stored = fs.readFileSync(
        join(import.meta.dirname, `../../stored/${name}.jsonl`),
        "utf8",
      );
      await output(`import - --data ${name}`, stored);
      const again = restoredPart(await output(`export --data ${name}`));
      // Later versions may show more fields.
      const known = restoredPart(stored).map((line, at) => ({ ...again[at], ...line }));
      assert.deepEqual(again, known);
    });

  test("an export that is cut at the end of a line is refused, also before a whole one", async () => {
    const cut = exported.slice(0, exported.indexOf('{"type":"record"'));
    const empty = `${exported.split("\n")[0]}\n`;
    for (const file of [cut, empty + exported]) {
      const { code, stderr } = await shell("import - --data cut", file);
      assert.match(stderr, /export that begins in line 1 has no last line.*nothing was imported/);
      assert.deepEqual([code, fs.existsSync(join(folder.path, "cut"))], [2, false]);
    }
    assert.match(await output("import - --data cut", cut.slice(empty.length)), /^Imported 4 q/);
  });

  test("--only selects types and names, and refuses a name that nothing has", async () => {
    fs.cpSync(join(folder.path, "shop"), join(folder.path, "only"), { recursive: true });
    assert.deepEqual(await selected("documents,kind runs"), ["kind", "run", "document"]);
    assert.deepEqual(await selected("alerts"), ["queue alerts", "task alerts", "task alerts"]);
    assert.equal((await selected("{hooks}.dead")).length, 4);
    const { code, stderr } = await shell("export none.jsonl --data only --only mials");
    assert.match(stderr, /--only has "mials", but no queue/);
    assert.deepEqual([code, fs.existsSync(join(folder.path, "none.jsonl"))], [1, false]);
  });

  test("an error names its line, and nothing is created", async () => {
    const start = '{"type":"queue","queue":"q"}\n\n';
    const task = '{"type":"task","queue":"q","payload":{"text":"a"}';
    for (const [line, message] of [
      [task, /it is not JSON/],
      ['{"type":"job"}', /type is "job"; it must be one of queue, /],
      ['{"type":"export","format":2,"at":"begin"}', /format is 2; this version reads format 1/],
      [`${task},"prioirty":1}`, /a task has no field "prioirty"; did you mean priority/],
      [`${task},"priority":1}`, /priority 1 does not fit queue "q"/],
      [`${task},"maxDeliveries":-1}`, /maxDeliveries is -1/],
      [`${task.replace('"q"', '"r"')}}`, /no earlier line has the queue "r"/],
      ['{"type":"record","key":"k","value":{"base64":"a b"}}', /value.base64 is "a b"/],
      ['{"type":"record","key":"k","value":{"json":12345678901234567891}}', /would become/],
      ['{"type":"schedule","schedule":"s","queue":"q","cron":"often"}', /cron/],
    ] as const) {
      const { code, stderr } = await shell("import - --data refused", `${start}${line}\n`);
      assert.match(stderr, /^truba: line 3 of standard input: .*; nothing was imported\n$/);
      assert.match(stderr, message);
      assert.deepEqual([code, fs.existsSync(join(folder.path, "refused"))], [2, false]);
    }
  });

  test("a target with data is refused, and the named command makes it ready", async () => {
    fs.cpSync(join(folder.path, "shop"), join(folder.path, "used"), { recursive: true });
    const refused = await shell("import shop.jsonl --data used");
    assert.match(refused.stderr, /used already holds data, such as .*nothing was imported/);
    const advised = must(/^ {2}truba (.*)$/m.exec(refused.stderr)?.[1]);
    assert.equal((await shell(advised.replace(" --accept-data-loss", ""))).code, 1);
    assert.deepEqual(restoredPart(await output("export --data used")), restoredPart(exported));
    await output(advised);
    const left = linesIn(await output("export --data used")).map(({ type }) => type);
    assert.deepEqual(left, ["kind", "workflow", "document"]);
    await output("import shop.jsonl --data used");
    assert.deepEqual(restoredPart(await output("export --data used")), restoredPart(exported));
  });

  test("many items, a binary key and a large document cross the limits of pages and patches", async () => {
    await using source = await ServerProcess.start();
    await using db = await connect(source.address);
    const numbers = Array.from({ length: 2_500 }, (_, at) => String(at));
    const jobs = db.queue("default");
    await jobs.pushEach(numbers.map((value, at) => ({ value, group: `g${at % 700}` })));
    for (let left = 1_100; left > 0; left -= 100) {
      const tasks = await jobs.popMany(100);
      await Promise.all(tasks.map((task) => task.nack({ dead: true })));
    }
    await Promise.all(numbers.map((key) => db.records().set(key, key)));
    await db.document("large").put({ "a/b": [] });
    const add = { op: "add", path: "/a~1b/-", value: "x".repeat(600_000) } as const;
    for (let count = 0; count < 3; count++) await db.document("large").patch([add]);
    using client = await source.connect();
    await client.call("SET", Buffer.from([255, 0]), "binary");
    const first = await output(`export --address ${source.address}`);
    assert.equal(linesIn(first).length, 2 * numbers.length + 3);
    assert.match(first, /"key":\{"base64":"\/wA="\}/);
    await output("import - --data many", first);
    assert.deepEqual(restoredPart(await output("export --data many")), restoredPart(first));
  });

  test("an import stops at the first dead task that a worker takes", async () => {
    await using server = await ServerProcess.start();
    await using db = await connect(server.address);
    const ran: string[] = [];
    const jobs = db.queue("default");
    jobs.work((task) => void ran.push(task.text()));
    await jobs.count();
    const dead = '{"type":"task","queue":"default","state":"dead","payload":{"text":"dead"}}\n';
    const file = `{"type":"queue","queue":"default"}\n${dead.repeat(50)}`;
    const { code, stderr } = await shell(`import - --address ${server.address}`, file);
    assert.match(
      stderr,
      /another client is using the queue.*\nThe import is incomplete.*\n {2}truba clear/,
    );
    await eventually(() => ran.length > 0);
    assert.deepEqual([code, ran], [1, ["dead"]]);
  });

  test("a damaged value is marked, the other items are exported, and the command fails", async () => {
    const wal = join(folder.path, "damaged", "wal");
    const valueFile = () => fs.readdirSync(wal).find((name) => /\.(val|pack)$/.test(name));
    await using db = await open(join(folder.path, "damaged"), { partitions: 1 });
    await db.queue("default").push("task".repeat(200));
    await db.records().set("record", "record".repeat(200));
    for (let count = 0; count < 20; count++) await db.records().set(`${count}`, "v".repeat(1e6));
    // A backup writes the checkpoint that turns the first segment into a value file.
    for await (const _ of db.backup());
    await eventually(() => valueFile() !== undefined);
    await db.close();
    const path = join(wal, must(valueFile()));
    const bytes = fs.readFileSync(path);
    for (const text of ["tasktask", "recordrecord"]) bytes[bytes.indexOf(text) + 100] = 0;
    fs.writeFileSync(path, bytes);
    const { code, stderr } = await shell("export damaged.jsonl --data damaged");
    assert.match(stderr, /lacks the values of 2 items/);
    const lines = linesIn(fs.readFileSync(join(folder.path, "damaged.jsonl"), "utf8"));
    const damaged = lines.filter((line) => "damaged" in line).map(({ type }) => type);
    assert.deepEqual([code, lines.length, damaged], [1, 23, ["task", "record"]]);
  });

  test("a schedule of the default queue is exported and cleared before that queue is used", async () => {
    const db = await open(join(folder.path, "unused"));
    await db.queue("default").schedules.create("yearly", "tick", { cron: "0 0 1 1 *" });
    await db.close();
    await output("import - --data unused-copy", await output("export --data unused"));
    assert.match(await output("export --data unused-copy"), /"schedule":"yearly"/);
    assert.match((await shell("import shop.jsonl --data unused")).stderr, /already holds data/);
    await output("clear --data unused --accept-data-loss");
    await using again = await open(join(folder.path, "unused"));
    assert.deepEqual(await again.schedules(), []);
  });

  test("of tasks with one key, a replacement wins, and a duplicate is reported", async () => {
    const tasks = [
      { key: "a", payload: { text: "replaced" }, state: "leased" },
      { key: "a", payload: { text: "replacement" }, state: "delayed", waitsFor: 1 },
      { key: "b", payload: { text: "first" } },
      { key: "b", payload: { text: "duplicate" } },
    ].map((task) => JSON.stringify({ type: "task", queue: "q", ...task }));
    const file = ['{"type":"queue","queue":"q"}', ...tasks].join("\n");
    const { stderr } = await shell("import - --data keys", file);
    assert.match(stderr, /left out 1 task whose key an earlier task has/);
    const payloads = linesIn(await output("export --data keys --only tasks")).map(
      ({ payload }) => payload,
    );
    assert.deepEqual(payloads, [{ text: "replacement" }, { text: "first" }]);
  });

  test("a dead letter whose onDead hook has run does not get it again", async () => {
    const letter = {
      type: "task",
      queue: "{q}",
      state: "dead",
      inDeadLetter: true,
      payload: { text: "" },
    };
    const lines = [
      { type: "queue", queue: "{q}", deadLetter: "{q}.dead", onDead: true },
      { type: "queue", queue: "{q}.dead" },
      letter,
      { ...letter, awaitsOnDead: true },
    ];
    await output("import - --data letters", lines.map((line) => JSON.stringify(line)).join("\n"));
    const tasks = linesIn(await output("export --data letters --only tasks"));
    assert.deepEqual(
      tasks.map(({ inDeadLetter, awaitsOnDead }) => [inDeadLetter, awaitsOnDead]),
      [
        [true, undefined],
        [true, true],
      ],
    );
  });

  test("items whose time has passed are skipped and counted, and a leased task waits again", async () => {
    const lines = [
      { type: "queue", queue: "q" },
      { type: "task", queue: "q", payload: { text: "expired" }, expiresAtMs: 1 },
      { type: "task", queue: "q", payload: { text: "leased" }, state: "leased", dueAtMs: 4e12 },
      { type: "task", queue: "q", damaged: "its file is missing" },
      { type: "schedule", schedule: "fired", queue: "q", state: "done", atMs: 1e12 },
      { type: "record", key: "k", value: { text: "expired" }, expiresAtMs: 1 },
    ];
    const said = await output(
      "import - --data late",
      lines.map((line) => JSON.stringify(line)).join("\n"),
    );
    assert.match(said, /^Imported 1 queue, 1 task.\nSkipped 1 item whose.*\nSkipped 3 tasks, /);
    const [, task, more] = linesIn(await output("export --data late"));
    assert.deepEqual(
      [task?.["state"], task?.["payload"], more],
      ["waiting", { text: "leased" }, undefined],
    );
  });
});
