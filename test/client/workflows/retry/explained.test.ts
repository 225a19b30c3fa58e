/** Plays the example of a retry in docs/inside/workflows.md. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "../../../../src/base/assert.ts";
import { decodeHistory, type HistoryEvent } from "../../../../src/protocol/workflow-history.ts";
import { repository } from "../../../support/repository.ts";
import { sampleWorld } from "../stored-workflow.ts";
import { newBank, once } from "./shop.ts";

// @inputs docs/inside/workflows.md

const page = readFileSync(join(repository, "docs/inside/workflows.md"), "utf8");

function lineOf(event: HistoryEvent, place: number): string {
  const fields = Object.entries(event).flatMap(([name, value]) =>
    ["cause", "skips", "renews"].includes(name)
      ? `${name} ${[value].flat().join(", ").replaceAll("step 1 ", "")}`
      : [],
  );
  const call = "type" in event ? `${event.type} ${event.name}` : "";
  return `${String(place).padStart(2)}  ${event.event.padEnd(8)}${call.padEnd(17)}${fields.join("; ")}`.trimEnd();
}

test("a run that fails and goes back has the history that docs/inside/workflows.md shows", async () => {
  await using opened = await sampleWorld();
  const { world, db } = opened;
  const runs = db.workflows("order");
  const bank = newBank();
  bank.losing = new Set(["charge", "alert"]);
  runs.work({ onError() {} }, async (ctx) => {
    const send = (name: string) => ctx.step(name, ({ key }) => bank.transfer(name, key), once);
    await ctx.step("quote", () => 10);
    try {
      await send("charge");
    } catch (error) {
      await send("alert");
      throw error;
    }
    await ctx.waitFor("shipped");
  });
  await runs.start(undefined, { id: "r" });
  await world.clock.advance(0);
  bank.recover();
  const { plan } = await runs.retry("r", { from: "charge", dryRun: true });
  await runs.retry("r", { plan: must(plan) });
  await world.clock.advance(0);
  assert.deepEqual([bank.asked, bank.paid], [["charge"], ["alert", "charge"]]);
  const { records } = await world.call("workflow.history", { workflow: "order", id: "r" });
  const lines = decodeHistory(records).events.map(lineOf);
  for (const shown of [lines.slice(0, 3).join("\n"), lines.slice(3, 6).join("\n")])
    assert.ok(page.includes(`\`\`\`text\n${shown}\n\`\`\``), `the page must show:\n${shown}`);
});
