/**
 * Plays the golden transcripts in test/server/transcripts/, with whole requests and byte by byte
 * (docs/reference/commands.md).
 */
import assert from "node:assert/strict";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { type KindSettings, kindDefaults } from "../../src/machines/sessions/kinds.ts";
import { isGatewayRun, notThroughGateway } from "../support/tested-node.ts";
import { TestServer } from "./test-server.ts";
import { type Play, playTranscript } from "./transcript.ts";

// @inputs test/server/transcripts/

/** The session kinds that the transcripts use. */
const kinds: readonly KindSettings[] = [
  {
    ...kindDefaults,
    name: "payment",
    number: 1,
    delayMs: 5_000,
    spreadMs: 0,
    maxRepeats: 2,
    maxBytes: 20,
  },
  { ...kindDefaults, name: "mail", number: 2, spreadMs: 0 },
];

const folder = join(import.meta.dirname, "transcripts");
const rewrite = process.env["TRUBA_REWRITE_TRANSCRIPTS"] === "1";
const files = readdirSync(folder).filter((file) => file.endsWith(".txt"));

/** Requests whose replies describe the members or this node, and therefore differ at a gateway. */
const aboutNodes =
  /^[a-z]*> (HEARTBEAT$|WAIT 1 100|LASTSAVE|"PEER |CLUSTER (SLOTS|SHARDS|NODES|INFO|MYID)).*\n([a-z]*< .*\n)*/gm;

/** Masks the times after a restart, because a gateway needs time to find its host again. */
function withoutLateTimes(text: string): string {
  return text.replace(/^@restart$[^]*/m, (rest) =>
    rest.replaceAll(/^[a-z]*< .*/gm, (answer) => answer.replaceAll(/\b\d{12,13}\b/g, "TIME")),
  );
}

/** Plays a transcript and returns the actual and the expected text. */
async function play(golden: string, how: Play, gateway = isGatewayRun) {
  const wanted = gateway ? golden.replaceAll(aboutNodes, "") : golden;
  await using server = await TestServer.start({ kinds, gateway });
  const text = await playTranscript(wanted, server, how);
  return gateway
    ? ([withoutLateTimes(text), withoutLateTimes(wanted)] as const)
    : ([text, wanted] as const);
}

const notPipelinedThroughGateway: Readonly<Record<string, string>> = {
  "waiting.txt": "a pop on a stale hint is empty, and uses up a number",
  "workflows.txt": "SUBSCRIPTION.CLOSE does not wait for the reply that opens the watch",
};

const whole: Play = { pipelined: false, pieces: (bytes) => [bytes] };
const answersOf = (text: string) => text.match(/^[a-z]*< .*/gm);

suite("golden transcripts", () => {
  for (const file of files) {
    const path = join(folder, file);
    const golden = readFileSync(path, "utf8");

    test(`the replies match ${file}`, async () => {
      const [text, wanted] = await play(golden, whole, false);
      if (rewrite) writeFileSync(path, text);
      assert.equal(text, rewrite ? text : wanted);
    });

    test(
      `the replies match ${file} through a node without any replica`,
      { skip: rewrite },
      async () => {
        const [text, wanted] = await play(golden, whole, true);
        assert.equal(text, wanted);
      },
    );

    test(
      `the replies match ${file} when requests arrive byte by byte`,
      { skip: rewrite },
      async () => {
        const [text, wanted] = await play(golden, { pipelined: false, pieces: (bytes) => bytes });
        assert.equal(text, wanted);
      },
    );

    const reason = notPipelinedThroughGateway[file];
    const pipelined = { skip: rewrite || (reason !== undefined && notThroughGateway(reason).skip) };
    test(`the replies match ${file} when requests are pipelined`, pipelined, async () => {
      const [text, wanted] = await play(golden, { ...whole, pipelined: true });
      assert.deepEqual(answersOf(text), answersOf(wanted));
    });
  }

  test("a pipelined write does not pass a take of sessions at a node without any replica", async () => {
    const golden = readFileSync(join(folder, "workflows.txt"), "utf8");
    const upToWatches = golden.slice(0, golden.indexOf("# Readers wait"));
    assert.match(upToWatches, /^w> SESSION.TAKE .*\n.*\nw> WORKFLOW.TURN /m);
    const [text, wanted] = await play(upToWatches, { ...whole, pipelined: true }, true);
    assert.deepEqual(answersOf(text), answersOf(wanted));
  });

  test("the transcript directory contains at least five files", () => {
    assert.ok(files.length >= 5, `only ${files.length} in ${folder}`);
  });
});
