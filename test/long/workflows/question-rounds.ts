/**
 * 20 callers ask one run for numbered tickets, while the process that serves them is killed. Each
 * must get its own ticket, and the run must have printed exactly the tickets that callers have got.
 */
import assert from "node:assert/strict";
import { once, EventEmitter } from "node:events";
import * as truba from "../../../src/index.ts";
import { waitingTexts } from "../../support/processes/waiting-texts.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { WorkerPrograms } from "./worker-programs.ts";

const patient = { timeout: "2m" } as const;

/** Resolves with a line for the summary. */
export async function questionRound(): Promise<string> {
  using directory = new TemporaryDirectory();
  await using workers = new WorkerPrograms("question-worker.ts");
  // The first process to open the directory owns it.
  const replaceOwner = () => workers.replace(0, [directory.path]);
  await replaceOwner();
  await using db = await truba.open(directory.path, { shared: true, ...patient });
  const desks = db.workflows("desk");
  await db.queue("tickets").create();
  const { id } = await desks.start(0);
  const tickets: string[] = [];
  const progress = new EventEmitter();
  const over = new AbortController();
  async function call(caller: number): Promise<void> {
    for (let number = 0; !over.signal.aborted; number++) {
      const guest = `guest-${caller}-${number}`;
      const requestId = caller % 2 === 0 ? guest : undefined;
      const ask = () => desks.ask(id, "ticket", guest, { requestId, ...patient });
      const ticket = String(await ask());
      assert.equal(ticket.split(" ")[1], guest);
      if (requestId !== undefined) assert.equal(await ask(), ticket);
      if (tickets.push(ticket) % 30 === 0) progress.emit("served");
    }
  }
  async function disturb(): Promise<void> {
    await once(progress, "served");
    await replaceOwner();
    over.abort();
  }
  await Promise.all([disturb(), ...[...Array(20).keys()].map(call)]);
  tickets.sort((a, b) => Number.parseInt(a) - Number.parseInt(b));
  assert.ok(
    tickets.every((ticket, at) => Number.parseInt(ticket) === at + 1),
    tickets.join(),
  );
  assert.deepEqual(await waitingTexts(db, "tickets"), tickets);
  return `All held: ${tickets.length} questions acted once and got their own answers`;
}
