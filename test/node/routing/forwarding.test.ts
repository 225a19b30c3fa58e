import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import type { Outcome } from "../../../src/machines/outcome.ts";
import { detached } from "../../../src/machines/owner.ts";
import { pluck, refusal } from "../../support/checks.ts";
import { kinds } from "../requests/requests-world.ts";
import { GatewayWorld, counted } from "./gateway-world.ts";

const valueOf = (key: string): Buffer => Buffer.alloc(1_000_000, key);
const isAnswered = (answers: Outcome[]) => () => answers.every(({ kind }) => kind !== "done");

describe("a node without a replica", () => {
  it("a gateway forwards writes, groups and reads to its host", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 });
    await world.at("b").set("key", "one");
    assert.equal(await world.at("a").get("key"), "one");
    const group = world.at("b").node.requests.atomic(
      [
        { verb: "record.set", request: { key: "key", value: Buffer.from("two") } },
        { verb: "record.get", request: { key: "key" } },
      ],
      { owner: detached },
    );
    const [, read] = await world.time.drive(group);
    assert.equal(String(Reflect.get(must(read), "value")), "two");
    assert.equal(await world.at("b").get("key"), "two");
  });

  it("a gateway forwards more writes than its window, and a response larger than a frame", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 });
    const { requests, load } = world.at("b").node;
    const keys = Array.from({ length: 11 }, (_, at) => `key${at}`);
    const context = { owner: detached };
    const sets = keys.map((key) =>
      requests.call("record.set", { key, value: valueOf(key) }, context),
    );
    assert.ok(load.bytes > 2 * limits.forwardWindowBytes);
    await world.time.drive(Promise.all(sets));
    assert.deepEqual([load.bytes, load.operations], [0, 0]);
    const gets = keys.map((key) => ({ verb: "record.get", request: { key } }) as const);
    const read = await world.time.drive(requests.atomic(gets, context));
    assert.ok(keys.every((key, at) => valueOf(key).equals(Reflect.get(must(read[at]), "value"))));
  });

  it("forwarded writes are applied once and in order while the leader changes", async () => {
    await using world = await GatewayWorld.open({ hosts: 3 });
    const answers: Outcome[] = [];
    for (const machine of world.all) machine.syncMs = 30;
    for (let round = 0; round < 600; round++) {
      world.increment("d", answers);
      if (round % 100 === 50) {
        const group = must((await world.leader()).node.raftGroups[0]);
        const other = group.raft.configuration.voters.find((id) => id !== group.replica);
        group.transferLeadership(must(other));
      }
      await world.pass(5);
    }
    await world.within(5_000, isAnswered(answers));
    assert.deepEqual(answers, counted(600));
  });

  for (const hosts of [1, 3] as const)
    it(`a gateway loses no response when one of ${hosts} hosts restarts gracefully`, async () => {
      await using world = await GatewayWorld.open({ hosts });
      const host = await world.leader();
      const answers: Outcome[] = [];
      const load = (): void => {
        world.increment(hosts === 1 ? "b" : "d", answers);
        if (answers.length < 500) world.time.after(0.2, load);
      };
      load();
      await world.pass(20);
      await world.time.drive(host.node.drain());
      assert.ok(host.node.routing.hosting.isIdle, "a stop could cut off the last answers");
      await host.restart("stop");
      await world.within(5_000, () => answers.length === 500 && isAnswered(answers)());
      assert.deepEqual(answers, counted(500));
    });

  it("a gateway reports UNKNOWNOUTCOME when its link breaks, and does not resend the write", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 });
    const answers: Outcome[] = [];
    world.at("a").syncMs = 50;
    await world.at("a").set("slow", "disk");
    world.increment("b", answers);
    await world.pass(10);
    world.network.cut("a", "b");
    await world.within(4_000, isAnswered(answers));
    assert.equal(answers[0]?.kind === "error" && answers[0].code, "UNKNOWNOUTCOME");
    await world.pass(2_000);
    assert.equal(await world.at("b").get("n"), "1");
  });

  it("a gateway without a host returns NOQUORUM, never an empty result, and then recovers", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 }, { kinds });
    await world.at("b").set("key", "value");
    await world.call("b", "queue.create", { queue: "q" });
    world.at("a").kill();
    await world.pass(100);
    const { requests } = world.at("b").node;
    const context = { owner: requests.openOwner() };
    const calls = [
      requests.call("record.get", { key: "key" }, context),
      requests.call("record.get", { key: "key" }, { ...context, consistency: "local" }),
      requests.call("record.set", { key: "key", value: Buffer.from("lost") }, context),
      requests.call("queue.list", {}, context),
      requests.call("session.list", {}, context),
      requests.call("schedule.list", {}, context),
      requests.call("queue.pop", { queue: "q", waitMs: 10 }, context),
      requests.call("session.take", { kinds: ["job"] }, context),
    ];
    const errors = await world.time.drive(Promise.all(calls.map((call) => refusal(call))));
    assert.deepEqual(new Set(errors.map(({ code }) => code)), new Set(["NOQUORUM"]));
    await world.at("a").startAgain();
    await world.pass(1_000);
    assert.equal(await world.at("b").get("key"), "value");
  });

  it("a forwarded purge drops more tasks than one operation can, but none pushed after it", async () => {
    await using world = await GatewayWorld.open({ hosts: 1 });
    await world.call("b", "queue.create", { queue: "q" });
    const payloads = Array.from({ length: 1_000 }, () => Buffer.from("old"));
    for (let i = 0; i < 3; i++) await world.call("b", "queue.pushmany", { queue: "q", payloads });
    const { requests } = world.at("b").node;
    const purge = requests.call("queue.purge", { queue: "q" }, { owner: detached });
    await world.call("b", "queue.push", { queue: "q", payload: Buffer.from("new") });
    assert.equal((await world.time.drive(purge)).count, 3_000);
    const { tasks } = await world.call("b", "queue.pop", { queue: "q", count: 10 });
    assert.deepEqual(
      tasks.map(({ payload }) => String(payload)),
      ["new"],
    );
  });

  it("a gateway keeps waiting for an event at another host when its host dies", async () => {
    await using world = await GatewayWorld.open({ hosts: 3 });
    await world.call("d", "queue.create", { queue: "q", keepMs: 60_000 });
    const { task } = await world.call("d", "queue.push", { queue: "q", payload: Buffer.from("x") });
    const { requests } = world.at("d").node;
    const context = { owner: detached };
    const waits = Promise.all([
      requests.call("queue.task", { queue: "q", task, waitMs: 30_000 }, context),
      requests.call("queue.events", { queue: "q", waitMs: 30_000 }, context),
    ]);
    await world.pass(100);
    (await world.leader()).kill();
    await world.pass(1_000);
    await world.call("d", "queue.cancel", { queue: "q", task });
    const [{ state }, { events }] = await world.time.drive(waits);
    assert.deepEqual([state, pluck(events, "type")], ["cancelled", ["cancelled", "empty"]]);
  });
});
