/**
 * Runs one library in its own process, so that libraries share no memory or compiled code.
 * `documents.ts` starts it, names one cell at a time, and receives the measurements.
 */
import { cells } from "./cells.ts";
import type { Measurement } from "./cells.ts";
import { type Library, libraryNames } from "./library.ts";
import { CpuWatch } from "../measure.ts";

export interface Question {
  readonly cell: string;
}

export interface Answer {
  /** Other programs' processor use meanwhile, in percent of one core. */
  readonly otherPercent: number;
  readonly measured?: Measurement;
  /** Set if the measurement failed. */
  readonly error?: string;
}

const name = libraryNames.find((known) => known === process.argv[2]);
if (name === undefined) throw new Error(`a library is one of ${libraryNames.join(", ")}`);
const library = await load();

process.on("message", (question: Question) => {
  const cpu = new CpuWatch(undefined);
  let answer: Omit<Answer, "otherPercent">;
  try {
    const cell = cells.find((known) => known.name === question.cell);
    if (cell === undefined) throw new Error(`there is no cell ${question.cell}`);
    answer = { measured: cell.run(library) };
  } catch (error) {
    answer = { error: error instanceof Error ? (error.stack ?? error.message) : String(error) };
  }
  process.send?.({ ...answer, otherPercent: cpu.read().other } satisfies Answer);
});

/** Loads only the library that this process measures. */
async function load(): Promise<Library> {
  if (name === "yjs") return (await import("./yjs.ts")).yjs;
  if (name === "automerge") return (await import("./automerge.ts")).automergeLibrary;
  if (name === "loro") return (await import("./loro.ts")).loro;
  return (await import("./truba.ts")).truba;
}
