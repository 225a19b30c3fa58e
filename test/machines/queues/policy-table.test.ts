/** Every row of the table of queue policies, from its request to its bytes and its stats. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { queue } from "../../../src/client/definitions.ts";
import { type Policy, policies } from "../../../src/protocol/verbs/queue-policies.ts";
import { changed, newWorld } from "./queue-world.ts";

/** A valid value that is not the default. */
function otherValueOf({ field: { facts } }: Policy): unknown {
  if (facts.type === "switch") return true;
  return facts.type === "queue" ? "{q}.dead" : (facts.min ?? 0) + 7;
}

suite("the table of queue policies", () => {
  test("each bit, tag and keyword belongs to one policy, and no new policy has a bit", () => {
    for (const column of ["stored", "word"] as const)
      assert.equal(
        new Set(policies.map((each) => JSON.stringify(each[column]))).size,
        policies.length,
      );
    assert.equal(policies.filter(({ stored }) => "bit" in stored).length, 16);
  });

  for (const policy of policies) {
    const { name, option, shown } = policy;
    const value = otherValueOf(policy);

    test(`${name} is set by create and by alter, and its default restores the queue's bytes`, () => {
      const context = { queue: "q", ...(typeof shown === "object" && { [shown.with]: 1 }) };
      const [created, altered] = [newWorld(), newWorld()];
      for (const world of [created, altered]) world.step({ verb: "upgrade" });
      created.do("queue.create", { ...context, [name]: value });
      altered.do("queue.create", context);
      const before = altered.stats("q");
      const bytesBefore = altered.replica.state.table(3)?.liveBytes;

      assert.deepEqual(altered.do("queue.alter", { queue: "q", [name]: value }), changed(true));
      // An alter of another policy must leave this one.
      altered.do("queue.alter", {
        queue: "q",
        ...(name !== "dedupMs" && { dedupMs: before.dedupMs }),
      });
      const period = name === "rate" && { ratePeriodMs: 1_000 };
      for (const world of [created, altered])
        assert.deepEqual(world.stats("q"), { ...before, ...period, [name]: value });

      assert.deepEqual(
        altered.do("queue.alter", { queue: "q", [name]: policy.default }),
        changed(true),
      );
      assert.deepEqual(altered.stats("q"), before);
      assert.equal(altered.replica.state.table(3)?.liveBytes, bytesBefore);
    });

    if (option !== undefined && option !== "onDead")
      test(`the library's option ${option} sets ${name}`, () => {
        assert.equal(queue("q", { [option]: value }).settings[name], value);
      });
  }
});
