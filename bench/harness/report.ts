/** The result of a benchmark, on its way from the benchmark's process to main.ts. */
import { type Table, markdownTable } from "./table.ts";

export interface Report {
  /** The rounds behind each median. */
  readonly rounds: number;
  readonly tables: readonly Table[];
  /** The text of further files, such as charts, by their path in the checkout. */
  readonly files?: Readonly<Record<string, string>>;
}

/** Prints the tables. Only main.ts publishes them, so a benchmark started by hand writes nothing. */
export function report(result: Report): void {
  console.log(`\n${result.tables.map(markdownTable).join("\n\n")}\n`);
  process.send?.(result);
}

export function progress(text: string): void {
  console.error(`${Math.round(process.uptime())} s: ${text}`);
}
