/** A worker of payroll-round.ts, with default settings. Arguments: a directory, and the bank's URL. */
import { loadLibrary } from "../../support/build.ts";

const truba = await loadLibrary();
const [directory = "", bank = ""] = process.argv.slice(2);
const db = await truba.open(directory, { shared: true });

async function request(action: string, person: string, key: string): Promise<string> {
  const query = new URLSearchParams({ person, key, pid: String(process.pid) });
  const response = await fetch(`${bank}/${action}?${query.toString()}`, { method: "POST" });
  const text = await response.text();
  if (response.ok) return text;
  throw response.status === 503 ? new Error(text) : new truba.FatalError(text);
}

function onError(error: unknown, run: unknown): void {
  // An error without a run has stopped the worker.
  if (run === undefined) throw error;
}

const payroll = truba.workflow("payroll", { input: truba.json<string[]>() });
db.workflows(payroll).work({ onError }, (run, people) =>
  run.map("pay", people, { key: (person) => person }, (ctx, person) =>
    ctx.step("transfer", ({ key }) => request("pay", person, key), {
      undo: (_, { key }) => request("refund", person, key),
    }),
  ),
);
console.log("ready");
