/** Workers that start, or go on, while their node is not ready. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../../src/base/errors.ts";
import { Truba } from "../../../src/client/truba.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import { SpreadWorld } from "../spread-world.ts";

suite("a worker whose node is not ready", () => {
  for (const when of ["before it connects", "during a step"])
    test(`does not fail a run for the feature level of a node that catches up ${when}`, (t) =>
      SpreadWorld.run("a", async (world) => {
        const { node } = world.member("a");
        const whileBehind = <T>(ask: () => Promise<T>): Promise<T> => {
          t.mock.getter(node.requests, "level", () => 1);
          t.mock.getter(node.peers.own, "unreadiness", () => new TrubaError("LOADING", "behind"));
          return ask().finally(() => t.mock.restoreAll());
        };
        const connect = () => world.connect("a");
        const { db, refresh } = await (when === "during a step" ? connect() : whileBehind(connect));
        const runs = db.workflows("w");
        runs.work({ onError() {} }, async (ctx) => {
          if (when === "during a step") await ctx.step("slow", () => whileBehind(refresh));
          return ctx.scope("payment", (inner) => inner.step("pay", () => 7));
        });
        assert.equal(await runs.result((await runs.start()).id), 7);
      }));

  test("repeats a definition whose answer was lost before the disk filled", (t) =>
    SpreadWorld.run("a", async (world) => {
      const channel = new LocalChannel(world.member("a").node, world.clock, async () => {});
      const codes: ("UNKNOWNOUTCOME" | "DISKFULL")[] = ["UNKNOWNOUTCOME"];
      const refuse = () => Promise.reject(new TrubaError(codes.pop() ?? "DISKFULL", "refused"));
      t.mock.method(channel, "call", refuse, { times: 2 });
      const runs = new Truba(channel, world).workflows("w");
      runs.work({ onError() {} }, async () => 7);
      await world.pass(5_000);
      assert.equal(await runs.result((await runs.start()).id), 7);
    }));
});
