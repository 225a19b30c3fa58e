/** Adapts a real PostgreSQL inbox to the inbox contract suite. */
import { inboxAddCall } from "../../../src/postgres/inbox-schema.ts";
import type { InboxUnderTest } from "../../contract/inbox.ts";
import { type Log, databaseOf } from "./instances.ts";
import { begun, committed } from "./transactions.ts";

export function inboxUnderTest(log: Log): InboxUnderTest {
  return {
    database: databaseOf(log),
    insert: (pushes) =>
      committed(log, async (tx) => {
        for (const { id, verb, target, options, payload = null } of pushes)
          await tx.query(inboxAddCall(log.schema), [id, null, verb, target, options, payload]);
      }),
    lock: async (number) => {
      const tx = await begun(log);
      await tx.query(`DELETE FROM ${log.schema}.inbox WHERE number = ${number}`);
      // Rolls back explicitly, because a closed connection frees its locks only after a delay.
      return { [Symbol.asyncDispose]: () => tx.query("ROLLBACK").then(() => tx.end()) };
    },
  };
}
