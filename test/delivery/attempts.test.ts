/** docs/reference/attempts.md for handlers over HTTP, with tasks and with sessions. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { workerStopped } from "../../src/protocol/reason.ts";
import { queue } from "../../src/client/definitions.ts";
import { eventually, until } from "../support/checks.ts";
import { numerals } from "../support/numbered.ts";
import { deliveryWorld, type Received } from "./delivery-world.ts";

type Settings = Readonly<Record<string, string | number>>;

/** Wraps tasks or sessions, each holding one string, in a common interface. */
async function workWorld(source: "tasks" | "sessions", attempts: number, settings: Settings = {}) {
  const here = await deliveryWorld({ kind: { repeats: attempts, ...settings }, queue: settings });
  const mails = here.db.queue(queue("mails", { maxDeliveries: attempts }));
  const isTasks = source === "tasks";
  const status = () => must(here.deliveries.status()[isTasks ? 1 : 0]);
  if (isTasks) await mails.create();
  await until(() => status().up);
  const all = async (state: "dead" | "waiting") =>
    isTasks
      ? (await mails.peek({ state, count: 99 })).map((task) => ({
          text: task.text(),
          attempts: task.deliveries,
          reason: task.failures?.at(-1)?.reason,
        }))
      : (await here.jobs.list({ state: state === "dead" ? state : "stored", steps: true })).map(
          (one) => ({ text: one.records.join(), attempts: one.repeats, reason: one.lastError }),
        );
  const done: string[] = [];
  const numbers = new Set<number>();
  let timer: NodeJS.Timeout | undefined;
  return {
    here,
    status,
    all,
    done,
    /** The attempt numbers of the requests that `serve` has seen. */
    attempts: numbers,
    add: (...texts: string[]) =>
      isTasks ? mails.pushMany(texts) : Promise.all(texts.map((text) => here.jobs.start(text))),
    cancel: ({ data }: Received) =>
      isTasks ? mails.cancel(data["task"] as number) : here.jobs.remove(data.session),
    /** Responds to every request with the status that `answer` returns, or hangs on `undefined`. */
    serve(answer: (text: string) => number | [number, object] | undefined): void {
      clearInterval(timer);
      timer = setInterval(() => {
        for (const { body, data, response } of here.inbox.splice(0)) {
          numbers.add(data.attempt);
          const text = must(/"text":"(.*?)"/.exec(body)?.[1]);
          const [code, headers] = [answer(text)].flat() as [number?, Record<string, string>?];
          if (code === 200) done.push(text);
          if (code !== undefined) response.writeHead(code, headers).end('{"delete":true}');
        }
      }, 1);
    },
    async [Symbol.asyncDispose]() {
      clearInterval(timer);
      await here[Symbol.asyncDispose]();
    },
  };
}

