/** Tasks and sessions that kill their real worker processes, among good ones. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { connect } from "../../../src/index.ts";
import { builtLibrary } from "../../support/build.ts";
import { eventually } from "../../support/checks.ts";
import { anyPort, notBuilt, runTool, ServerProcess } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

/** Adds the work, or works until none is left and prints what has died. */
const program = `
  const [library, how, place, job] = process.argv.slice(1);
  const truba = await import(place.startsWith("http") ? new URL("browser.js", new URL(library, "file:")) : library);
  const db = await (how === "connect" ? truba.connect(place) : truba.open(place, { shared: how === "shared" }));
  const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
  const queues = [
    db.queue(truba.queue("images", { maxDeliveries: 1, maxLosses: 1 })),
    db.queue(truba.queue("mails", { maxDeliveries: 2 })),
  ];
  const orders = db.sessions(truba.session("order", { repeats: 2, record: truba.text() }));
  async function work(text) {
    if (text !== "sudden") await sleep(text === "good" ? 60 : 20);
    if (text !== "good") process.kill(process.pid, "SIGKILL");
  }
  if (job === "add") {
    const texts = ["good", "sudden", "good", "good", "late", "good"];
    for (const each of [...queues, orders]) await each.create();
    for (const queue of queues) await queue.pushMany(texts.reverse());
    for (const text of texts) await orders.start(text);
  } else {
    const textOf = ({ records }) => records[0];
    for (const queue of queues) queue.work({ concurrency: 3 }, (task) => work(task.text()));
    orders.handle({ concurrency: 3 }, (order) => work(textOf(order)).then(() => order.delete()));
    for (const queue of queues)
      for (let left; (left = await queue.count()).waiting + left.leased > 0; ) await sleep(50);
    while ((await orders.list()).some(({ state }) => state !== "dead")) await sleep(50);
    const dead = [];
    for (const queue of queues) for (const task of await queue.peek({ state: "dead" })) dead.push(task.text());
    for (const { session } of await orders.list()) dead.push(textOf(await orders.get(session)));
    console.log(dead.sort().join());
  }
  await db.close();`;

async function assertOnlyCrashersDie(how: string, place: string, workers: number): Promise<void> {
  const run = (job: string) =>
    runTool(process.execPath, [
      "--input-type=module",
      "-e",
      program,
      builtLibrary,
      how,
      place,
      job,
    ]);
  assert.equal((await run("add")).code, 0);
  let crashes = 0;
  const supervise = async (): Promise<void> => {
    let ended = await run("work");
    // Each of the six crashers has two deliveries, and one that is forgiven.
    while (ended.signal !== null && ++crashes <= 18) ended = await run("work");
    assert.equal(ended.stdout, "late,late,late,sudden,sudden,sudden\n", ended.stderr);
  };
  await Promise.all(Array.from({ length: workers }, supervise));
}

suite("Q68: no good work dies beside work that kills its process", { skip: notBuilt }, () => {
  test("with the node in that process", async () => {
    using folder = new TemporaryDirectory();
    await assertOnlyCrashersDie("open", folder.path, 1);
  });

  test("in a shared directory", async () => {
    using folder = new TemporaryDirectory();
    await assertOnlyCrashersDie("shared", folder.path, 2);
  });

  for (const way of ["address", "url"] as const)
    test(`with two workers at a server's ${way}`, async () => {
      await using server = await ServerProcess.start({ http: anyPort });
      await assertOnlyCrashersDie("connect", server[way], 2);
    });
});

test("the crash of a slow consumer over HTTP counts", { skip: notBuilt }, async () => {
  await using server = await ServerProcess.start({ http: anyPort });
  const consumer = `
    const [library, url] = process.argv.slice(1);
    const { connect } = await import(new URL("browser.js", new URL(library, "file:")));
    const jobs = (await connect(url)).queue("default");
    await jobs.pushMany(["a", "b"]);
    await jobs.consume().next();
    while ((await jobs.count()).waiting === 0);
    process.kill(process.pid, "SIGKILL");`;
  await runTool(process.execPath, [
    "--input-type=module",
    "-e",
    consumer,
    builtLibrary,
    server.url,
  ]);
  await using db = await connect(server.address);
  const jobs = db.queue("default");
  await eventually(async () => (await jobs.count()).leased === 0);
  assert.deepEqual(
    (await jobs.peek()).map(({ deliveries }) => deliveries),
    [1, 0],
  );
});
