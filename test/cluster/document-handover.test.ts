/** A stopping member hands over its documents, or warns that it has not. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { World } from "./member-hosts.ts";

// A few microtasks pass between the admission of a change and its submission.
for (const microtasks of [0, 1, 2])
  test(`a change that began ${microtasks} microtasks before a stop is refused or reported`, async () => {
    const world = new World(1);
    const first = world.launch(0, []);
    await world.until(() => first.isReady);
    const second = world.launch(1, [0]);
    await world.until(() => second.isReady);
    const { documents, peers } = must(second.node);
    const patch = JSON.stringify([{ op: "add", path: "/a", value: 1 }]);
    await world.result(documents.patch("plan", patch, { untilFinal: true }));
    await world.pass(1_000);
    first.end("kill");
    const isAcknowledged = documents.patch("plan", patch).then(
      () => true,
      () => false,
    );
    for (let count = 0; count < microtasks; count++) await Promise.resolve();
    await world.result(peers.own.handOverDocuments());
    const hasWarned = second.warnings.join().includes("only on this node");
    assert.equal(hasWarned, await world.result(isAcknowledged));
  });
