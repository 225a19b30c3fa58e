/** What ends a worker ends its process, unless the program handles it. Nothing ordinary does. */
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { connect, open, type Truba } from "../../../src/index.ts";
import { builtLibrary } from "../../support/build.ts";
import { Program } from "../../support/processes/library-program.ts";
import { anyPort, notBuilt, run, ServerProcess } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const prelude = `
  const [library, place, given] = process.argv.slice(1);
  const beside = (file) => import(new URL(file, new URL(library, "file:")));
  const truba = await (place.startsWith("http") ? beside("browser.js") : import(library));
  const enter = () => truba[place.startsWith("/") ? "open" : "connect"](place, JSON.parse(given))
    // A busy machine may need longer than a short timeout.
    .catch((error) => (error.code === "NOCONNECTION" ? enter() : Promise.reject(error)));
  const db = await enter();
  const show = (error) => console.log((error.code === "UNKNOWNOUTCOME" ? error.cause : error).code);
  const did = (sort) => console.log("did " + sort);
  const sorts = {
    tasks: (options = {}) => db.queue("tasks").work({ ...options, onDead() {} }, () => did("tasks")),
    batches: (options = {}) => db.queue("batches").workBatches({ ...options, size: 1 }, () => did("batches")),
    sessions: (options = {}) => db.sessions("sessions").handle(options, (own) => own.delete().then(() => did("sessions"))),
    runs: (options = {}) => db.workflows("runs").work(options, async () => did("runs")),
  };
  if (place.startsWith("http")) delete sorts.runs;
  const startAll = (options) => Object.values(sorts).map((start) => start(options));`;

/** The browser build runs no workflows. */
function sortsAt(place: string): string[] {
  return ["tasks", "batches", "sessions", ...(place.startsWith("http") ? [] : ["runs"])];
}

function start(place: string, options: object, code: string): Program {
  const words = [builtLibrary, place, JSON.stringify(options)];
  return new Program(["--input-type=module", "-e", prelude + code, ...words], ".");
}

/** Gives each sort of worker something to do, and waits until the program has done it. */
async function assertWorks(program: Program, db: Truba, place: string): Promise<void> {
  program.text = "";
  for (const name of ["tasks", "batches"]) {
    await db.queue(name).create();
    await db.queue(name).push("x");
  }
  await db.sessions("sessions").create();
  await db.sessions("sessions").start("x");
  await db.workflows("runs").start();
  for (const sort of sortsAt(place))
    assert.ok(await program.says(RegExp(`did ${sort}`)), program.stderr);
}

async function assertEnds(program: Program, code: number, output: RegExp): Promise<void> {
  const ended = await program.killAfter(60_000);
  assert.equal(ended.code, code, program.text);
  assert.match(program.text, output);
}

async function newToken(): Promise<{ secret: string; yaml: string }> {
  const { stdout } = await run(["token", "--role", "admin", "--json"]);
  const { secret, ...entry } = JSON.parse(stdout) as { secret: string };
  return { secret, yaml: JSON.stringify({ tokens: [entry] }) };
}

