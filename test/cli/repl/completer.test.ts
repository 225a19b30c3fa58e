/** Tab completion in the REPL. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Completer } from "../../../src/cli/repl/completer.ts";
import type { RespReply } from "../../../src/protocol/resp/resp-reply.ts";

suite("completion", () => {
  const asked: string[] = [];
  const node = (words: readonly string[]): Promise<RespReply> => {
    asked.push(words.join(" "));
    if (words[0] === "DOC.LIST")
      return Promise.resolve(
        new Map([[Buffer.from("names"), [Buffer.from("default"), Buffer.from("design")]]]),
      );
    if (words[0] === "WORKFLOW.DEFINITIONS") {
      const workflow = new Map([[Buffer.from("workflow"), Buffer.from("shipping")]]);
      return Promise.resolve(new Map([[Buffer.from("workflows"), [workflow]]]));
    }
    const isQueues = words[0] === "QUEUE.LIST";
    const items = (isQueues ? ["emails", "errors"] : ["order"]).map((name): RespReply => {
      return new Map([[Buffer.from(isQueues ? "queue" : "kind"), Buffer.from(name)]]);
    });
    return Promise.resolve(new Map([[Buffer.from(isQueues ? "queues" : "kinds"), items]]));
  };
  const offered = async (line: string, completer = new Completer(node)): Promise<string> => {
    const { words, replaces } = await completer.complete(line);
    return `${replaces}: ${words.map((word) => word.trimEnd()).join(" ")}`;
  };

  for (const [line, expected] of [
    [
      "",
      ": SET GET DELETE WHERE INCR DECR INCRBY DECRBY record queue session workflow schedule definition doc help auth consistency heartbeat exit quit",
    ],
    ["q", "q: queue quit"],
    ["se", "se: SET session"],
    [
      "QUEUE.P",
      "QUEUE.P: QUEUE.PUSH QUEUE.PUSHMANY QUEUE.PUSHBATCH QUEUE.POP QUEUE.PROGRESS QUEUE.PEEK QUEUE.PURGE QUEUE.PAUSE",
    ],
    ["record ", ": set delete get"],
    ["queue pu", "pu: push pushmany pushbatch purge"],
    ["  queue   pu", "pu: push pushmany pushbatch purge"],
    ["help queue pu", "pu: push pushmany pushbatch purge"],
    ["help se", "se: SET session"],
    ["queue push ", ": emails errors"],
    ["QUEUE.PUSH er", "er: errors"],
    ["queue push emails ", ": "],
    [
      "queue push emails hello ",
      ": PRIORITY DELAY EXPIRE DEDUP AT GROUP TRACEPARENT NAME MAXDELIVERIES BACKOFF BACKOFFMAX METADATA KEEPDONE KEEPDONEFOR KEEPDONECOUNT KEEPDEAD KEEPDEADFOR KEEPDEADCOUNT KEY IFEXISTS DEDUPFOR DEDUPUNTILEND DEDUPEXTEND DEDUPREPLACE",
    ],
    ["queue push emails hello d", "d: DELAY DEDUP DEDUPFOR DEDUPUNTILEND DEDUPEXTEND DEDUPREPLACE"],
    [
      "queue push emails hello DELAY 5 d",
      "d: DEDUP DEDUPFOR DEDUPUNTILEND DEDUPEXTEND DEDUPREPLACE",
    ],
    ["queue push emails hello DELAY ", ": "],
    ["queue create emails TYPE ", ": fifo priority range"],
    ["queue create emails DEADLETTER em", "em: emails"],
    ["queue nack emails 1 2 ", ": DELAY UNCOUNTED REASON DEAD STACK"],
    ["queue nack emails 1 2 UNCOUNTED ", ": DELAY REASON DEAD STACK"],
    ["session new o", "o: order"],
    ["session list STATE s", "s: stored"],
    ["workflow get s", "s: shipping"],
    ["doc patch des", "des: design"],
    ["DOC.GET default ", ": AT"],
    ["doc history default VERDICT ", ": ok rejected"],
    ["queue nothing ", ": "],
    ["SET ", ": "],
  ] as const) {
    test(`Tab after ${JSON.stringify(line)} offers ${JSON.stringify(expected)}`, async () => {
      assert.equal(await offered(line), expected);
    });
  }

  test("queue names are cached between completions", async () => {
    const completer = new Completer(node);
    asked.length = 0;
    await offered("queue push ", completer);
    await offered("queue push e", completer);
    assert.deepEqual(asked, ["QUEUE.LIST COUNT 1000"]);
  });

  test("completion waits at most half a second for a slow or dead node, then offers no names", async (t) => {
    const gone = new Completer(() => Promise.reject(new Error("gone")));
    assert.equal(await offered("queue push ", gone), ": ");
    const silent = new Completer(() => new Promise(() => {}));
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const offer = offered("queue push ", silent);
    await new Promise(setImmediate);
    t.mock.timers.tick(500);
    assert.equal(await Promise.race([offer, new Promise(setImmediate)]), ": ");
  });
});
