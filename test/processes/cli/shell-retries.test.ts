/** Retries from the shell and the REPL, in scripts and on a terminal, against a bank's ledger. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { connect } from "../../../src/embedded/connect.ts";
import type { WorkflowContext } from "../../../src/index.ts";
import { Gate, eventually } from "../../support/checks.ts";
import { Bank, payAll, payroll } from "../../support/processes/payroll.ts";
import { ServerProcess, notBuilt, run } from "../../support/processes/program.ts";
import { PseudoTerminal, noTerminal } from "../../support/processes/pseudo-terminal.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

/** More than a refusal lists, and some that need quotes. */
const unlucky = ["O'Neil", '"Bo" $HOME', "zoë", "c", "d", "e", "f", "g", "h"];
const people = ["ann", ...unlucky].sort();

const asks = (terminal: PseudoTerminal) =>
  eventually(
    () => terminal.screen.text.trimEnd().endsWith("[y/N]"),
    () => terminal.screen.text,
  );

suite("retries in the shell and the REPL", { skip: notBuilt || noTerminal }, () => {
  let node: ServerProcess;
  let state: TemporaryDirectory;
  let db: Awaited<ReturnType<typeof connect>>;
  before(async () => {
    state = new TemporaryDirectory();
    node = await ServerProcess.start({ systemPorts: true });
    db = await connect(node.address);
  });
  after(async () => {
    using _state = state;
    await db.close();
    await node[Symbol.asyncDispose]();
  });

  const truba = (...words: string[]) => run([...words, "-a", node.address]);
  const atTerminal = (line: string) =>
    new PseudoTerminal([line, "-a", node.address], { environment: { XDG_STATE_HOME: state.path } });

  async function failedPayroll(id: string) {
    const bank = new Bank();
    for (const person of unlucky) bank.unanswered.add(person);
    const runs = db.workflows(payroll);
    const worker = runs.work({ onError: () => {} }, payAll(bank));
    await runs.start({ style: "allSettled", people }, { id });
    await assert.rejects(runs.result(id));
    bank.recover();
    return {
      /** Waits until the run is done or has failed again. */
      paid: () =>
        runs
          .result(id)
          .catch(() => {})
          .then(() => bank.paid),
      get: () => runs.get(id),
      [Symbol.asyncDispose]: () =>
        worker
          .stop()
          .then(() => runs.remove(id))
          .then(() => {}),
    };
  }

  test("a refusal shows what only, from and cancel would do, and prints no command", async () => {
    await using may = await failedPayroll("may 1");
    const retry = ["workflow", "retry", "payroll", "may 1"];
    const { code, stderr } = await truba(...retry);
    assert.equal(code, 1);
    assert.match(
      stderr,
      /\nA retry with only.*\n +WARNING: .* gone on with "alert"[^]*\nA retry with from "pay .*\n[^]*\nA cancel:\n +Will be undone \(1 call\):\n +step pay ann\n/,
    );
    assert.doesNotMatch(stderr, /--only|--from|truba workflow/);
    const failed = /failed calls +(.*)/.exec(
      (await truba("workflow", "get", "payroll", "may 1")).stdout,
    );
    const words = [...retry, "--only", failed?.[1] ?? "", "-a", node.address];
    const dry = await run([...words, "--dry-run"]);
    assert.match(dry.stdout, /^Failed, and will run again, with the same .* \(9 calls\)/m);
    assert.equal((await may.get()).state, "failed");
    assert.match((await run(words)).stdout, /^Retried run "may 1"/);
    assert.deepEqual(await may.paid(), people);
    const { stdout } = await truba("workflow", "get", "payroll", "may 1");
    assert.match(stdout, /state +done\nset aside +\["alert"\]/);
  });

  test("a terminal asks before a payment is repeated, for one run or for all", async () => {
    await using june = await failedPayroll("june");
    const failed = await june.get();
    for (const [target, keys] of [
      ["june", "\r"],
      ["--state failed", "\u0003"],
    ] as const) {
      await using terminal = atTerminal(`workflow retry payroll ${target} --only 'pay ann'`);
      await asks(terminal);
      assert.match(terminal.screen.text, /^WARNING: Succeeded, .*\n +step pay ann/);
      terminal.type(keys);
      assert.equal(await terminal.ended(), 1);
      assert.deepEqual(await june.get(), failed);
    }
    await using terminal = atTerminal("workflow retry payroll june --only 'pay ann'");
    await asks(terminal);
    terminal.type("y\r");
    assert.equal(await terminal.ended(), 0);
    assert.deepEqual(await june.paid(), [...people, "ann"].sort());
    const { stdout } = await truba("workflow", "get", "payroll", "june");
    assert.match(stdout, /failed calls +\[.*"pay zoë"[^]*lost undos +\["pay ann"\]/);
  });

  test("--exhausted retries the exhausted runs of one workflow or of all", async () => {
    let isDown = true;
    const [mails, bills] = ["mail", "bill"].map((name) =>
      db.workflows(name, { onExhausted: "fail" }),
    );
    assert.ok(mails && bills);
    const code = (ctx: WorkflowContext) =>
      ctx.step("send", () => (isDown ? Promise.reject(new Error("503")) : "sent"), { attempts: 1 });
    await using _mailer = mails.work({ onError() {} }, code);
    await using _biller = bills.work({ onError() {} }, code);
    for (const runs of [mails, bills]) {
      await runs.start(null, { id: "7" });
      await assert.rejects(runs.result("7"));
    }
    isDown = false;
    const exhausted = (...words: string[]) => truba("workflow", "retry", "--exhausted", ...words);
    assert.match(
      (await exhausted("--dry-run")).stdout,
      /^run "7" of workflow "mail": step "send" .*\n.*"bill"/,
    );
    assert.equal((await exhausted("mail")).stdout, "Retried 1 of 1 exhausted run.\n");
    assert.deepEqual([await mails.result("7"), (await bills.get("7")).state], ["sent", "failed"]);
    assert.deepEqual(JSON.parse((await exhausted("--json")).stdout), {
      retried: [{ workflow: "bill", id: "7" }],
      skipped: [],
    });
    assert.equal(await bills.result("7"), "sent");
    assert.match(
      (await exhausted("bill", "7")).stderr,
      /--exhausted accepts a WORKFLOW, but no ID/,
    );
    assert.match((await truba("workflow", "retry")).stderr, /give WORKFLOW, or --exhausted/);
  });

  test("get names the step that a cancel waits for, and --grace ends the wait", async () => {
    const runs = db.workflows("export");
    const stuck = new Gate();
    await using _worker = runs.work({ onError: () => {} }, (ctx) =>
      ctx.step("upload", () => stuck.opened),
    );
    using _ = { [Symbol.dispose]: () => stuck.open() };
    await runs.start(undefined, { id: "7" });
    await eventually(async () => (await runs.get("7")).runningSteps !== undefined);
    await runs.cancel("7");
    const { stdout } = await truba("workflow", "get", "export", "7");
    assert.match(stdout, /cancel waits for +step upload\n.*cancel again with --grace/);
    await truba("workflow", "cancel", "export", "7", "--grace", "10ms");
    await eventually(async () => (await runs.get("7")).state === "cancelled");
  });

  test("the REPL shows the choices, asks before a dangerous one, and accepts DRYRUN", async () => {
    await using july = await failedPayroll("july");
    await using repl = atTerminal("repl");
    await repl.prompted();
    await repl.ask(
      "workflow retry payroll july",
      /A retry with only[^]*A cancel:[^]*step pay ann$/,
    );
    const only = `workflow retry payroll july ONLY ${JSON.stringify((await july.get()).failedCalls)}`;
    await repl.ask(`${only} DRYRUN`, /^WARNING: after the failure[^]*\nFailed, and will run again/);
    repl.type('workflow retry payroll july only "pay ann" REQUEST r1\r');
    await asks(repl);
    await repl.ask("n", /not confirmed; nothing was changed$/);
    assert.equal((await july.get()).state, "failed");
    repl.type(`${only}\r`);
    await asks(repl);
    await repl.ask("y", /running$/);
    assert.deepEqual(await july.paid(), people);
    assert.equal((await july.get()).state, "done");
  });
});
