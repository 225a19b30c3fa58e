/** A worker's process is killed, or its connection is cut, in the middle of a job. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import type { JobsOptions, WorkerOptions } from "bullmq";
import { silentLogger } from "../../../src/base/logger.ts";
import { open } from "../../../src/index.ts";
import { assertObserves, recordOf } from "../../bullmq/comparison.ts";
import type { Observation } from "../../bullmq/observation.ts";
import { noRedis, onRedis } from "../../bullmq/redis-system.ts";
import { byName, clockPasses, hourMs, type Scenario, type Stage } from "../../bullmq/stage.ts";
import { onPostgres, onServer, systemOn } from "../../bullmq/truba-systems.ts";
import { LossyProxy } from "../../client/lossy-proxy.ts";
import { builtLibrary } from "../../support/build.ts";
import { Gate } from "../../support/checks.ts";
import { withoutStall } from "../../support/durations.ts";
import { noPostgres } from "../../support/postgres/postgres-server.ts";
import { Program } from "../../support/processes/library-program.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

// @inputs dist

/** The first lines of a program, which are all that differs between the systems. */
function redisHead(address: string): string {
  return `import { Queue, Worker } from "bullmq";
    import { Redis } from "ioredis6";
    const connection = new Redis("redis://${address}", { maxRetriesPerRequest: null });`;
}

function trubaHead(call: "open" | "connect", ...values: unknown[]): string {
  return `import { ${call} } from "${builtLibrary}";
    import { withTruba } from "${new URL("bullmq.js", builtLibrary).href}";
    const { Queue, Worker } = withTruba(${call}(...${JSON.stringify(values)}));
    const connection = {};`;
}

function serverHead(address: string): string {
  return trubaHead("connect", address);
}

/** Starts a process that adds the job "a" unless it exists, and works on it until SIGUSR2. */
async function midJob(
  s: Stage,
  head: string,
  options: { worker: Partial<WorkerOptions>; job?: JobsOptions },
): Promise<Program> {
  const source = `${head}
    const options = ${JSON.stringify(options)};
    const signal = new Promise((resolve) => process.on("SIGUSR2", resolve));
    await new Queue("${s.name}", { connection }).add("long", 1, { jobId: "a", ...options.job });
    new Worker("${s.name}", async (job) => {
      await job.updateProgress(job.progress + 10);
      console.log("runs with", job.progress, job.attemptsMade, job.attemptsStarted);
      return signal;
    }, { connection, ...options.worker }).on("completed", () => console.log("completed"));`;
  const program = new Program(["--input-type=module", "--eval", source], repository);
  if (await program.says(/runs with .*\n/)) return program;
  await program.end("SIGKILL");
  return assert.fail(program.text);
}

const kills = [
  { title: "after one kill, the job runs again with its attempt and progress", count: 1, job: {} },
  { title: "after two kills, the job fails despite its attempts", count: 2, job: { attempts: 5 } },
  {
    title: "a worker reports that failure with removeOnFail too",
    count: 2,
    job: { removeOnFail: true },
  },
];

function killing(
  { count, job }: (typeof kills)[number],
  head: string,
  onStart?: () => void,
): Scenario {
  return async (s) => {
    const worker = { lockDuration: 2_000, stalledInterval: 100 };
    for (let kill = 1; kill <= count; kill++) {
      await using doomed = await midJob(s, head, { worker, job });
      onStart?.();
      if (kill === 1) await s.queueEvents();
      s.see("before the kill", doomed.said(/(runs with .*)/g));
    }
    s.worker(async (again) => s.see("runs again with", again.progress), {
      ...worker,
      lockDuration: hourMs,
    });
    await s.attempts(1);
    await s.emitted(1, "QueueEvents completed", "QueueEvents failed");
    const queue = s.queue();
    await s.seeJob("at the end", queue, { id: "a" });
    await s.seeQueue("at the end", queue);
  };
}

function cutting(port: number, headFor: (address: string) => string): Scenario {
  return async (s) => {
    await using proxy = await LossyProxy.before(`127.0.0.1:${port}`);
    await using holder = await midJob(s, headFor(proxy.address), {
      worker: { lockDuration: hourMs },
    });
    const queue = s.queue();
    await s.worker(byName, { stalledInterval: 10 }).waitUntilReady();
    proxy.cut();
    // If the cut had released the job, the other worker would run it before these.
    for (const count of [1, 2]) await queue.add("later", 1).then(() => s.attempts(count));
    await s.seeQueue("after the cut", queue);
    holder.child.kill("SIGUSR2");
    assert.ok(await holder.says(/completed/), holder.text);
    s.see("runs", holder.said(/(runs with .*)/g));
    await s.seeJob("at the end", queue, { id: "a" });
  };
}

async function outlasting(s: Stage): Promise<void> {
  const options = { lockDuration: 2_000, stalledInterval: 100, concurrency: 2 };
  s.worker(() => clockPasses(Date.now() + 2_500), options);
  await s.queue().add("long", 1);
  await s.attempts(1);
}

suite("a BullMQ worker is lost in the middle of a job", { skip: noRedis || notBuilt }, () => {
  let bullmq: Awaited<ReturnType<typeof onRedis>>;
  let server: Awaited<ReturnType<typeof onServer>>;
  let expected: Observation[][];
  before(async () => {
    [bullmq, server] = await Promise.all([onRedis(), onServer()]);
    const head = redisHead(`127.0.0.1:${bullmq.port}`);
    expected = await Promise.all(kills.map((kill) => recordOf(killing(kill, head), bullmq)));
  });
  after(() => Promise.all([bullmq, server].map((system) => system[Symbol.asyncDispose]())));

  suite("on a server", { concurrency: true }, () => {
    for (const [at, kill] of kills.entries())
      test(kill.title, () =>
        assertObserves(
          killing(kill, serverHead(`127.0.0.1:${server.port}`)),
          server,
          expected[at] ?? [],
        ),
      );

    test("a worker that lives keeps its job beyond lockDuration", () =>
      withoutStall(async () =>
        assertObserves(outlasting, server, await recordOf(outlasting, bullmq)),
      ));

    test("a cut connection does not repeat the job", async () => {
      const onBullmq = await recordOf(cutting(bullmq.port, redisHead), bullmq);
      await assertObserves(cutting(server.port, serverHead), server, onBullmq);
    });
  });

  suite("in a shared directory, which the first worker owns", { concurrency: true }, () => {
    for (const [at, kill] of kills.entries())
      test(kill.title, async () => {
        using directory = new TemporaryDirectory();
        const owned = new Gate();
        await using truba = systemOn(
          owned.opened.then(() => open(directory.path, { shared: true, logger: silentLogger })),
        );
        const scenario = killing(
          kill,
          trubaHead("open", directory.path, { shared: true }),
          owned.open,
        );
        await assertObserves(scenario, truba, expected[at] ?? []).finally(owned.open);
      });
  });

  suite("on PostgreSQL", { skip: noPostgres, concurrency: true }, () => {
    let truba: Awaited<ReturnType<typeof onPostgres>>;
    before(async () => (truba = await onPostgres()));
    after(() => truba[Symbol.asyncDispose]());
    const head = (): string => trubaHead("open", { memory: true, log: truba.url });
    for (const [at, kill] of kills.entries())
      test(kill.title, () => assertObserves(killing(kill, head()), truba, expected[at] ?? []));
  });
});
