/**
 * Records on one node, through the library and the line protocol. These cases include the
 * acceptance checks of Warehouse 13.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { connect } from "../../src/index.ts";
import { TestNode } from "./test-node.ts";
import { open } from "../support/engine.ts";
import { TestServer } from "../server/test-server.ts";
import { LossyProxy } from "./lossy-proxy.ts";
import { Place } from "./place.ts";

const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";
const comb = `'{"name": "Chapayev's Mustache comb"}'`;

suite("records in the library", () => {
  test("a set that is retried after a lost response still reports that it created the record", async () => {
    await using node = await TestNode.start();
    await using proxy = await LossyProxy.before(node.address);
    await using db = await connect(proxy.address);
    proxy.loseAnswerTo(key);
    const { created, version } = await db.records().set(key, comb);
    assert.equal(proxy.lost, 1);
    assert.equal(created, true, "not Updated: the second attempt is the same write");
    assert.equal((await db.records().get(key))?.version, version);
  });

  test("acknowledged sets and deletes persist across a restart", async () => {
    using place = new Place();
    const other = crypto.randomUUID();
    {
      await using db = await open(place.data);
      await db.records().set(key, comb);
      await db.records().set(other, "x");
      await db.records().delete(other);
    }
    for (const data of [place.data, place.killed()]) {
      await using db = await open(data);
      const found = await db.records().get(key);
      assert.equal(found?.text(), comb);
      assert.equal(await db.records().get(other), undefined);
    }
  });

  test("a get returns the value of the latest set", async () => {
    await using db = await open({ memory: true });
    for (let i = 0; i < 50; i++) {
      await db.records().set(key, String(i));
      const found = await db.records().get(key);
      assert.equal(found?.text(), String(i));
    }
  });
});

suite("records over the line protocol", () => {
  test("the line protocol reproduces Warehouse's transcript (§4.2) with one replica", async () => {
    await using server = await TestServer.start();
    const client = server.connect();
    const story: readonly [string, string][] = [
      [`SET 12345 ${comb}`, "Error: Key is not a proper UUID4"],
      [`SET ${key} ${comb}`, "Created (1 replicas)"],
      [`GET ${key}`, comb],
      [`DELETE ${key}`, "Deleted (1 replicas)"],
      [`GET ${key}`, "Not found"],
    ];
    for (const [command, answer] of story)
      assert.equal(await client.ask(`${command}\n`), `${answer}\n`, command);
  });

  test("HEARTBEAT warns every client when the replication factor exceeds the cluster size", async () => {
    await using server = await TestServer.start({ replicationFactor: 3, gateway: false });
    for (const client of [server.connect(), server.connect()]) {
      const answer = await client.ask("HEARTBEAT\n");
      const { replicationFactor, nodes, warning } = JSON.parse(answer) as {
        replicationFactor: number;
        nodes: unknown[];
        warning: string;
      };
      assert.equal(replicationFactor, 3);
      assert.equal(nodes.length, 1);
      assert.equal(warning, "cluster size (1) is smaller than a replication factor (3)!");
    }
  });

  test("the line protocol accepts only canonical version 4 UUIDs as keys (§4.4)", async () => {
    await using server = await TestServer.start();
    const client = server.connect();
    const wrong = [
      "12345",
      "0d5d3807-5fbf-1228-a657-5a091c4e497f",
      "0d5d3807-5fbf-4228-c657-5a091c4e497f",
      "{0d5d3807-5fbf-4228-a657-5a091c4e497f}",
      "urn:uuid:0d5d3807-5fbf-4228-a657-5a091c4e497f",
      "0d5d38075fbf4228a6575a091c4e497f",
    ];
    for (const each of wrong) {
      const answer = await client.ask(`SET ${each} x\n`);
      assert.equal(answer, "Error: Key is not a proper UUID4\n", each);
    }
  });
});
