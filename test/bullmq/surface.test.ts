/** Every public name of the installed BullMQ is supported, ignored or refused. It needs no Redis. */
import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { after, before, suite, test } from "node:test";
import * as bullmq from "bullmq";
import { type BullMq, type Job, type Queue, withTruba } from "../../src/bullmq.ts";
import { open, type Truba, TrubaError } from "../../src/index.ts";
import { pluck } from "../support/checks.ts";
import { type Declared, declaredIn } from "./declarations.ts";
import { jobFields } from "./observation.ts";
import {
  events,
  ignoredEvents,
  ignoredOptions,
  members,
  options,
  unsetJobFields,
} from "./supported-names.ts";

/** A refusal counts only if it has an alternative. A list of the other options is none. */
async function answerOf(call: () => unknown): Promise<string> {
  let how = "throws";
  try {
    const result = call();
    how = "rejects";
    await result;
    return "accepts";
  } catch (error) {
    const isRefusal = error instanceof TrubaError && error.code === "NOTSUPPORTED";
    return isRefusal && /; (?!it takes).{10}/.test(error.message) ? how : String(error);
  }
}

function use(target: object, { name, kind }: Declared): unknown {
  const member: unknown = Reflect.get(target, name);
  return kind === "value" ? member : Reflect.apply(member as () => unknown, target, []);
}

function inheritedNames(prototype: object): string[] {
  if (prototype === EventEmitter.prototype || prototype === Object.prototype) return [];
  return [
    ...Object.getOwnPropertyNames(prototype),
    ...inheritedNames(Object.getPrototypeOf(prototype)),
  ];
}

const idle = async (): Promise<void> => {};

suite("the public names of BullMQ", () => {
  let db: Truba;
  let front: BullMq;
  let queue: Queue;
  let made: Record<keyof typeof events, EventEmitter> & { Job: Job };

  before(async () => {
    db = await open({ memory: true });
    front = withTruba(db);
    queue = new front.Queue("q");
    made = {
      Queue: queue,
      Worker: new front.Worker("q", idle, { autorun: false }),
      QueueEvents: new front.QueueEvents("q", { autorun: false }),
      Job: await queue.add("a", 1),
    };
  });
  after(() => db.close());

  for (const owner of ["Queue", "Worker", "QueueEvents", "Job"] as const)
    test(`each member of ${owner} is supported or refused`, async () => {
      const declared = declaredIn(owner);
      for (const name of [
        ...inheritedNames(Reflect.get(bullmq, owner).prototype),
        ...members[owner],
      ])
        assert.ok(pluck(declared, "name").includes(name), `${name} is not declared`);
      for (const member of declared.filter(({ isPublic }) => isPublic)) {
        const { name, kind, isStatic } = member;
        const target = isStatic ? front[owner] : made[owner];
        // A job gains fields during its life. The scenarios compare them.
        if (owner === "Job" && [...jobFields, ...unsetJobFields].includes(name)) continue;
        assert.ok(name in target, `${name} is undefined`);
        if (!isStatic && members[owner].includes(name)) continue;
        const answer = await answerOf(() => use(target, member));
        assert.equal(
          `${name} ${answer}`,
          `${name} ${kind === "async method" ? "rejects" : "throws"}`,
        );
      }
    });

  for (const owner of ["Queue", "Worker", "QueueEvents"] as const)
    test(`each event of ${owner} is supported, ignored or refused`, async () => {
      const accepted = [];
      for (const { name } of declaredIn(`${owner}Listener`))
        if ((await answerOf(() => made[owner].on(name, () => {}))) !== "throws")
          accepted.push(name);
      assert.deepEqual(new Set(accepted), new Set([...events[owner], ...ignoredEvents]));
    });

  const add = (given: object) => queue.add("a", 1, given);
  const work = (given: object) => new front.Worker("w", idle, { autorun: false, ...given }).close();
  const takers: Record<
    keyof typeof options,
    [type: string | string[], (given: object) => unknown]
  > = {
    Queue: ["QueueOptions", (given) => new front.Queue("q", given).close()],
    Worker: ["WorkerOptions", work],
    QueueEvents: ["QueueEventsOptions", (given) => new front.QueueEvents("q", given).close()],
    limiter: ["RateLimiterOptions", (limiter) => work({ limiter })],
    add: ["JobSchedulerJobOptions", add],
    backoff: ["BackoffOptions", (given) => add({ backoff: { type: "fixed", ...given } })],
    deduplication: [
      "DeduplicationOptions",
      (given) => add({ deduplication: { id: "d", ...given } }),
    ],
    removeOnComplete: ["KeepJobs", (removeOnComplete) => add({ removeOnComplete })],
    removeOnFail: ["KeepJobs", (removeOnFail) => add({ removeOnFail })],
    retry: ["RetryOptions", (given) => made.Job.retry("failed", given)],
    // Its type has no name.
    retryJobs: [options.retryJobs, (given) => queue.retryJobs(given)],
    obliterate: ["ObliterateOpts", (given) => queue.obliterate(given)],
    upsertJobScheduler: [
      "RepeatOptions",
      (given) => queue.upsertJobScheduler("s", { pattern: "0 0 1 1 *", ...given }),
    ],
  };

  for (const taker of Object.keys(takers) as (keyof typeof takers)[])
    test(`each option of ${taker} is supported, ignored or refused`, async () => {
      const [type, give] = takers[taker];
      const names = Array.isArray(type) ? type : pluck(declaredIn(type), "name");
      const ignored = ignoredOptions[taker] ?? [];
      for (const name of [...options[taker], ...ignored]) assert.ok(names.includes(name), name);
      for (const name of names.filter((each) => !options[taker].includes(each))) {
        const answer = `${name} ${await answerOf(() => give({ [name]: 1 }))}`;
        assert.match(answer, ignored.includes(name) ? /^\w+ accepts$/ : /^\w+ (throws|rejects)$/);
      }
      await assert.rejects(async () => give({ unheardOf: 1 }), { code: "NOTSUPPORTED" });
    });

  test("unsupported uses of supported names are refused, and add no job", async () => {
    const counts = await queue.getJobCounts();
    const lifo = { lifo: true } as object;
    const uses = [
      () => new front.FlowProducer(),
      () => new front.Job(queue as never, "a", 1, {}),
      () => new front.Worker("q", "./processor.js" as never),
      () => new front.Worker("q", null as never),
      () => new front.Queue("q", { defaultJobOptions: lifo }),
      () => queue.addBulk([{}, lifo].map((opts) => ({ name: "a", data: 1, opts }))),
      () => add({ backoff: { type: "custom" } }),
      () => queue.retryJobs({ state: "completed" as never }),
      () => queue.getDelayedCount(1 as never),
      () => queue.getJobs("repeat"),
      () => made.Job.retry("completed" as never),
      () => made.Job.retry("failed", { resetAttemptsStarted: true }),
      () => made.Job.updateProgress(1),
    ];
    for (const call of uses) assert.match(await answerOf(call), /^(throws|rejects)$/, String(call));
    assert.deepEqual(await queue.getJobCounts(), counts);
  });
});