for (const source of ["tasks", "sessions"] as const) {
  suite(`attempt counting for ${source} over HTTP`, { concurrency: 4 }, () => {
    test("a 500 and a dropped connection count as attempts, and the reason quotes the error page", async () => {
      await using work = await workWorld(source, 2);
      await work.add("a");
      (await work.here.next()).response.destroy();
      const page = "<html><head><style>p{}</style></head><pre>card &quot;7&quot; declined</pre>";
      (await work.here.next()).response.writeHead(500).end(page);
      await until(async () => (await work.all("dead")).length === 1);
      const reason = 'the handler answered 500: card "7" declined';
      assert.deepEqual(await work.all("dead"), [{ text: "a", attempts: 2, reason }]);
    });

    test("an error with Truba-Fatal makes the work dead at once, and does not pause the rest", async () => {
      await using work = await workWorld(source, 20);
      await work.add("bad", "good");
      work.serve((text) => (text === "bad" ? [429, { "Truba-Fatal": "true" }] : 200));
      await until(async () => (await work.all("dead")).length === 1 && work.done.length === 1);
      const [dead] = await work.all("dead");
      assert.deepEqual([dead?.text, dead?.attempts, work.status().up], ["bad", 1, true]);
    });

    test("Q105: a stop makes posted work dead if it has only one attempt", async () => {
      await using work = await workWorld(source, 1);
      await work.add("a");
      await work.here.next();
      await work.here.deliveries.stop(1);
      await until(async () => (await work.all("dead")).length === 1);
      assert.deepEqual(await work.all("dead"), [{ text: "a", attempts: 1, reason: workerStopped }]);
    });

    test("work is not taken before a slot is free, and a stop returns running work uncounted", async () => {
      await using work = await workWorld(source, 2, { concurrency: 1 });
      await work.add("a", "b");
      await work.here.next();
      assert.equal((await work.all("waiting")).length, 1);
      await work.here.deliveries.stop(1);
      await until(async () => (await work.all("waiting")).length === 2);
      for (const { attempts } of await work.all("waiting")) assert.equal(attempts, 0);
    });

    test("a closed port uses up no attempts, and the status reports the cause", async () => {
      await using work = await workWorld(source, 1);
      await new Promise((closed) => work.here.server.close(closed));
      await work.add("a", "b");
      await until(() => work.status().requests > 2, "it is probed");
      assert.match(must(work.status().reason), /ECONNREFUSED/);
      work.serve(() => 200);
      work.here.server.listen(work.here.port, "127.0.0.1");
      await until(() => work.done.length === 2 && work.status().up);
    });

    const answers = [429, [503, { "retry-after": "0" }], 502, 410, 503] as const;
    for (const answer of answers) {
      test(`status ${JSON.stringify(answer)} for every request uses up no attempts`, async () => {
        const isProxy = typeof answer === "number" && answer !== 429;
        await using work = await workWorld(source, isProxy ? 2 : 1);
        work.serve(() => answer as never);
        await work.add(...numerals(8));
        await until(() => !work.status().up, "it is paused");
        assert.match(must(work.status().reason), /^the handler answered [45]/);
        const { requests } = work.status();
        await until(() => work.status().requests > requests, "it is probed");
        work.serve(() => 200);
        await until(() => work.done.length === 8, "all is done", 10_000);
        assert.deepEqual([...work.attempts], [1]);
      });
    }

    for (const status of [410, 502, 503])
      test(`status ${status} uses up an only attempt, since the handler may have read the request`, async () => {
        await using work = await workWorld(source, 1);
        await work.add("a");
        (await work.here.next()).response.writeHead(status).end();
        await until(async () => (await work.all("dead")).length + work.here.inbox.length > 0);
        const reason = `the handler answered ${status}`;
        assert.deepEqual(await work.all("dead"), [{ text: "a", attempts: 1, reason }]);
      });

    test("Retry-After pauses all work, also after an earlier request succeeds", async () => {
      await using work = await workWorld(source, 1);
      await work.add("a", "b");
      const [first, second] = [await work.here.next(), await work.here.next()];
      first.response.writeHead(429, { "retry-after": "900" }).end();
      await until(() => !work.status().up);
      second.answer({ delete: true });
      await until(() => work.status().requests === 2);
      await work.add("c");
      assert.deepEqual([work.status().up, work.here.inbox], [false, []]);
    });

    for (const [what, answer, reason] of [
      ["503 responses", 503, /answered 503/],
      ["504 responses", 504, /answered 504/],
      ["timeouts", undefined, /took longer/],
    ] as const) {
      test(`${what} for six jobs count as attempts, and do not stall healthy jobs`, async () => {
        // A timeout among the 503s would be a different kind of failure, which needs a later
        // success.
        const settings: Settings = answer === undefined ? { timeout: "300ms" } : {};
        await using work = await workWorld(source, 3, settings);
        await work.add(...Array<string>(6).fill("bad"));
        await until(() => work.here.inbox.length >= 6, "all six are sent");
        work.serve((text) => (text === "bad" ? answer : 200));
        await until(() => !work.status().up, "they have opened the breaker");
        await work.add(...numerals(3));
        await until(() => work.done.length === 3, "the good jobs are done", 15_000);
        await until(async () => (await work.all("dead")).length === 6, "all are dead", 15_000);
        for (const dead of await work.all("dead")) assert.match(must(dead.reason), reason);
      });
    }

    test("a 504 uses up an attempt, although no other request succeeds", async () => {
      await using work = await workWorld(source, 1);
      work.serve(() => 504);
      await work.add("a");
      await until(async () => (await work.all("dead")).length === 1);
      assert.equal(work.status().requests, 1);
    });

    test("cancelling the work aborts its request", async () => {
      await using work = await workWorld(source, 1);
      await work.add("a");
      const request = await work.here.next();
      await work.cancel(request);
      await until(() => request.response.closed, "the connection is closed");
      assert.deepEqual([work.status().up, work.status().failures], [true, 0]);
    });

    test("a reset counts on a reused connection too, and a last attempt gets a new one", async () => {
      await using work = await workWorld(source, 2);
      await work.add(...numerals(3));
      await until(() => work.here.inbox.length === 3);
      const idle = new Set(work.here.inbox.map(({ response }) => response.socket));
      for (const request of work.here.inbox.splice(0)) request.answer({ delete: true });
      await until(() => work.status().requests === 3);
      await work.add("a");
      (await work.here.next()).response.socket?.resetAndDestroy();
      const { data, response } = await work.here.next();
      assert.deepEqual([data.attempt, idle.has(response.socket)], [2, false]);
      response.socket?.resetAndDestroy();
      await until(async () => (await work.all("dead")).length === 1);
      assert.deepEqual(work.here.inbox, []);
    });
  });
}

