/** The figures that the README repeats. They are read from the published tables. */
import { type BenchmarkName, pageOf } from "../benchmarks.ts";
import { figureIn, withPart } from "./pages.ts";

/** Returns the README with current headlines. `read` returns a page by its path in the checkout. */
export function withHeadlines(read: (path: string) => string): string {
  const figure = (name: BenchmarkName, row: string, column = "Truba"): string =>
    figureIn(read(pageOf(name)), { name, row, column });
  const peers = (row: string, column: string): string => figure("peers", row, column);
  const bytes = (item: string): string => figure("item-memory", item, "Bytes");
  const bullmq = peers("a shared directory ÷ BullMQ", "200 B");
  const restate = peers("a server ÷ Restate", "64 in flight");
  const graphile = peers("on PostgreSQL ÷ graphile-worker", "Working them off");
  const dbos = peers("on PostgreSQL ÷ DBOS", "64 in flight");
  const sqlite = peers("a shared directory ÷ plainjob on SQLite", "One push at a time");
  const redis = figure("payloads", "SET of 1 KB: rate", "Truba ÷ Redis");
  const thread = figure("host", "500 jobs a second: CPU of the main thread");
  const peak = figure("backlog", "drain: peak RSS");
  const [plain, failed] = [bytes("a plain task in a long queue"), bytes("a task that failed once")];
  const text = `
- Beside equally durable peers, with 64 calls in flight: a shared directory processes ${bullmq} times
  the small jobs of BullMQ on Redis, and a server ${restate} times Restate's workflow runs. On the same
  PostgreSQL, Truba works off a backlog ${graphile} times as fast as graphile-worker, and does ${dbos} times
  DBOS's runs.
- Truba is weakest with one push at a time, where a shared directory reaches ${sqlite} times the rate
  of an SQLite queue. A node does ${redis} times Redis's SETs of 1 KB.
- 500 single jobs a second take ${thread} of your application's main thread.
- A plain task in a long queue needs ${plain} bytes of memory, and a failed one ${failed}. A node works off a
  backlog of 20 GB with ${peak}.`;
  return withPart(read("README.md"), "headlines", text.trim());
}
