/**
 * The published scenarios of etcd-io/raft (in RAFT_SCENARIOS) must print the published state at
 * every query. Truba's own (test/raft/scenarios) must match every line. `npm run raft-scenarios`
 * lists both.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parseCases } from "../raft-scenarios/datadriven.ts";
import { gradeScenario } from "../raft-scenarios/grade.ts";
import { differencesText, own, published } from "../raft-scenarios/report.ts";

suite("published Raft scenarios (thesis chapters 3 to 6, 9, 10)", () => {
  const { files, skip } = published();
  if (skip !== false) test("runs the published Raft scenarios", { skip }, () => {});
  for (const file of files) {
    test(`${file.name} reaches the published state`, (t) => {
      const report = file.grade();
      t.diagnostic(`${report.grade}: ${report.counts}`);
      assert.ok(report.passed, `${report.name}\n${differencesText(report)}`);
    });
  }
});

suite("Truba's own Raft scenarios", () => {
  for (const file of own()) {
    test(`${file.name} prints the expected transcript`, () => {
      const report = file.grade();
      assert.ok(report.passed, `${report.name}\n${differencesText(report)}`);
    });
  }
});

const grade = (text: string): ReturnType<typeof gradeScenario> =>
  gradeScenario(parseCases(text, "planted.txt"));

suite("the scenario runner", () => {
  const setup = "log-level none\n----\nok\n\nadd-nodes 1 voters=(1) index=2\n----\nok\n";

  test("the runner ignores log lines, and treats output with only log lines as ok", () => {
    const text = `${setup}\nlog-level debug\n----\nok\n\ncampaign 1\n----\nINFO 1 became candidate\n`;
    const { tierB, tierC, commands } = grade(text);
    assert.deepEqual({ tierB, tierC, commands }, { tierB: true, tierC: true, commands: 4 });
  });

  test("a wrong output fails tier B, and also tier C if the command is read-only", () => {
    const wrong = grade(`${setup}\nlog-level debug\n----\nok\n\nprocess-ready 1\n----\nok\n`);
    assert.deepEqual([wrong.tierB, wrong.tierC], [false, true]);
    assert.equal(wrong.differences[0]?.actual, "<empty Ready>");
    const state = "1: StateLeader (Voter) Term:1 Lead:1";
    const other = grade(`${setup}\nlog-level debug\n----\nok\n\nraft-state\n----\n${state}\n`);
    assert.deepEqual([other.tierB, other.tierC], [false, false]);
    assert.equal(other.differences[0]?.actual, "1: StateFollower (Voter) Term:0 Lead:0");
  });

  test("the runner prints a command's error even at log level none", () => {
    const text = `${setup}\npropose 1 x\n----\nraft proposal dropped\n\nforge 1\n----\nunknown command\n`;
    assert.deepEqual(grade(text).differences, []);
  });

  test("the runner executes a command's input lines as further commands", () => {
    const text = `${setup}\ncampaign 1\nstabilize\nlog-level debug\nraft-state\n----\n1: StateLeader (Voter) Term:1 Lead:1\n`;
    assert.deepEqual(grade(text).differences, []);
  });

  test("an exception fails the scenario and names the command and line", () => {
    const { failure, tierB, tierC } = grade(`${setup}\ncompact 1 9\n----\nok\n`);
    assert.match(failure ?? "", /^line 9: compact 1 9: .*compacted above its end/);
    assert.deepEqual([tierB, tierC], [false, false]);
  });
});
