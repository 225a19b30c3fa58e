/** A real inbox for its contract suite. */
import { inboxAddCall } from "../../src/postgres/inbox-schema.ts";
import type { InboxUnderTest } from "../contract/inbox.ts";
import { type Log, storeOf } from "./instances.ts";
import { begun, committed } from "./transactions.ts";

export function inboxUnderTest(log: Log): InboxUnderTest {
  return {
    store: storeOf(log),
    insert: (pushes) =>
      committed(log, async (tx) => {
        for (const { id, verb, target, options, payload = null } of pushes)
          await tx.query(inboxAddCall(log.schema), [id, null, verb, target, options, payload]);
      }),
    lock: async (number) => {
      const tx = await begun(log);
      await tx.query(`DELETE FROM ${log.schema}.inbox WHERE number = ${number}`);
      // A closed connection frees its locks only a little later.
      return { [Symbol.asyncDispose]: () => tx.query("ROLLBACK").then(() => tx.end()) };
    },
  };
}
