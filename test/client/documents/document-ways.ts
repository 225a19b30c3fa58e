/** A client on any transport, with access to its node so that a test can act as the peers. */
import type { Documents } from "../../../src/documents/documents.ts";
import { TestNode } from "../test-node.ts";
import { type Way, clientOf } from "../ways.ts";

export async function documentWorld(way: Way) {
  const node = await TestNode.start();
  const { documents } = node.node;
  let watching = 0;
  const watch = documents.watch.bind(documents);
  documents.watch = (name, listener) => {
    const begun = watch(name, listener);
    watching++;
    return {
      resume: () => begun.resume(),
      close() {
        watching--;
        begun.close();
      },
    };
  };
  const db = await clientOf(node, way);
  // An embedded database does not keep the process alive.
  const alive = setInterval(() => {}, 1_000);
  return {
    db,
    node,
    documents,
    /** The number of open watches at the node. */
    watching: () => watching,
    async [Symbol.asyncDispose]() {
      clearInterval(alive);
      await db.close();
      await node.stop();
    },
  };
}

/** Delivers a transaction as if a plain peer had sent it. */
export function fromPeer(documents: Documents, id: number, ...operations: readonly object[]) {
  const transaction = { source: "peer", id, payload: JSON.stringify(operations) };
  return documents.receive("default", [transaction], { source: null, kind: "plain" });
}
