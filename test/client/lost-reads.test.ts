/** A read changes nothing, so it never ends as UNKNOWNOUTCOME (P7). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { HttpChannel } from "../../src/client/http/http-channel.ts";
import { Truba } from "../../src/client/truba.ts";
import type { AnyRequest } from "../../src/protocol/verbs/requests.ts";
import { threeNodes } from "../cluster/machines.ts";
import { simulatedPair } from "./simulated-pair.ts";

const patch = [{ op: "add", path: "/a", value: 1 }] as const;
const reads: Readonly<Record<string, (db: Truba) => Promise<unknown>>> = {
  "a record read": (db) => db.records().get("key"),
  "a queue count": (db) => db.queue("default").count(),
  "a lookup of a key's nodes": (db) => db.where("key"),
  "a document read": (db) => db.document("default").get(),
  "a dry run": (db) => db.document("default").patch(patch, { dryRun: true }),
};

const fetch = async (): Promise<Response> => new Response(null, { status: 504 });

suite("a read without a response", () => {
  for (const [name, read] of Object.entries(reads)) {
    test(`${name} is retried when the connection breaks`, async () => {
      await using pair = await simulatedPair(1, { timeout: 5_000 });
      await pair.jobs();
      const answer = read(pair.db);
      pair.cut();
      await pair.clock.drive(answer);
    });

    test(`${name} fails with NOCONNECTION when the node is down`, async () => {
      await using pair = await simulatedPair(1, { timeout: 5_000 });
      await pair.jobs();
      const answer = read(pair.db);
      pair.network.host("node").kill();
      await assert.rejects(pair.clock.drive(answer), { code: "NOCONNECTION", retryable: true });
    });

    test(`${name} fails with NOCONNECTION when a proxy returns 504`, async () => {
      const clock = new SimulatedClock();
      const channel = new HttpChannel({ clock, fetch, url: "http://proxy" });
      const db = new Truba(channel, { clock, random: new SeededRandom(1) });
      await assert.rejects(clock.drive(read(db)), { code: "NOCONNECTION" });
      await clock.drive(db.close());
    });
  }

  test("without a majority, a read-only group gets NOQUORUM and a writing one UNKNOWNOUTCOME", async () => {
    const { world, a, b, c } = await threeNodes();
    const { requests } = a.node;
    const get: AnyRequest = { verb: "record.get", request: { key: "key" } };
    const set: AnyRequest = { verb: "record.set", request: { key: "key", value: Buffer.of(1) } };
    for (const machine of [b, c]) machine.kill("powerOff");
    const context = { owner: requests.openOwner() };
    await world.time.drive(
      Promise.all([
        assert.rejects(requests.atomic([get, get], context), { code: "NOQUORUM" }),
        assert.rejects(requests.atomic([get, set], context), { code: "UNKNOWNOUTCOME" }),
      ]),
    );
  });
});
