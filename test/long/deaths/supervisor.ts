/** Keeps worker processes running, as a process manager would. */
import { Bundles } from "../../../scripts/checks/bundles.mjs";
import { eventually } from "../../support/checks.ts";
import { Program } from "../../support/processes/library-program.ts";
import type { Assignment } from "./worker-program.ts";

/** A bundle starts sooner than the source. */
const script = await new Bundles().program("test/long/deaths/worker-program.ts");

export class Supervisor implements AsyncDisposable {
  /** The output of each worker that had started, and has ended without being killed. */
  readonly failures: string[] = [];
  readonly #programs = new Set<Program>();
  #isClosed = false;

  constructor(assignments: readonly Assignment[]) {
    for (const assignment of assignments) void this.#keepRunning(assignment);
  }

  /** Waits until `choose` returns one of the working processes, and kills it. */
  async kill(choose: (pids: number[]) => number | undefined): Promise<void> {
    const maybeKill = async (): Promise<boolean> => {
      const working = [...this.#programs].filter(isReady);
      const pid = choose(working.flatMap(({ child }) => child.pid ?? []));
      return (await working.find(({ child }) => child.pid === pid)?.end("SIGKILL")) !== undefined;
    };
    await eventually(maybeKill, () => "no worker starts", 120_000);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#programs].map((program) => program.end("SIGKILL")));
  }

  async #keepRunning(assignment: Assignment): Promise<void> {
    while (!this.#isClosed) {
      const program = new Program([script, JSON.stringify(assignment)], import.meta.dirname);
      this.#programs.add(program);
      const { signal } = await program.ended;
      this.#programs.delete(program);
      // A start may fail while the server or the database is down.
      if (signal !== "SIGKILL" && isReady(program)) this.failures.push(program.text);
    }
  }
}

function isReady({ stdout }: Program): boolean {
  return stdout.includes("ready");
}
