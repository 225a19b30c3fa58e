/** A session that a client holds. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { HeldSession } from "../../../src/client/sessions/held-session.ts";

test("a nudge that arrives while a run's history is being read reaches its delivery", () => {
  const held = new HeldSession(
    { session: "{t}0000000000000001", epoch: 1 },
    { detached: false },
    0,
  );
  let count = 0;
  held.nudge();
  held.watchNudges(() => count++);
  assert.equal(count, 1);
  held.nudge();
  assert.equal(count, 2);
});
