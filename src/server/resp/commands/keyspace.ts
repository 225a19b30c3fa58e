/**
 * KEYS, FLUSHALL and FLUSHDB. They scan all records in slices, so they do not block other
 * connections or cluster heartbeats. A record that is written concurrently may be missed.
 */
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import type { Operation } from "../../../machines/operation.ts";
import { type Outcome, errorOf } from "../../../machines/outcome.ts";
import { RecordOperation } from "../../../machines/records/record-request.ts";
import { checkSyntax, isWord } from "../call.ts";
import type { ControlCommand } from "../command.ts";
import { globMatches } from "../glob.ts";
import { keySlices } from "../../../node/requests/record-scan.ts";
import { writeResponse } from "../response-writer.ts";
import type { ServerContext } from "../../server-context.ts";

const facts = { kind: "control", group: "records", since: "0.4.0", keys: [0, 0, 0] } as const;

const keysCommand: ControlCommand = {
  ...facts,
  name: "KEYS",
  arity: 2,
  flags: ["readonly", "no_multi"],
  role: "read",
  usage: "pattern",
  help: "Return all record keys that match a glob pattern, in no particular order.",
  control(call, client) {
    const pattern = call.buffer.toString("latin1", call.start(1), call.end(1));
    client.answerExclusively(async () => {
      const { node, clock } = client.context;
      const slices = keySlices(node.routes, clock, { isLocal: client.readsLocally });
      const found: Buffer[] = [];
      let bytes = 0;
      let earlier = { partition: -1, count: 0, bytes: 0 };
      for await (const { route, keys, isFirst } of slices) {
        if (client.gone.aborted) break;
        if (route.id !== earlier.partition)
          earlier = { partition: route.id, count: found.length, bytes };
        else if (isFirst) {
          // The scan restarted on another replica, so drop this partition's keys to avoid
          // duplicates.
          found.length = earlier.count;
          bytes = earlier.bytes;
        }
        for (const key of keys.filter((each) => globMatches(pattern, each))) {
          found.push(Buffer.from(key, "latin1"));
          bytes += key.length;
        }
        if (found.length <= limits.keysMaxCount && bytes <= limits.answerMaxBytes) continue;
        const text = `more than ${limits.keysMaxCount} keys or ${limits.answerMaxBytes} bytes match; use SCAN`;
        throw new TrubaError("TOOLARGE", text);
      }
      return (reply) => writeResponse(found, reply);
    });
  },
};

const flushAll: ControlCommand = {
  ...facts,
  name: "FLUSHALL",
  arity: -1,
  flags: ["write", "no_multi"],
  role: "admin",
  usage: "[ASYNC | SYNC]",
  help: "Delete all records, in batches. Queues, sessions, schedules and documents are kept.",
  control(call, client) {
    const hasMode = call.count === 2 && (isWord(call, 1, "ASYNC") || isWord(call, 1, "SYNC"));
    checkSyntax(call.count === 1 || hasMode);
    client.order.noteWritten("all");
    client.answerExclusively(async () => {
      await deleteAll(client.context);
      return (reply) => reply.ok();
    });
  },
};

export const keyspaceCommands = [keysCommand, flushAll, { ...flushAll, name: "FLUSHDB" }];

/** Deletes each key explicitly, because table order differs between replicas. */
async function deleteAll({ node, clock }: ServerContext): Promise<void> {
  let deleted = 0;
  try {
    for await (const { route, keys } of keySlices(node.routes, clock, { isLocal: false })) {
      if (keys.length === 0) continue;
      const group = { count: keys.length, operations: () => keys.map(deletion) };
      const outcome = await new Promise<Outcome>((resolve) => {
        route.submitAtomic(group, { settle: (_tag, settled) => resolve(settled) }, 0);
      });
      if (outcome.kind === "error") throw errorOf(outcome);
      deleted += keys.length;
    }
  } catch (error) {
    if (deleted === 0 || !(error instanceof TrubaError)) throw error;
    const subject = deleted === 1 ? "1 record was" : `${deleted} records were`;
    const text = `${subject} deleted, then ${error.code} ${error.message}`;
    throw new TrubaError("UNKNOWNOUTCOME", text);
  }
}

function deletion(name: string): Operation {
  return new RecordOperation().at(Buffer.from(name, "latin1")).delete();
}
