/** The REPL in a spread cluster (docs/reference/shell.md#failover). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { ClusterMessages } from "../../../src/cli/repl/cluster-messages.ts";
import { CommandSender, interactiveTimeouts } from "../../../src/cli/repl/command-sender.ts";
import { LineRunner } from "../../../src/cli/repl/line-runner.ts";
import { responseIn } from "../../../src/client/resp/resp-responses.ts";
import { partitionOfSlot, slotOfAscii } from "../../../src/slots/slots.ts";
import { nameOn, partitions, SpreadWorld } from "../../client/spread-world.ts";
import { tokenOf } from "../../server/ports.ts";

function uuidOn(partition: number): string {
  for (let number = 1_000; ; number++) {
    const key = `0d5d3807-5fbf-4228-a657-5a091c4e${number}`;
    if (partitionOfSlot(slotOfAscii(key), partitions.length) === partition) return key;
  }
}

async function openRepl(world: SpreadWorld, host: string, token?: string) {
  const news = new ClusterMessages();
  const told: string[] = [];
  news.print = (text) => told.push(text);
  const options = { ...world.clientOptions(host), token, patience: interactiveTimeouts };
  const sender = new CommandSender(options, news);
  await sender.connected;
  const runner = new LineRunner(sender, { isTerminal: false, hasColors: false });
  const type = async (line: string): Promise<string> => {
    const result = await runner.run(Buffer.from(line));
    return "answer" in result ? String(result.answer.text) : "";
  };
  return { sender, type, told };
}

suite("the REPL in a spread cluster", () => {
  test("TRUBA.PLACEMENT lists each partition's nodes, leader first, and needs only the read role", () =>
    SpreadWorld.run(
      "abcd",
      async (world) => {
        const { sender } = await openRepl(world, "b", "reader");
        const table = responseIn(await sender.ask(["TRUBA.PLACEMENT"]));
        const nodes = partitions.map((at) => {
          const leader = world.leaderOf(at);
          const others = world.hosts.filter(
            (host) => host !== leader && !must(world.member(host).node.partitions[at]).isAbsent,
          );
          assert.equal(others.length, 2);
          const roleOf = (name: string): string => (name === leader ? "leader" : "follower");
          return [leader, ...others].map((name) => ({
            address: `${name}:1`,
            role: roleOf(name),
            name,
          }));
        });
        const version = world.member("b").node.cluster.placementVersion;
        assert.deepEqual(table, { version, partitions: 4, nodes });
      },
      { tokens: [tokenOf("reader", "read")] },
    ));

  test("record and queue commands go to the partition's leader with the token from `auth`", () =>
    SpreadWorld.run(
      "abcd",
      async (world) => {
        const { sender, type } = await openRepl(world, "a", "reader");
        for (const at of partitions) assert.equal(await type(`GET ${uuidOn(at)}`), "Not found");
        assert.equal(world.whoGot("RECORD.GET"), "abcd");
        assert.equal(await type("auth writer"), "OK");
        for (const at of partitions) {
          const key = uuidOn(at);
          assert.equal(await type(`SET ${key.toUpperCase()} a value`), "Created (3 replicas)");
          assert.equal(await type(`GET ${key}`), "a value");
          assert.equal(await type(`DELETE ${key}`), "Deleted (3 replicas)");
          assert.equal(await type(`incr ${nameOn(at)}`), "1");
          await type(`queue create ${nameOn(at)}`);
          for (const command of [
            "RECORD.SET",
            "RECORD.GET",
            "RECORD.DELETE",
            "INCR",
            "QUEUE.CREATE",
          ])
            assert.equal(world.whoGot(command), world.leaderOf(at), command);
        }
        await type("queue list COUNT 3");
        assert.equal(world.whoGot("QUEUE.LIST"), "a");
        await sender.close();
        assert.equal(world.connections, "");
      },
      { tokens: [tokenOf("reader", "read"), tokenOf("writer", "admin")] },
    ));

  test("a task stays leased when its queue gets a new leader", () =>
    SpreadWorld.run("abc", async (world) => {
      const { type } = await openRepl(world, "b");
      for (const at of partitions)
        for (const line of ["create Q LEASE 600", "push Q x", "pop Q"])
          await type(`queue ${line.replace("Q", nameOn(at))}`);
      assert.equal(world.whoGot("QUEUE.POP"), "aaaa");
      await world.grow("d");
      for (const at of partitions)
        assert.match(await type(`queue count ${nameOn(at)}`), /leased\W+1/);
      assert.equal(world.whoGot("QUEUE.COUNT"), "abcd");
    }));

  for (const fault of ["dies", "is silent", "is cut off from its cluster"])
    test(`a write goes to another node and is applied once when the leader ${fault}`, () =>
      SpreadWorld.run("abcd", async (world) => {
        const { type, told } = await openRepl(world, "a");
        const partition = world.ledElsewhere("a");
        const [key, leader] = [nameOn(partition), world.leaderOf(partition)];
        assert.equal(await type(`INCR ${key}`), "1");
        if (fault === "dies") world.kill(leader);
        else if (fault === "is silent") world.network.partitionOneWay(leader, "client");
        else world.cutOff(leader);
        assert.equal(await type(`INCR ${key}`), "2");
        assert.equal(await type(`INCR ${key}`), "3");
        assert.deepEqual(
          told.filter((text) => text.startsWith("Reconnected")),
          [],
        );
      }));

  test("a read is retried at the new leader when the old leader has no majority", () =>
    SpreadWorld.run("abcd", async (world) => {
      const { type } = await openRepl(world, "a");
      const partition = world.ledElsewhere("a");
      await type(`SET ${uuidOn(partition)} v`);
      world.cutOff(world.leaderOf(partition), partition);
      assert.equal(await type(`GET ${uuidOn(partition)}`), "v");
    }));
});
