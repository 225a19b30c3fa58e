/** Reads at a follower are linearizable by default, local on request, and always in order. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { HttpPort } from "../../src/server/http/http-port.ts";
import { withFollower } from "./member-clients.ts";
import { request } from "./test-server.ts";

suite("reads at a follower", () => {
  test("P2: an isolated follower serves only local reads and never reports a key as missing", () =>
    withFollower(async ({ follower, leader, cluster }) => {
      await leader.ask("SET a old; QUEUE.CREATE known");
      follower.host.cutOff = true;
      await leader.ask("SET a new; SET b new");
      assert.equal(await follower.ask("READONLY; GET a; DBSIZE", 0), "+OK old :1");
      assert.match(await follower.ask("QUEUE.STATS known", 0), /known/);
      for (const miss of ["GET b", "MGET a b", "EXISTS b", "QUEUE.STATS other"])
        assert.match(await follower.ask(`${miss}; GET a`, 6_000), /^-NOQUORUM .* old$/);
      assert.match(await follower.ask("READWRITE; GET a", 6_000), /^\+OK -NOQUORUM/);
      follower.host.cutOff = false;
      await cluster.pass(limits.peerRedialMaxMs + limits.peerSilenceMaxMs);
      follower.host.cutOff = true;
      await leader.ask("SET c new");
      follower.host.cutOff = false;
      assert.equal(await follower.ask("READONLY; GET b; GET c; GET d", 2_000), "+OK new new $-1");
    }));

  test("P2: a read at a follower sees the connection's earlier writes but not its later ones", () =>
    withFollower(async ({ follower }) => {
      for (const mode of ["READWRITE", "READONLY"]) {
        const said = await follower.ask(`${mode}; SET a 1; GET a; SET a 2; GET a; DEL a; GET a`);
        assert.equal(said, "+OK +OK 1 +OK 2 :1 $-1");
      }
    }));

  test("P2: a subscription at a follower finds a queue that was just created at the leader", () =>
    withFollower(async ({ follower, leader }) => {
      await follower.ask("HELLO 3");
      follower.host.cutOff = true;
      await leader.ask("QUEUE.CREATE fresh");
      follower.host.cutOff = false;
      assert.equal(await follower.ask("QUEUE.SUBSCRIBE fresh CREDIT 1", 2_000), ":1");
    }));

  test("a follower serves a pipeline of reads with one round trip and one socket write", () =>
    withFollower(async ({ follower, cluster }) => {
      follower.wire.send(request("GET", "a").repeat(100));
      await cluster.pass(5);
      assert.deepEqual(follower.wire.writes, ["$-1\r\n".repeat(100)]);
    }));

  test("P2: HTTP reads at a follower are local only with ?consistency=local", () =>
    withFollower(async ({ follower: { context, host }, leader, cluster }) => {
      await leader.ask("SET a old; QUEUE.CREATE known");
      host.cutOff = true;
      const { access } = context;
      const port = new HttpPort({ context, access, origins: [], processMetrics: false });
      const app = port.injectable({ host: "127.0.0.1", port: 8080 });
      const statusOf = async (path: string): Promise<number> => {
        const statuses: number[] = [];
        void app.inject(`/v1/${path}`).then(({ statusCode }) => statuses.push(statusCode));
        while (statuses[0] === undefined) await cluster.pass(500);
        return statuses[0];
      };
      for (const path of ["records/a", "records", "queues/known"]) {
        assert.equal(await statusOf(`${path}?consistency=local`), 200, path);
        assert.equal(await statusOf(path), 503, path);
      }
      assert.equal(await statusOf("queues/other/tasks?credit=1"), 503);
      assert.equal(await statusOf("records/b?consistency=local"), 503);
      assert.equal(await statusOf("records/a?consistency=near"), 400);
      await app.close();
    }));
});
