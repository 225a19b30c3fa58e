/** Odd values in every field of every verb have the same outcome on all three transports. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import { NodeNetwork } from "../../src/base/network/node-network.ts";
import { shown } from "../../src/base/shown-value.ts";
import { SystemRandom } from "../../src/base/system-random.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { parseAddress } from "../../src/base/network/addresses.ts";
import { Caller } from "../../src/client/caller.ts";
import type { Channel } from "../../src/protocol/channel.ts";
import { session } from "../../src/client/definitions.ts";
import { withFieldTypes } from "../../src/client/given-request.ts";
import { HttpChannel } from "../../src/client/http/http-channel.ts";
import { RespChannel } from "../../src/client/resp/resp-channel.ts";
import { LocalChannel } from "../../src/node/local-channel.ts";
import type { FieldFacts } from "../../src/protocol/verbs/field.ts";
import { checkedRequest } from "../../src/protocol/verbs/request-check.ts";
import { verbNames, verbs } from "../../src/protocol/verbs/verbs.ts";
import { TestNode } from "./test-node.ts";
import { type Way, ways } from "./ways.ts";

/** No small positive numbers: as ids and durations, their outcome would depend on timing. */
const oddValues: readonly unknown[] = [
  [undefined, null, true, false, {}, [], [null], ["a,b"], () => 1, new Date(0), Buffer.of(0xff)],
  [0, -1, 1.5, 2 ** 31, 2 ** 53 - 1, 2 ** 53, Number.NaN, Infinity, 5n, 2n ** 63n],
  ["", "5", "none", "request", "a b", "ж", "\n", "..", "\ud800", "x".repeat(1_000)],
].flat();

/** Fields that a verb needs besides its required ones. */
const extras: Readonly<Record<string, object>> = {
  schedules: { queue: "emails" },
  "queue.cancel": { task: 16_000 },
  "queue.move": { task: 16_000 },
  "queue.task": { task: 16_000 },
  "schedule.create": { cron: "0 3 1 1 *" },
  // No worker answers, and one of the two ends the wait if the other has an odd value.
  "workflow.ask": { waitMs: 0, timeoutMs: 1 },
  "workflow.carry": { index: 0 },
};

function validValue({ type, example, item }: FieldFacts): unknown {
  if (type === "bytes") return Buffer.from("1");
  if (type === "leases") return [{ task: 1e9, lease: 1 }];
  if (item !== undefined) return [validValue(item)];
  return type === "count" ? 16_000 : (example ?? "a");
}

/** Every verb's valid request, with each odd value in each field. */
const cases = verbNames.flatMap((verb) => {
  const { fields, group } = verbs[verb];
  const required = fields.filter(({ optional }) => optional !== true);
  const entries = required.map((field) => [field.name, validValue(field)]);
  const valid = { ...Object.fromEntries(entries), ...extras[group], ...extras[verb] };
  checkedRequest(verb, valid);
  return fields.flatMap((field) =>
    oddValues.map((value) => ({
      title: `${verb} ${field.name}: ${shown(value)}`,
      verb,
      request: { ...valid, [field.name]: value },
    })),
  );
});

const parts = { clock: new SystemClock(), random: new SystemRandom(), timeoutMs: 60_000 };

async function channelTo(node: TestNode, way: Way): Promise<Channel> {
  if (way === "in process") return new LocalChannel(node.node, parts.clock, async () => {});
  const channel =
    way === "over HTTP"
      ? new HttpChannel({ ...parts, fetch, url: await node.httpUrl(), others: [] })
      : new RespChannel({
          ...parts,
          network: new NodeNetwork(),
          addresses: [parseAddress(node.address)],
        });
  await channel.ready();
  return channel;
}

/** Sends all cases to a new node, and returns "ok" or the error code for each. */
async function outcomesOf(way: Way, { skipsCaller = false } = {}): Promise<string[]> {
  const node = await TestNode.start({ sessions: [session("checkout")] });
  const channel = await channelTo(node, way);
  const caller = new Caller({ ...parts, channel });
  const outcomes: string[] = [];
  try {
    for (const [i, { verb, request }] of cases.entries()) {
      if (verb !== cases[i - 1]?.verb) {
        await caller.call("queue.delete", { queue: "emails" });
        await caller.call("queue.create", { queue: "emails", keepMs: 3_600_000 });
        await caller.call("workflow.define", { workflow: "order" });
      }
      const send = async () =>
        skipsCaller
          ? channel.call(verb, withFieldTypes(verb, request))
          : caller.call(verb, request);
      outcomes.push(await send().then(() => "ok", codeOf));
    }
    return outcomes;
  } finally {
    await channel.close();
    await node.stop();
  }
}

function codeOf(error: unknown): string {
  return error instanceof TrubaError ? error.code : `INTERNAL ${String(error)}`;
}

suite("odd values in requests", () => {
  test("each field of each verb gets the same outcome on every transport, and from the node's own check", async () => {
    const all = await Promise.all([
      ...ways.map((way) => outcomesOf(way)),
      outcomesOf("in process", { skipsCaller: true }),
    ]);
    const wrong = cases.flatMap(({ title }, i) => {
      const outcomes = all.map((each) => each[i]);
      const isRight = new Set(outcomes).size === 1 && !outcomes.join().includes("INTERNAL");
      return isRight ? [] : `${title} gives ${outcomes.join(", ")}`;
    });
    assert.deepEqual(wrong, []);
    const outcomeOf = (title: string) => all[0]?.[cases.findIndex((one) => one.title === title)];
    assert.equal(outcomeOf("queue.push dedup: null"), "ok");
    assert.equal(outcomeOf("queue.push dedup: true"), "BADVALUE");
    assert.equal(outcomeOf("queue.push queue: null"), "BADQUEUENAME");
    assert.equal(outcomeOf('queue.push queue: "none"'), "NOQUEUE");
    assert.equal(outcomeOf("session.turn records: a list of 0"), "NOSESSION");
    assert.equal(outcomeOf("session.list count: 2147483648"), "ok");
  });

  test("a command or group that fails to encode does not disturb the other calls of its connection", async (t) => {
    const node = await TestNode.start({});
    const channel = await channelTo(node, "over RESP");
    t.after(() => channel.close().then(() => node.stop()));
    const good = { verb: "record.set", request: { key: "k", value: Buffer.from("v") } } as const;
    const bad = { verb: "record.set", request: { key: "k", value: 7 as never } } as const;
    const settled = await Promise.allSettled([
      channel.call(good.verb, good.request),
      channel.call(good.verb, good.request, { requestId: 17 as never }),
      channel.atomic([good, bad]),
      channel.call(good.verb, good.request),
    ]);
    assert.deepEqual(
      settled.map(({ status }) => status),
      ["fulfilled", "rejected", "rejected", "fulfilled"],
    );
  });
});
