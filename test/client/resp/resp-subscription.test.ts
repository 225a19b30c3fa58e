/** The options with which a subscription is opened. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RespLink } from "../../../src/client/resp/resp-link.ts";
import { RespSubscriptions } from "../../../src/client/resp/resp-subscription.ts";

test("a subscription keeps its options for a node that is catching up, but not for an older one", () => {
  const sent: string[] = [];
  for (const ready of [false, true]) {
    const write = (words: readonly string[]) => sent.push(words.join(" "));
    const link = { heartbeat: { level: 1, ready }, write, expect() {} } as unknown as RespLink;
    const sink = { items() {}, ended() {} };
    new RespSubscriptions(() => 4)
      .add({ words: [], credit: 1, isolates: true, cautious: true, sink })
      .send(link);
  }
  assert.deepEqual(sent, ["ISOLATES CAUTIOUS CREDIT 1", "CREDIT 1"]);
});
