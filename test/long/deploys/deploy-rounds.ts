/** Restarts real nodes under handlers that outlast the restart. Each handler must start once. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { limits } from "../../../src/base/limits.ts";
import { connect as connectHttp } from "../../../src/browser.ts";
import { connect } from "../../../src/index.ts";
import { Gate, pluck, eventually } from "../../support/checks.ts";
import { RunningWork } from "../../client/running-work.ts";
import { builtLibrary } from "../../support/build.ts";
import { type ClusterOptions, ProcessCluster } from "../../support/processes/cluster.ts";
import { Program } from "../../support/processes/library-program.ts";

// @inputs dist

export interface DeployRound extends ClusterOptions {
  readonly signal: "SIGTERM" | "SIGKILL";
  readonly transport: "RESP" | "HTTP";
  /** The number of tasks, of sessions, and of workflow steps. */
  readonly count: number;
  /** How long a handler runs at least. It also waits until every node has been restarted. */
  readonly handlerMs: number;
}

/** Resolves with a line for the summary. */
export async function deployRound(round: DeployRound): Promise<string> {
  await using cluster = await ProcessCluster.start(round);
  const isHttp = round.transport === "HTTP";
  const addresses = pluck(cluster.nodes, isHttp ? "url" : "address");
  await using db = await (isHttp ? connectHttp : connect)(addresses);
  const restarted = new Gate();
  // After a failure, closing the client would wait for the handlers for ever.
  using _release = { [Symbol.dispose]: () => restarted.open() };
  const work = await RunningWork.start(db, {
    tags: Array.from({ length: round.count }, (_, at) => `t${at % 8}`),
    until: (holds) => eventually(holds, undefined, round.handlerMs + 60_000),
    body: () => Promise.all([sleep(round.handlerMs), restarted.opened]),
    emits: true,
  });
  let downMs = 0;
  for (const node of cluster.nodes) {
    await node.end(round.signal);
    const endedMs = performance.now();
    await node.start();
    downMs = Math.max(downMs, Math.round(performance.now() - endedMs));
    await cluster.whole();
  }
  // Work that was only reserved, and not reclaimed, would be taken away during this time.
  if (round.handlerMs > limits.reclaimGraceMs) await sleep(limits.reclaimGraceMs + 2_000);
  restarted.open();
  await work.assertRunsOnce().catch((cause: unknown) => {
    throw new Error(`work was repeated; a node was down for ${downMs} ms`, { cause });
  });

  await db.queue("default").push("x");
  const library = isHttp ? new URL("browser.js", builtLibrary).href : builtLibrary;
  const code = `const db = await (await import("${library}")).connect(${JSON.stringify(addresses)});
    db.queue("default").work({ lease: "1h" }, () => new Promise(() => console.log("started")));`;
  const worker = new Program(["--input-type=module", "--eval", code], cluster.directory.path);
  const hasStarted = await worker.says(/started/);
  const killedMs = performance.now();
  worker.child.kill("SIGKILL");
  assert.ok(hasStarted, worker.text);
  assert.equal((await db.queue("default").pop({ wait: "1m" }))?.deliveries, 2);
  const returnMs = Math.round(performance.now() - killedMs);
  return `${work.names.length} handlers started once; a node was down for ${downMs} ms; a killed worker's task returned after ${returnMs} ms`;
}
