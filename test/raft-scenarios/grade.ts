/**
 * Grades a scenario. Tier B: every command prints the expected output, without log lines. Tier C:
 * the queries (`raft-log`, `raft-state`, `status`) do, so the state equals the published core's.
 */
import { isQuery, runCommand } from "./commands.ts";
import type { DatadrivenCase } from "./datadriven.ts";
import { Environment } from "./environment.ts";

export interface Difference {
  readonly line: number;
  /** The command with its arguments. */
  readonly command: string;
  readonly expected: string;
  readonly actual: string;
  /** Whether the command is read-only. */
  readonly query: boolean;
}

export interface ScenarioGrade {
  readonly commands: number;
  readonly queries: number;
  readonly differences: readonly Difference[];
  /** The error that stopped the scenario, with the command that threw it. */
  readonly failure: string | undefined;
  readonly tierB: boolean;
  readonly tierC: boolean;
}

/** Runs all commands of a file in one environment. An error becomes the file's failure. */
export function gradeScenario(cases: readonly DatadrivenCase[]): ScenarioGrade {
  const world = new Environment();
  const differences: Difference[] = [];
  let queries = 0;
  let failure: string | undefined;
  for (const one of cases) {
    const query = isQuery(one.command);
    if (query) queries++;
    try {
      const actual = withoutLogLines(runCommand(world, one));
      const expected = withoutLogLines(one.expected);
      if (actual !== expected) {
        differences.push({ line: one.line, command: commandText(one), expected, actual, query });
      }
    } catch (error) {
      const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
      failure = `line ${one.line}: ${commandText(one)}: ${reason}`;
      break;
    }
  }
  return {
    commands: cases.length,
    queries,
    differences,
    failure,
    tierB: failure === undefined && differences.length === 0,
    tierC: failure === undefined && !differences.some(({ query }) => query),
  };
}

/** Formats a command as written in the file, with normalized spaces. */
function commandText({ command, args }: DatadrivenCase): string {
  const words = args.map(({ key, values }) => {
    if (values.length === 0) return key;
    return `${key}=${values.length === 1 ? values.join("") : `(${values.join(",")})`}`;
  });
  return [command, ...words].join(" ");
}

const logLine = /^\s*(DEBUG|INFO|WARN|ERROR|FATAL|PANIC) /;

/** The output without the published core's log lines, or `ok` if nothing is left. */
export function withoutLogLines(output: string): string {
  const lines = output.split("\n").map((line) => line.trimEnd());
  const kept = lines.filter((line) => !logLine.test(line)).join("\n");
  const text = kept.replaceAll(/^\n+|\n+$/g, "");
  return text === "" ? "ok" : text;
}
