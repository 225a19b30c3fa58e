/**
 * Runs one library in its own process, so that libraries share no memory or compiled code.
 * `documents.ts` starts it, names one cell at a time, and receives the measurements.
 */
import { type CellName, cells } from "./cells.ts";
import { type Library, libraryNames } from "./library.ts";

const name = libraryNames.find((known) => known === process.argv[2]);
if (name === undefined) throw new Error(`a library is one of ${libraryNames.join(", ")}`);
const library = await load();

process.on("message", (cell: CellName) => process.send?.(cells[cell].run(library)));
process.send?.("ready");

/** Loads only the library that this process measures. */
async function load(): Promise<Library> {
  if (name === "yjs") return (await import("./yjs.ts")).yjs;
  if (name === "automerge") return (await import("./automerge.ts")).automergeLibrary;
  if (name === "loro") return (await import("./loro.ts")).loro;
  return (await import("./truba.ts")).truba;
}