suite("an error that ends a worker", { skip: notBuilt }, () => {
  const creation = `
    for (const source of [db.queue("tasks"), db.queue("batches"), db.sessions("sessions")]) await source.create();`;
  /** The node stops when it finds that its directory is gone. */
  const emergency = `
    await db.workflows("runs").start();
    (await import("node:fs")).rmSync(place, { recursive: true, maxRetries: 5 });`;

  for (const [how, code, exitCode, output] of [
    ["unhandled", "sorts.tasks();", 1, /code: 'STOPPED'/],
    ["with onError", "startAll({ onError: (e) => show(e) });", 0, /(^STOPPED\n.*){4}/ms],
    [
      "with finished()",
      "for (const each of startAll()) each.finished().catch((e) => show(e));",
      0,
      /(^STOPPED\n.*){4}/ms,
    ],
    [
      "in truba/bullmq",
      `const { Worker } = (await beside("bullmq.js")).withTruba(db);
      const worker = new Worker("jobs", () => {}).on("error", (e) => show(e));
      await worker.waitUntilReady();`,
      0,
      /^STOPPED$/m,
    ],
  ] as const)
    test(`an emergency stop, ${how}, gives exit code ${exitCode}`, async () => {
      using folder = new TemporaryDirectory();
      await using program = start(join(folder.path, "data"), {}, creation + code + emergency);
      await assertEnds(program, exitCode, output);
    });

  test("a revoked token ends the process of every sort of worker, over RESP and HTTP", async () => {
    const [old, next] = [await newToken(), await newToken()];
    using folder = new TemporaryDirectory();
    const setToken = ({ yaml }: typeof old) => writeFileSync(join(folder.path, "truba.yaml"), yaml);
    setToken(old);
    await using server = await ServerProcess.start({ directory: folder.path, http: anyPort });
    await using programs = new AsyncDisposableStack();
    const all = [server.address, server.url].flatMap((place) =>
      sortsAt(place).map((sort) =>
        programs.use(start(place, { token: old.secret }, `sorts.${sort}(); did("start");`)),
      ),
    );
    for (const program of all) assert.ok(await program.says(/did start/), program.text);
    await server.end("SIGTERM");
    setToken(next);
    await server.start();
    for (const program of all) await assertEnds(program, 1, /code: 'WRONGPASS'/);
  });
});

suite("what ends no process", { skip: notBuilt }, () => {
  for (const way of ["RESP", "HTTP"])
    test(`an outage that outlasts the timeout, at the start and with lost data, over ${way}`, async () => {
      await using server = await ServerProcess.start({ http: anyPort });
      const code = `
        process.on("SIGUSR2", async () => {
          startAll();
          // This call has begun after those of the workers.
          await db.queues().catch(() => db.queues()).catch(() => did("give up"));
        });
        setInterval(() => {}, 1_000);
        did("start");`;
      const place = way === "RESP" ? server.address : server.url;
      await using program = start(place, { timeout: "500ms" }, code);
      assert.ok(await program.says(/did start/), program.text);
      await server.kill();
      program.child.kill("SIGUSR2");
      assert.ok(await program.says(/did give up/), program.text);
      for (let round = 0; round < 2; round++) {
        await server.start();
        {
          await using db = await connect(server.address);
          // Otherwise the workers could find the sources before they miss them.
          assert.ok(await program.says(/kind "sessions" does not exist/), program.text);
          await assertWorks(program, db, place);
        }
        await server.end("SIGTERM");
        rmSync(server.data, { recursive: true });
      }
    });

  test("a takeover in a shared directory", async () => {
    using folder = new TemporaryDirectory();
    const data = join(folder.path, "data");
    await using owner = start(
      data,
      { shared: true },
      'setInterval(() => {}, 1_000); did("start");',
    );
    assert.ok(await owner.says(/did start/), owner.text);
    await using program = start(data, { shared: true }, "startAll();");
    await using db = await open(data, { shared: "client" });
    await assertWorks(program, db, data);
    await owner.end("SIGKILL");
    await assertWorks(program, db, data);
  });

  test("a stop, a replacement by name, and a close before, while or after workers start", async () => {
    using folder = new TemporaryDirectory();
    const code = `
      startAll({ name: "one" });
      for (const each of startAll({ name: "one" })) await each.stop();
      for (const each of startAll()) each.close();
      startAll();
      const closed = db.close();
      startAll();
      await closed;
      startAll();
      process.on("exit", () => did("all"));`;
    await using server = await ServerProcess.start({ http: anyPort });
    for (const [place, options] of [
      [join(folder.path, "own"), {}],
      [join(folder.path, "shared"), { shared: true }],
      [server.address, {}],
      [server.url, {}],
    ] as const) {
      await using program = start(place, options, code);
      await assertEnds(program, 0, /did all/);
    }
  });
});
