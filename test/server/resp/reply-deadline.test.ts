/** A write without a request id gets its reply before a Redis client resends it, in virtual time. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { detached } from "../../../src/machines/owner.ts";
import { type Machine, Machines, emptyCluster } from "../../cluster/machines.ts";
import { keyOf } from "../../support/numbered.ts";
import { type MemberClient, MemberClients } from "../member-clients.ts";
import { request } from "../test-server.ts";

const limitMs = 4_000;
const stallMs = 6_000;

/** Shortens each error to its code. */
function codes(said: string): string {
  return said.replaceAll(/(-[A-Z]{5,}) .*?(?= [-+:*][A-Z\d]|$)/g, "$1");
}

async function clientsOf(cluster: Machines, host: Machine, slow: readonly Machine[]) {
  const clients = new MemberClients(cluster);
  const client = await clients.connect(host);
  await client.ask("QUEUE.CREATE jobs; QUEUE.PUSH jobs first; SET a old");
  await client.ask("SESSION.CREATEKIND order; SESSION.NEW order DATA x AFTER 0");
  const setSyncs = (ms: number): void => slow.forEach((each) => (each.syncMs = ms));
  return Object.assign(clients, {
    client,
    /** Sends the commands while a sync stalls. Returns the replies that arrive within the limit. */
    async askInStall(commands: string, asker: MemberClient = client): Promise<string> {
      setSyncs(stallMs);
      const said = await asker.ask(commands, limitMs);
      setSyncs(0);
      return codes(said);
    },
    /** Returns the replies that arrive until the stall is over. */
    later: async () => (await client.ask("PING", 2 * stallMs)).replace(/ ?\+PONG$/, ""),
    /** The attempts that the first task and the session have used, if both can be delivered. */
    async usedAttempts(): Promise<(number | undefined)[]> {
      const { requests } = host.node;
      const how = { owner: detached };
      const popped = requests.call("queue.pop", { queue: "jobs" }, how);
      const taken = requests.call("session.take", { kinds: ["order"] }, how);
      const [{ tasks }, { sessions }] = await cluster.time.drive(Promise.all([popped, taken]));
      return [tasks[0]?.deliveries, sessions[0]?.repeats].map((number) => number && number - 1);
    },
  });
}

async function slowDisk() {
  const cluster = new Machines();
  const host = await cluster.machine("a").start({ partitions: 1 });
  return clientsOf(cluster, host, [host]);
}

async function slowFollowers() {
  const cluster = await emptyCluster();
  const leader = await cluster.leader();
  return clientsOf(cluster, leader, cluster.others(leader));
}

async function slowHost() {
  const cluster = new Machines();
  const never = { rebalanceAfterMs: 86_400_000, deadAfterMs: 3_600_000 };
  const options = { placement: "spread", partitions: 2, cluster: never } as const;
  const host = await cluster.machine("a").start({ ...options, replicationFactor: 1 });
  const gateway = await cluster.join("b", options);
  await cluster.pass(2_000);
  assert.equal(gateway.node.replicas.length, 0);
  return clientsOf(cluster, gateway, [host]);
}

for (const [where, start] of [
  ["a slow disk", slowDisk],
  ["slow followers", slowFollowers],
  ["a slow host of a forwarded write", slowHost],
] as const)
  suite(`P7: the deadline of a write, with ${where}`, () => {
    test("each write of a pipeline gets UNKNOWNOUTCOME in order, and is applied once", async () => {
      await using it = await start();
      const writes =
        "INCR n; PING; MULTI; INCR n; EXEC; DEL a b; QUEUE.PUSH jobs x; QUEUE.CREATE q";
      assert.equal(
        await it.askInStall(writes),
        `-UNKNOWNOUTCOME +PONG +OK +QUEUED${" -UNKNOWNOUTCOME".repeat(4)}`,
      );
      assert.equal(await it.later(), "");
      assert.equal(await it.client.ask("GET n; EXISTS a; INCR n"), "2 :0 :3");
    });

    for (const isClosed of [false, true])
      test(`a late pop or take gives its items back uncounted${isClosed ? ", also after its client has left" : ""}`, async () => {
        await using it = await start();
        const other = await it.connect(it.client.host);
        const taking = await it.connect(it.client.host);
        assert.equal(await it.askInStall("SESSION.TAKE order", taking), "-UNKNOWNOUTCOME");
        if (isClosed) taking.wire.hangUp();
        await it.later();
        assert.equal(await it.askInStall("QUEUE.POP jobs", other), "-UNKNOWNOUTCOME");
        if (isClosed) other.wire.hangUp();
        await it.later();
        assert.deepEqual(await it.usedAttempts(), [0, 0]);
      });
  });

