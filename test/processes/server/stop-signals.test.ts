/**
 * Signals to a real process: a Ctrl-C that is delivered twice, and a later one that forces exit.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { main } from "../../support/build.ts";
import { withoutStall } from "../../support/durations.ts";
import { Program } from "../../support/processes/library-program.ts";
import { notBuilt, ServerProcess } from "../../support/processes/program.ts";
import { repository } from "../../support/repository.ts";

// @inputs src/cli/stop-signals.ts

/** Starts a program whose shutdown takes `ms` milliseconds. */
function stopping(ms: number): Program {
  const program = `
    import { StopSignals } from "./src/cli/stop-signals.ts";
    const say = (fields, text) => console.log(text, JSON.stringify(fields));
    const signals = new StopSignals({ debug: say, info: say, warn: say, error: say }, 30_000);
    signals.setStopProcedure(async ({ waitFor }) => {
      waitFor("a slow disk");
      await new Promise((resolve) => setTimeout(resolve, ${ms}));
      return 0;
    });
    console.log("ready");
    setInterval(() => {}, 1000);`;
  return new Program(["--input-type=module", "-e", program], repository);
}

suite("shutdown on signals", () => {
  test("a signal that repeats immediately does not interrupt the shutdown", () =>
    withoutStall(async () => {
      await using program = stopping(500);
      await program.says(/ready/);
      for (const signal of ["SIGINT", "SIGINT", "SIGTERM"] as const) {
        program.child.kill(signal);
        await sleep(20);
      }
      await program.ended;
      assert.equal(program.child.exitCode, 0, program.text);
    }));

  test("a slow shutdown logs what it waits for, and a later signal forces an exit", async () => {
    await using program = stopping(25_000);
    await program.says(/ready/);
    program.child.kill("SIGINT");
    assert.ok(await program.says(/still stopping {"waitsFor":"a slow disk"}/));
    program.child.kill("SIGINT");
    await program.ended;
    assert.equal(program.child.exitCode, 1, program.text);
    assert.match(
      program.text,
      /received a second signal; exiting immediately {"signal":"SIGINT","waitsFor":"a/,
    );
  });

  const title = "a node stops gracefully on SIGHUP, and while it waits for its data directory";
  test(title, { skip: notBuilt }, async () => {
    await using first = await ServerProcess.start();
    const { data } = first;
    const serve = [main, "serve", "--data", data, "--http", "off", "--wait-for-data", "60"];
    await using second = new Program(serve, join(data, ".."));
    assert.ok(await second.says(/waiting for the lock/), second.text);
    second.child.kill("SIGTERM");
    await second.ended;
    assert.equal(second.child.exitCode, 0, second.text);
    const ended = await first.end("SIGHUP");
    assert.equal(ended.code, 0, ended.stderr);
    assert.match(ended.stderr, /"message":"stopped"/);
  });
});
