/** The simulator of membership changes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runMemberSeed } from "../../simulator/members/member-run.ts";

test("a recovered node that becomes the only member recycles its log segments", async () => {
  const { violation, recoveries } = await runMemberSeed(1_798_570_052);
  assert.equal(violation, undefined);
  assert.equal(recoveries, 1);
});
