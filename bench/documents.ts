/**
 * Truba's document replica beside yjs, automerge and loro, in turns: the map and list cells of
 * crdt-benchmarks, and a healing partition. `documents-cluster.ts` adds disk and network.
 *
 *     node --import tsx bench/documents.ts [--only B1.8,heal] [--libraries truba,yjs] [--rounds N]
 */
import { fork } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { cpus, release } from "node:os";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import type { Answer, Question } from "./harness/documents/documents-worker.ts";
import { cells } from "./harness/documents/cells.ts";
import { libraryNames } from "./harness/documents/library.ts";
import type { LibraryName } from "./harness/documents/library.ts";
import { bytesReport, timesReport, verdictsReport } from "./harness/documents/report.ts";
import type { Run, Runs } from "./harness/documents/report.ts";

const workerPath = fileURLToPath(new URL("harness/documents/documents-worker.ts", import.meta.url));
const roundCount = 5;
/** A slower cell is measured only once. */
const slowMs = 2_500;

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    libraries: { type: "string", default: libraryNames.join(",") },
    rounds: { type: "string", default: String(roundCount) },
  },
});
const wanted = values.only?.split(",");
const names = libraryNames.filter((name) => values.libraries.split(",").includes(name));
const chosen = cells.filter(({ name }) => wanted === undefined || wanted.includes(name));
const rounds = Number(values.rounds);

class Worker {
  readonly name: LibraryName;
  readonly #child: ChildProcess;

  constructor(name: LibraryName) {
    this.name = name;
    this.#child = fork(workerPath, [name], {
      execArgv: ["--expose-gc", "--max-old-space-size=4096", "--import", "tsx"],
      // Unlike JSON, this preserves Infinity in results.
      serialization: "advanced",
    });
  }

  ask(question: Question): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const ended = (code: number | null): void =>
        reject(new Error(`the process of ${this.name} ended with code ${code}`));
      this.#child.once("exit", ended);
      this.#child.once("message", (answer: Answer) => {
        this.#child.off("exit", ended);
        if (answer.error === undefined) resolve(answer);
        else reject(new Error(`${this.name}: ${answer.error}`));
      });
      this.#child.send(question);
    });
  }

  stop(): void {
    this.#child.kill();
  }
}

const workers = names.map((name) => new Worker(name));
const started = performance.now();
const runs: Runs = new Map(chosen.map(({ name }) => [name, new Map<LibraryName, Run[]>()]));
try {
  for (let round = 0; round < rounds; round++) await playRound(round);
} finally {
  for (const worker of workers) worker.stop();
}
tell();

/** The libraries take turns within each cell, in rotating order. */
async function playRound(round: number): Promise<void> {
  for (const [at, { name }] of chosen.entries()) {
    for (let turn = 0; turn < workers.length; turn++) {
      const worker = workers[(turn + at + round) % workers.length];
      const found = runs.get(name);
      if (worker === undefined || found === undefined) continue;
      const before = found.get(worker.name) ?? [];
      if (before.some(({ wholeMs }) => wholeMs > slowMs)) continue;
      const start = performance.now();
      const { measured, otherPercent } = await worker.ask({ cell: name });
      if (measured === undefined) continue;
      const wholeMs = performance.now() - start;
      found.set(worker.name, [...before, { ...measured, otherPercent, wholeMs }]);
      process.stderr.write(
        `round ${round + 1} ${name} ${worker.name}: ${measured.timeMs.toFixed(1)} ms\n`,
      );
    }
  }
}

function tell(): void {
  console.log(
    `${cpus().length} cores, ${cpus()[0]?.model ?? "unknown"}; Linux ${release()}; Node ${process.version}; ${((performance.now() - started) / 1_000).toFixed(0)} s`,
  );
  if (chosen.length > 0) {
    console.log(`\n${timesReport(chosen, names, runs)}`);
    console.log(`\n${bytesReport(chosen, names, runs)}`);
  }
  const verdicts = verdictsReport(runs);
  if (verdicts !== "") console.log(`\n${verdicts}`);
}
