/**
 * The last release begins random programs and retries them, also with `only` and `from`. Its node and
 * workers are then replaced, and this build finishes the runs. The operator and the judges are those
 * of the release's `simulator/ledger/`, since its retries must end as it has promised.
 *
 *     node test/long/upgrade/ledger-retries-main.ts --release CLONE --seed 1 --programs 1000
 *
 * Only the programs with an unfinished, retried run at the upgrade are counted.
 */
import { registerHooks } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import type { Evidence } from "../../../simulator/ledger/evidence.ts";
import { pick } from "../../../simulator/draws.ts";
import type * as checks from "../../../simulator/ledger/ledger-check.ts";
import type * as programs from "../../../simulator/ledger/program.ts";
import type * as runs from "../../../simulator/ledger/unfolded-run.ts";
import { must } from "../../../src/base/assert.ts";
import { TrubaError } from "../../../src/base/errors.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { without } from "../../../src/base/present.ts";
import { chance } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import type * as library from "../../../src/client/truba.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import type { Channel } from "../../../src/protocol/channel.ts";
import type { RetriedCall } from "../../../src/protocol/results/workflow-results.ts";
import type { RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { isFinished } from "../../../src/protocol/verbs/workflow-fields.ts";
import type * as workers from "../../client/workflows/random/random-process.ts";
import * as nodes from "../../support/node-builder.ts";

const { values } = parseArgs({
  options: {
    release: { type: "string" },
    seed: { type: "string", default: "1" },
    programs: { type: "string", default: "1" },
    story: { type: "boolean", default: false },
  },
});

async function load(root: string) {
  const from = async <Module>(path: string) =>
    (await import(pathToFileURL(join(root, path)).href)) as Module;
  return {
    ...(await from<typeof library>("src/client/truba.ts")),
    ...(await from<{ LocalChannel: typeof LocalChannel }>("src/node/local-channel.ts")),
    ...(await from<typeof nodes>("test/support/node-builder.ts")),
    ...(await from<typeof workers>("test/client/workflows/random/random-process.ts")),
    ...(await from<typeof checks>("simulator/ledger/ledger-check.ts")),
    ...(await from<typeof runs>("simulator/ledger/unfolded-run.ts")),
    ...(await from<typeof programs>("simulator/ledger/program.ts")),
  };
}

// Both libraries accept the definitions of this build, so the release's programs use those.
registerHooks({
  resolve: (specifier, context, next) =>
    context.parentURL?.endsWith("/simulator/ledger/program-code.ts") && specifier.includes("/src/")
      ? next(new URL(`../${specifier}`, import.meta.url).href, context)
      : next(specifier, context),
});
const released = await load(must(values.release, "--release is missing"));
const current = await load(join(import.meta.dirname, "../../.."));
const crashesMaxCount = 4;

type Retry = RequestOf<"workflow.retry"> & { readonly only?: string; readonly force?: boolean };

function inWordsOfRelease(call: RetriedCall): RetriedCall {
  const isUnsure = ["step", "task"].includes(call.type) && call.key === undefined;
  return isUnsure ? ({ ...call, key: "newIfChanged" } as unknown as RetriedCall) : call;
}

/** Resolves with the story, and with the last retry before the upgrade if its run was unfinished. */
async function play(
  plan: programs.Plan,
): Promise<{ evidence: Evidence; retry: Retry | undefined }> {
  const clock = new VirtualClock();
  const files = new MemoryFileSystem();
  const random = new SeededRandom(plan.seed + 2);
  const seams = { clock, random, logger: silentLogger };
  const crashShare = pick(random, [0, 0, 0.05, 0.2]);
  const check = new released.LedgerCheck();
  let version = released;
  let node = await version.openNode({ clock, files });
  let channel: Channel = new version.LocalChannel(node, clock, () => Promise.resolve());
  let crashesCount = 0;
  let killWorker: (() => void) | undefined;
  let lastRetry: Retry | undefined;

  const startWorker = (): void => {
    let killedAtMs = Infinity;
    const worker = new version.WorkerProcess(node, clock, {
      delivered() {},
      write(_requests, send) {
        if (crashesCount >= crashesMaxCount || !chance(random, crashShare)) return send();
        return send().finally(() => {
          if (worker.isDead) return;
          crashesCount++;
          killWorker?.();
          startWorker();
        });
      },
    });
    killWorker = (): void => {
      killedAtMs = Math.min(killedAtMs, clock.monotonicMs());
      check.note("worker ends");
      worker.kill();
    };
    const own = new version.Truba(worker.channel, { ...seams, clock: worker.clock });
    const sender = { clock: worker.clock, mayHaveLost: (atMs: number) => atMs >= killedAtMs };
    check.workOnRuns(own, sender);
    check.workOnTasks(own, sender);
  };

  const upgrade = async (retry: Retry): Promise<void> => {
    await delay(clock, pick(random, [0, 0, 5, 20, 60]));
    killWorker?.();
    if (!isFinished(await channel.call("workflow.get", retry))) lastRetry = retry;
    await version.stopNode(node);
    version = current;
    node = await version.openNode({ clock, files });
    // Otherwise the run goes on at the former level, until a going back raises that.
    if (chance(random, 0.5)) await node.upgrade.finish();
    channel = new LocalChannel(node, clock, () => Promise.resolve());
    check.note("UPGRADE");
    startWorker();
  };

  /** After the upgrade, the operator takes the steps of the changelog. */
  const call = async (
    verb: "workflow.retry" | "workflow.dryrun",
    retry: Retry,
    options: object,
  ) => {
    if (version === released) {
      const isLast = chance(random, (retry.only ?? retry.from) === undefined ? 0.2 : 0.7);
      const response = await channel.call(verb, retry, options);
      if (verb === "workflow.retry" && isLast) await upgrade(retry);
      return response;
    }
    if (retry.only !== undefined) throw new TrubaError("BADVALUE", "only is not an option");
    const request = without(retry, "force");
    const dryRun = await channel.call("workflow.dryrun", request);
    if (verb === "workflow.dryrun") {
      // The judges take a retry for instant, but one that finishes the upgrade is sent again later.
      if (retry.from !== undefined) await node.upgrade.finish();
      const calls = await withNewChildren(dryRun.calls.map(inWordsOfRelease));
      const warning = dryRun.warning?.replace(/^its parent/, "its parent has gone on, and");
      return { ...dryRun, calls, warning };
    }
    return channel.call(verb, dryRun.plan ? { ...request, plan: dryRun.plan } : request, options);
  };
  const stepsOf = async (id: string) =>
    (await released.unfoldedRun(db.workflows("ledger"), id)).steps ?? [];
  /** The release lists the calls of a child that a new run replaces, and its judges expect that. */
  const withNewChildren = async (listed: readonly RetriedCall[]): Promise<RetriedCall[]> => {
    const calls = [...listed];
    for (const { workflow, id, type, name, key } of calls) {
      if (type !== "child" || key !== "new") continue;
      const child = (await stepsOf(id)).findLast((each) => each.name === name && each.child)?.child;
      for (const step of child ? await stepsOf(child.id) : []) {
        if (!["step", "task", "atomic", "child"].includes(step.type)) continue;
        const state = step.state === "done" ? "done" : "open";
        const listing = { workflow, id: child?.id, type: step.type, name: step.name, state };
        calls.push({ ...listing, effect: "repeat", key } as RetriedCall);
      }
    }
    return calls;
  };
  const ofOperator = new Proxy(channel, {
    get(_, name: keyof Channel) {
      const member = channel[name];
      if (typeof member !== "function") return member;
      return (...given: Parameters<typeof call>): unknown =>
        name === "call" && ["workflow.retry", "workflow.dryrun"].includes(given[0])
          ? call(...given)
          : Reflect.apply(member, channel, given);
    },
  });

  const db = new released.Truba(ofOperator, seams);
  await check.createQueues(db);
  startWorker();
  const played = check.play("r", plan, { db, clock, isInstant: true, persist });
  let evidence: Evidence | void = undefined;
  while (evidence === undefined) {
    const advanced = clock.advance(500 + clock.monotonicMs() / 4);
    evidence = await Promise.race([played, advanced]).finally(() => advanced);
  }
  killWorker?.();
  await version.stopNode(node);
  return { evidence, retry: lastRetry };

  /** A question may be waiting while the node is replaced. */
  async function persist<T>(send: () => Promise<T>): Promise<T> {
    for (; ; await delay(clock, 1))
      try {
        return await send();
      } catch (error) {
        const isCutOff = error instanceof TrubaError && error.code === "UNKNOWNOUTCOME";
        if (!isCutOff && !(error instanceof TrubaError && error.retryable)) throw error;
      }
  }
}

using _ = nodes.keepAlive();
const counts = { only: 0, from: 0, plain: 0 };
let seed = Number(values.seed);
for (; counts.only + counts.from + counts.plain < Number(values.programs); seed++) {
  const { evidence, retry } = await play(released.randomPlan(seed));
  if (retry === undefined) continue;
  counts[retry.only !== undefined ? "only" : retry.from !== undefined ? "from" : "plain"]++;
  for (const [property, detail] of evidence.violations) {
    console.log(`violation: --seed ${seed}: ${property}: ${detail}`);
    process.exitCode = 1;
  }
  if (values.story) console.log(String(evidence));
}
console.log(
  `${values.programs} programs up to seed ${seed - 1} were retried by the release and finished by this build; their last retry had only in ${counts.only}, from in ${counts.from}, and neither in ${counts.plain}`,
);