suite("P7: the deadline of a write", () => {
  test("a document change and a write of the line protocol have it too", async () => {
    await using it = await slowDisk();
    const line = await it.connect(it.client.host);
    line.wire.send(`SET ${keyOf(1)} x\n`);
    assert.equal(await it.askInStall("DOC.PUT default 1"), "-UNKNOWNOUTCOME");
    assert.equal(await it.later(), "");
    line.wire.send(`SET ${keyOf(2)} x\n`);
    await it.askInStall("PING");
    assert.match(line.wire.take(), /^Error: the write was not confirmed within 4 s.*\n.*\n$/);
  });

  test("writes that wait for capacity get OVERLOADED, and are never applied", async () => {
    await using it = await slowDisk();
    const { load, requests } = it.client.host.node;
    const writes = ["INCR n", "QUEUE.POP jobs", "MULTI; INCR n; EXEC"];
    load.operations += limits.pipelineMaxOperations + 1;
    const said = [];
    for (const first of writes)
      said.push(codes(await it.client.ask(`${first}; DEL a; DOC.PUT default 1; PING`, limitMs)));
    load.operations -= limits.pipelineMaxOperations + 1;
    requests.capacity.serve();
    const refused = `${"-OVERLOADED ".repeat(3)}+PONG`;
    assert.deepEqual(said, [refused, refused, `+OK +QUEUED ${refused}`]);
    assert.equal(await it.client.ask("SET b x; GET n; GET a"), "+OK $-1 old");
  });

  test("a forwarded read does not hold up the replies of its pipeline", async () => {
    await using it = await slowHost();
    const { cluster, client } = it;
    // The host still counts as reachable, but its answers come late.
    cluster.network.drawLatencyMs = () => 2_400;
    const said = await client.ask("GET a; GET b; SET a new; GET a", limitMs);
    cluster.network.drawLatencyMs = () => 1;
    assert.equal(codes(said), "-NOQUORUM -NOQUORUM -OVERLOADED -NOQUORUM");
    assert.equal(await client.ask("GET a; GET b; GET a", 2 * stallMs), "old $-1 old");
  });

  for (const [who, commands, reply] of [
    ["a write with a request id", "INCR n REQUEST id-1", /^:1$/],
    ["a group with a request id", "MULTI; REQUEST id-1; INCR n; EXEC", /^\*2 \+OK :1$/],
    ["a blocking pop", "QUEUE.POP jobs WAIT 60", /first/],
    ["a purge", "QUEUE.PURGE jobs", /:1$/],
    ["the library's write", "CLIENT SETINFO LIB-NAME truba; INCR n", /^:1$/],
  ] as const)
    test(`${who} waits for its outcome`, async () => {
      await using it = await slowDisk();
      await it.client.ask("SET a new", 1);
      assert.doesNotMatch(await it.askInStall(commands), /-/);
      assert.match(await it.later(), reply);
    });

  test("the time behind a blocking pop does not count", async () => {
    await using it = await slowFollowers();
    const commands = "INCR n; QUEUE.POP default WAIT 9; GET n; INCR n; GET n";
    assert.equal(await it.client.ask(commands, 8_000), ":1");
    assert.match(await it.later(), /\*0 1 :2 2$/);
  });

  test("a lone read has none", async () => {
    await using it = await slowHost();
    it.cluster.network.drawLatencyMs = () => 2_400;
    assert.equal(await it.client.ask("GET a", limitMs), "");
    it.cluster.network.drawLatencyMs = () => 1;
    assert.equal(await it.later(), "old");
  });

  test("a leader without a quorum answers in time, and gives back what it pops later", async () => {
    await using it = await slowFollowers();
    const { cluster, client } = it;
    const taking = await it.connect(client.host);
    const follower = must(cluster.others(client.host)[0]);
    for (const each of cluster.others(client.host)) each.kill();
    taking.wire.send(request("SESSION.TAKE", "order"));
    const said = await client.ask("QUEUE.POP jobs; INCR n", limitMs);
    assert.equal(codes(said), "-UNKNOWNOUTCOME -UNKNOWNOUTCOME");
    assert.equal(codes(taking.wire.take().trim()), "-UNKNOWNOUTCOME");
    await cluster.pass(2_000);
    await follower.startAgain();
    await cluster.pass(5_000);
    assert.equal(await client.ask("GET n"), "1");
    assert.deepEqual(await it.usedAttempts(), [0, 0]);
  });
});
