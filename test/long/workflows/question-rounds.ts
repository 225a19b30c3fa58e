/**
 * 20 callers ask one run for numbered tickets, while the process that serves them is killed. Each
 * must get its own ticket, and the run must have printed exactly the tickets that callers have got.
 */
import assert from "node:assert/strict";
import { once, EventEmitter } from "node:events";
import * as truba from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { waitingTexts } from "../../support/processes/waiting-texts.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import { WorkerPrograms } from "./worker-programs.ts";

const patient = { timeout: "2m" } as const;

/**
 * With `flags`, kills a node of three: in turn the leader, if there is one, and each of the others.
 * Otherwise kills the owner of a shared directory. Resolves with a line for the summary.
 */
export async function questionRounds(kills: number, flags?: readonly string[]): Promise<string> {
  let count = 0;
  if (flags !== undefined) count = await onNodes(kills, flags);
  else for (let kill = 0; kill < kills; kill++) count += await inDirectory();
  return `All held: ${count} questions acted once and got their own answers, through ${kills} kills`;
}

async function inDirectory(): Promise<number> {
  using directory = new TemporaryDirectory();
  await using workers = new WorkerPrograms("question-worker.ts");
  // The first process to open the directory owns it.
  const replaceOwner = () => workers.replace(0, [directory.path]);
  await replaceOwner();
  await using db = await truba.open(directory.path, { shared: true, ...patient });
  return await askThrough(db, 1, replaceOwner);
}

async function onNodes(kills: number, flags: readonly string[]): Promise<number> {
  await using cluster = await ProcessCluster.start({ flags });
  const addresses = pluck(cluster.nodes, "address");
  await using workers = new WorkerPrograms("question-worker.ts");
  await workers.replace(0, addresses);
  await using db = await truba.connect(addresses, patient);
  return await askThrough(db, kills, async (kill) => {
    const isLeader = kill % 2 === 0 && !flags.includes("--log");
    const node = isLeader ? await cluster.leader() : cluster.node(kill % 3);
    assert.equal((await node.end("SIGKILL")).signal, "SIGKILL", node.stderr);
    await node.start();
    await cluster.whole();
  });
}

async function askThrough(
  db: truba.Truba,
  kills: number,
  kill: (number: number) => Promise<void>,
): Promise<number> {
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
    for (let number = 0; number < kills; number++) {
      await once(progress, "served");
      await kill(number);
    }
    over.abort();
  }
  await Promise.all([disturb(), ...[...Array(20).keys()].map(call)]);
  tickets.sort((a, b) => Number.parseInt(a) - Number.parseInt(b));
  assert.ok(
    tickets.every((ticket, at) => Number.parseInt(ticket) === at + 1),
    tickets.join(),
  );
  assert.deepEqual(await waitingTexts(db, "tickets"), tickets);
  return tickets.length;
}