suite("attempt counting for session responses over HTTP", () => {
  test("a session dies without a retry if the handler's record cannot be stored", async () => {
    await using here = await deliveryWorld({ kind: { length: 4 } });
    const id = await here.jobs.start();
    (await here.next()).answer({ append: "too long" });
    const { repeats, lastError } = await here.seen(id, "dead");
    assert.equal(repeats, 1);
    assert.match(must(lastError), /^its result cannot be stored: /);
  });

  test("a sleep does not count as an attempt, and a signal reaches the next step", async () => {
    await using here = await deliveryWorld({ kind: { repeats: 1 } });
    const id = await here.jobs.start();
    for (let i = 0; i < 3; i++)
      (await here.next()).answer({ append: "a", sleep: 1, delete: false });
    const request = await here.next();
    await here.jobs.signal(id, "cancel");
    request.answer({ append: "b" });
    const { data } = await here.next();
    const at = (await here.jobs.get(id)).signals?.[0]?.at.toISOString();
    assert.deepEqual([data.attempt, data["signals"]], [1, [{ record: { text: "cancel" }, at }]]);
  });

  test("a delete warns of a signal that has arrived during the last request", async () => {
    await using here = await deliveryWorld();
    const id = await here.jobs.start();
    const request = await here.next();
    await here.jobs.signal(id, "cancel");
    request.answer({ delete: true });
    await until(() => here.warnings.some((line) => line.includes("was deleted with signals")));
  });
});

test("Q41: an HTTP handler gets a task's name, and its failure uses the task's back-off", async () => {
  await using it = await workWorld("tasks", 5);
  const mails = it.here.db.queue("mails");
  await mails.push("x", { name: "welcome", backoff: { first: "1d" } });
  await until(() => it.here.inbox.length > 0);
  assert.equal(it.here.inbox[0]?.data["name"], "welcome");
  it.serve(() => 500);
  await eventually(async () => (await mails.count()).delayed === 1);
  const { dueAtMs, pushedAtMs } = must((await mails.peek({ state: "delayed" }))[0]);
  assert.ok(dueAtMs - pushedAtMs >= 12 * 3_600_000);
});
