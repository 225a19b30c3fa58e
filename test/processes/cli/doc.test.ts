/** `truba doc` against a real node: output, exit codes, and watching across a restart. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { eventually } from "../../support/checks.ts";
import { closedPort } from "../../support/resources.ts";
import {
  notBuilt,
  run,
  begin,
  type RunningProcess,
  ServerProcess,
} from "../../support/processes/program.ts";

const flags = ["--partitions", "2", "--name", "n1"];

const linesOf = ({ stdout }: RunningProcess): string[] => stdout.split("\n").slice(0, -1);

suite("truba doc", { skip: notBuilt }, () => {
  const server = new ServerProcess({ flags });
  before(() => server.start());
  after(() => server[Symbol.asyncDispose]());

  const doc = (...args: readonly string[]) => run(["doc", ...args, "--address", server.address]);

  const good = async (...args: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await doc(...args);
    assert.equal(code, 0, stderr);
    return stdout;
  };

  test("doc patch reads an argument, a file or stdin, and doc get prints canonical JSON", async () => {
    const made = await good("patch", "course", '[{"op":"add","path":"/0","value":["Hello"]}]');
    assert.match(made, /^n1:1 is ok, final; hash [0-9a-f]{64}\n$/);
    const file = join(server.data, "..", "patch.json");
    writeFileSync(file, '[{"op":"add","path":"/0/-","value":"World"}]');
    await good("patch", "course", "--file", file);
    const input = '[{"op":"add","path":"/a","value":null}]';
    const piped = await run(["doc", "patch", "course", "--json", "-a", server.address], { input });
    assert.equal(piped.code, 0, piped.stderr);
    assert.equal((JSON.parse(piped.stdout) as { id: number }).id, 3);
    assert.equal(await good("get", "course"), '{"0":["Hello","World"],"a":null}\n');
    assert.equal(await good("get", "course", "--at", "1"), '{"0":["Hello"]}\n');
    const state = JSON.parse(await good("get", "course", "--json"));
    assert.deepEqual([state.value["0"], state.transactions], [["Hello", "World"], 3]);
    assert.deepEqual((await good("list")).split("\n").slice(0, -1), ["course", "default"]);
  });

  test("doc put honours --if-hash and --final, and a dry run changes nothing", async () => {
    await good("put", "cond", '{"n":1}', "--if-hash", "none");
    const again = await doc("put", "cond", "2", "--if-hash", "none");
    assert.deepEqual([again.code, again.stdout], [1, ""]);
    assert.match(again.stderr, /^truba: HASHCONFLICT document cond /);
    const dry = await good("patch", "cond", '[{"op":"remove","path":"/n"}]', "--dry-run");
    assert.equal(dry, "{}\n");
    assert.equal(await good("get", "cond"), '{"n":1}\n');
    assert.match(await good("put", "cond", '{"n":1}'), /^nothing to do; hash /);
    assert.match(await good("put", "cond", "3", "--final"), /^n1:2 is ok, final/);
  });

  const putBytes = async (bytes: Uint8Array, way: "file" | "pipe") => {
    const file = join(server.data, "..", "given.json");
    writeFileSync(file, bytes);
    if (way === "file") return doc("put", "files", "--file", file);
    return run(["doc", "put", "files", "-a", server.address], { input: bytes });
  };

  test("doc put accepts UTF-8 with or without a BOM, and says why it rejects other input", async () => {
    const text = '{"city":"Zürich"}';
    for (const way of ["file", "pipe"] as const) {
      assert.equal((await putBytes(Buffer.from(`\ufeff${text}`), way)).code, 0);
      assert.equal(await good("get", "files"), `${text}\n`);
      for (const [bytes, cause] of [
        [Buffer.from(text, "latin1"), /is not valid UTF-8 at line 1/],
        [Buffer.from(text, "utf16le"), /is encoded in UTF-16/],
        [Buffer.from('{"stock":5,"stock":7}'), /has the name "stock" twice/],
        [Buffer.from(`// 2015-07-08\n${text}`), /not JSON: .*begins with a comment/],
      ] as const) {
        const { code, stderr } = await putBytes(bytes, way);
        assert.equal(code, 2);
        assert.match(stderr, cause);
      }
    }
    assert.equal(await good("get", "files"), `${text}\n`);
  });

  test("--if-hash accepts a hash in quotes or in upper case", async () => {
    const hash = JSON.parse(await good("put", "copied", "1", "--json")).hash as string;
    await good("put", "copied", "2", "--if-hash", `"${hash}"`);
    await good("put", "copied", "1", "--dry-run");
    const next = JSON.parse(await good("get", "copied", "--json")).hash as string;
    await good("put", "copied", "3", "--if-hash", next.toUpperCase());
  });

  test("doc history, conflicts and status print text, or JSON with --json", async () => {
    await good("put", "told", '{"n":1}');
    await good("patch", "told", '[{"op":"replace","path":"/n","value":2}]');
    const history = (await good("history", "told")).split("\n");
    assert.match(history[0] ?? "", /^Position  Transaction  Time +State  Verdict  Operations$/);
    assert.match(history[2] ?? "", /^ +2  n1:2 .*final  ok .*"replace"/);
    assert.equal(history[3], "2 in total, 2 final");
    const lines = (await good("history", "told", "--json", "--from", "-1")).trimEnd().split("\n");
    assert.equal(lines.length, 1);
    assert.equal(JSON.parse(lines[0] ?? "").position, 2);
    assert.equal(await good("conflicts", "told"), "No conflicts\n");
    assert.equal(await good("conflicts", "told", "--json"), "");
    const status = await good("status", "told");
    assert.match(status, /^Document +told \(this node writes as n1\)$/m);
    assert.match(status, /^n1 +self +\{"n1":2\}/m);
    assert.equal(JSON.parse(await good("status", "told", "--json")).agreement, "converged");
  });

  test("doc exits with 1 for a rejection, 2 for wrong usage and 3 for an unreachable node", async () => {
    for (const [args, code, text] of [
      [["get", "absent"], 1, /^truba: NODOCUMENT there is no document absent$/m],
      [["patch", "told", '[{"op":"remove","path":"/x"}]'], 1, /^truba: PATCHFAILED /],
      [["patch", "told", "nonsense"], 1, /^truba: BADJSON /],
      [["evict", "told", "stranger"], 1, /^truba: NOMEMBER stranger /],
      [["put", "told", "12345678901234567890"], 2, /send it as a string/],
      [["put", "told", "nonsense"], 2, /not JSON/],
      [["put", "told", "1", "--file", "x"], 2, /as an argument or with --file, not both/],
      [["put", "told", "--file", "/nowhere/x"], 2, /--file "\/nowhere\/x" cannot be read/],
      [["history", "told", "--from", "x"], 2, /must be a whole number/],
      [["get"], 2, /missing required argument 'NAME'/],
    ] as const) {
      const { code: ended, stderr } = await doc(...args);
      assert.match(stderr, text, args.join(" "));
      assert.equal(ended, code, args.join(" "));
    }
    const address = `127.0.0.1:${await closedPort()}`;
    const nobody = await run(["doc", "get", "default", "-a", address]);
    assert.equal(nobody.code, 3);
    assert.ok(
      nobody.stderr.startsWith(`truba: cannot reach a node at ${address}: `),
      nobody.stderr,
    );
    const wrong = await run(["doc", "get", "default", "-a", "nowhere"]);
    assert.equal(wrong.code, 2);
  });

  test("doc watch prints each change, resumes after a node restart, and exits with 0 on Ctrl-C", async () => {
    await using watch = begin(["doc", "watch", "seen", "--json", "-a", server.address]);
    await using people = begin(["doc", "watch", "seen", "-a", server.address]);
    const told = (): readonly { kind: string; value?: unknown; operations: unknown }[] =>
      linesOf(watch).map((line) => JSON.parse(line));
    const shown = (): string => watch.stdout + watch.stderr;
    await eventually(() => told().length === 1 && linesOf(people).length === 1, shown);
    await good("put", "seen", '{"n":1}');
    await eventually(() => told().length === 2 && linesOf(people).length === 2, shown);
    assert.deepEqual(
      told().map(({ kind }) => kind),
      ["snapshot", "change"],
    );
    assert.match(linesOf(people)[1] ?? "", /^change  1 transaction, .* n1:1 ok, .*"add"/);
    await server.end("SIGKILL");
    await server.start();
    await good("patch", "seen", '[{"op":"add","path":"/after","value":true}]');
    await eventually(() => {
      const last = told().at(-1);
      // The patch arrives in the snapshot, or as a change if the watch reconnected first.
      return JSON.stringify(last).includes("after");
    }, shown);
    const again = told().slice(2);
    assert.equal(again[0]?.kind, "snapshot", shown());
    for (const each of [watch, people])
      assert.equal((await each.end("SIGINT")).code, 0, each.stderr);
  });
});
