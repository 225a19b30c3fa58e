/** The progress of `truba recover`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RecoverProgress } from "../../../src/cli/commands/backup/recover-progress.ts";

test("without a terminal, recover prints each phase, and then a line every two seconds", () => {
  let text = "";
  let nowMs = 0;
  const progress = new RecoverProgress({ write: (line) => (text += line) }, () => nowMs);
  for (const [phase, totalBytes] of [
    ["Reading", 0],
    ["Writing", 4 << 20],
  ] as const)
    for (let second = 0; second < 4; second++, nowMs += 1_000)
      progress.update({ phase, bytes: second << 20, totalBytes });
  assert.equal(text, "Reading\nReading: 2 MiB\nWriting\nWriting: 2 MiB, 50 %\n");
});
