/** The longest histories reach a worker over each transport. The long round has their real size. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../../src/base/assert.ts";
import { limits } from "../../../../src/base/limits.ts";
import { SystemClock } from "../../../../src/base/time/system-clock.ts";
import type { WorkflowContext } from "../../../../src/index.ts";
import { LocalChannel } from "../../../../src/node/local-channel.ts";
import { encodeEvent } from "../../../../src/protocol/workflow-history.ts";
import { takenKindWithTails } from "../../../../src/protocol/workflow-names.ts";
import { byRound } from "../../../support/round.ts";
import { TestNode } from "../../test-node.ts";
import { clientOf } from "../../ways.ts";

const turnsCount = byRound({ short: 2, long: 80 });
const kinds = [takenKindWithTails("w", 1)];

/** 83 bytes each. Only the last record of a turn is a step. */
function recordsOf(turn: number): Buffer[] {
  const facts = { atMs: 1, rules: 3 } as const;
  const note = Buffer.from(encodeEvent({ event: "values", ...facts }).padEnd(83));
  const step = { event: "done", type: "step", name: "s", occurrence: turn + 1, ...facts } as const;
  return [...Array<Buffer>(2_499).fill(note), Buffer.from(encodeEvent(step, String(turn)))];
}

async function code(ctx: WorkflowContext): Promise<number[]> {
  const results = [];
  while (results.length < turnsCount) results.push(await ctx.step("s", () => -1));
  return results;
}

for (const [way, gateway] of [
  ["over RESP", true],
  ["over HTTP", false],
] as const)
  test(`a worker reads a long history ${way}${gateway ? ", through another node" : ""}`, async (t) => {
    const node = await TestNode.start({ gateway });
    t.after(() => node.stop());
    await using db = await clientOf(node, way);
    const runs = db.workflows("w");
    const local = new LocalChannel(node.node, new SystemClock(), async () => {});
    await local.call("workflow.define", { workflow: "w" });
    await runs.start(null, { id: "r" });
    for (let turn = 0; turn < turnsCount; turn++) {
      const { sessions } = await local.call("session.take", { kinds, waitMs: 30_000 });
      const { session, epoch, records: tail } = must(sessions[0]);
      assert.equal(tail.length, turn === 0 ? 1 : limits.historyTailMaxCount);
      const held = { session, epoch };
      const page = await local.call("workflow.records", { ...held, from: 0 });
      assert.equal(page.records.length, Math.min(1 + 2_500 * turn, limits.historyPageMaxCount));
      await local.call("workflow.turn", {
        ...held,
        seen: 0,
        rules: 3,
        records: recordsOf(turn),
        next: "release",
      });
      await assert.rejects(local.call("workflow.records", { ...held, from: 0 }), {
        code: "FENCED",
      });
    }
    await local.close();
    assert.deepEqual(await runs.check(code), []);
    await using _worker = runs.work(code);
    assert.deepEqual(await runs.result("r"), [...Array(turnsCount).keys()]);
  });
