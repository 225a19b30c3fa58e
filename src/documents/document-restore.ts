/**
 * Prepares a document's files from a backup for use by a new node. The old cluster's members are
 * evicted, because otherwise nothing would become final again. The new checkpoint names no author
 * and no journal entry, so the node writes under its own name and starts with an empty journal.
 */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import type { Random } from "../base/random.ts";
import { defaultDocument } from "./document-name.ts";
import { HybridClock } from "./order/hybrid-clock.ts";
import { Replica } from "./order/replica.ts";
import { freshSource } from "./source-name.ts";
import { checkpointName, readCheckpointHead } from "./storage/checkpoint-format.ts";
import type { DocumentStore, StoreParts } from "./storage/document-store.ts";
import { encodeHistory } from "./storage/history-record.ts";
import { openStore } from "./storage/store-opening.ts";

/** Reads the entire document. Throws TrubaError DOCUMENTDAMAGED, DATADAMAGED or DATAVERSION. */
export async function restoreDocument(
  name: string,
  parts: StoreParts & { readonly random: Random },
): Promise<void> {
  const { files, clock, random, directory } = parts;
  const { source: _source, ...head } = readCheckpointHead(
    files,
    `${directory}/${checkpointName(1)}`,
  );
  // Validate the file numbers, because they are used in paths.
  const numbers = [...head.history, ...head.order].map(({ file }) => file);
  if (head.name !== name || !numbers.every(Number.isSafeInteger))
    throw new TrubaError(
      "DOCUMENTDAMAGED",
      "its checkpoint refers to files that do not belong to it",
    );
  const { store, damage, missing } = openStore(parts);
  if ((damage ?? missing) !== undefined) throw must(damage ?? missing);
  for await (const _ of store.scan(store.history.first));
  for await (const _ of store.settled(store.order.first));
  const { base, restoreFrom, healed } = await store.readBase();
  if (healed) throw new TrubaError("DOCUMENTDAMAGED", "its checkpoint is damaged");
  const source = freshSource(random, "restore");
  const options = {
    name,
    source,
    lenient: name === defaultDocument,
    clock: new HybridClock(clock),
  };
  const first = new Replica(base === undefined ? options : { ...options, base });
  const replica = await loaded(first, store, restoreFrom);
  const { transactions } = replica.evictAll();
  const arrivedMs = clock.wallMs();
  await store.write({
    head: {
      ...head,
      index: 0,
      counts: [...head.counts, [source, transactions.length]],
      cuts: replica.evicted().map((evicted) => [evicted, must(replica.cutOf(evicted))]),
    },
    base,
    history: transactions.map((transaction) => encodeHistory({ ...transaction, arrivedMs })),
    order: [],
    orderAnew: false,
    inNewFiles: false,
  });
  // The first checkpoint refers to the old node's journal, so it must never be used as a fallback.
  await files.unlink(`${directory}/${checkpointName(1)}`);
  await files.syncDirectory(directory);
}

async function loaded(replica: Replica, store: DocumentStore, from: number): Promise<Replica> {
  for await (const piece of store.scan(from)) replica.restore(piece);
  if (!replica.restored().belowBase) return replica;
  if (store.history.first > 1) throw store.trimmed();
  return loaded(Replica.successor(replica), store, 1);
}
