/** Commands about the node: its size, its time, its checkpoints, its digests. */
import { TrubaError, errorText } from "../../base/errors.ts";
import { errorOutcome } from "../../machines/outcome.ts";
import { recordQueries } from "../../node/routing/record-queries.ts";
import type { RespWriter } from "../../protocol/resp-writer.ts";
import { anyName } from "../access.ts";
import { type Call, bytesOf } from "../call.ts";
import type { Command, PlainCommand, Subcommand } from "../command.ts";
import { keyAt } from "../record-read.ts";
import { writeResponse } from "../resp/response-writer.ts";
import type { RespClient, WriteReply } from "../resp/resp-client.ts";
import type { ServerContext } from "../server-context.ts";
import { container } from "../subcommands.ts";

const facts = {
  kind: "plain",
  arity: 1,
  flags: ["loading", "stale", "fast"],
  role: "read",
  group: "server",
  since: "0.1.0",
  usage: "",
  keys: [0, 0, 0],
} as const;

/** Writes a checkpoint of every partition; tells whether all are durable. */
async function saveAll(context: ServerContext): Promise<boolean> {
  try {
    return await context.node.checkpoint();
  } catch (error) {
    context.logger.error(
      { error: errorText(error) },
      "a checkpoint that a client asked for failed",
    );
    return false;
  }
}

/** SAVE is answered when the checkpoint is durable; the connection waits, the node does not. */
function save(_call: Call, client: RespClient): void {
  if (client.transactions.isOpen) {
    client.refuse(errorOutcome("ERR", "SAVE is not allowed inside MULTI"));
    return;
  }
  const saved = saveAll(client.context).then((durable): WriteReply => {
    if (durable) return (reply) => reply.ok();
    throw new TrubaError(
      "ERR",
      "the checkpoint could not be written; the log of the node says why",
    );
  });
  client.answerLater(saved);
}

const digest: PlainCommand = {
  ...facts,
  name: "TRUBA.DIGEST",
  help: "For each partition with a replica on this node: its number, the position and the number of its last applied operation, the digest of its state.",
  run(_call, client, reply) {
    const { replicas } = client.context.node;
    const rows = replicas.map(({ id, position, number, state }) => [
      id,
      position,
      number,
      state.digest,
    ]);
    writeResponse(rows, reply);
  },
};

/** A list that tools for Redis ask for and that is always empty here. */
function emptyList(name: string, usage = ""): Subcommand {
  const arity = usage === "" ? 2 : -2;
  return { name, arity, usage, help: "Empty.", run: (_call, _client, reply) => reply.array(0) };
}

function forTools(name: string, help: string, subcommands: readonly Subcommand[]): PlainCommand {
  return container({ name, group: "server", help, flags: ["loading", "stale"] }, subcommands);
}

const memoryUsage: Subcommand = {
  name: "USAGE",
  arity: -3,
  usage: "key [SAMPLES count]",
  help: "Bytes that a record's row takes in memory, without its share of the index; nil if there is none.",
  key: 2,
  run(call, { context }, reply) {
    const replica = context.node.routeOf(keyAt(call, 2, context).slot).mustBeLocal();
    writeUsage(recordQueries["records.bytes"](replica, { key: bytesOf(call, 2) }), reply);
  },
  async query(call, { context }, isLocal) {
    const route = context.node.routeOf(keyAt(call, 2, context).slot);
    const input = { key: bytesOf(call, 2) };
    const found = isLocal ? await route.query("records.bytes", input, { isLocal }) : 0;
    const bytes = found > 0 ? found : await route.query("records.bytes", input);
    return (reply) => writeUsage(bytes, reply);
  },
};

function writeUsage(bytes: number, reply: RespWriter): void {
  if (bytes === 0) reply.nullBulk();
  else reply.integer(bytes);
}

export const serverCommands: readonly Command[] = [
  {
    ...facts,
    name: "DBSIZE",
    flags: ["readonly", "fast"],
    help: "How many records there are.",
    run(_call, client, reply) {
      let records = 0;
      for (const route of client.context.node.routes)
        records += route.mustBeLocal().stack.records.count;
      reply.integer(records);
    },
    async query(_call, { context }, isLocal) {
      const counts = await Promise.all(
        context.node.routes.map((route) => route.query("records.count", {}, { isLocal })),
      );
      return (reply) => reply.integer(counts.reduce((sum, { count }) => sum + count, 0));
    },
  },
  {
    ...facts,
    name: "TIME",
    help: "The node's wall clock: seconds, and microseconds within the second.",
    run(_call, client, reply) {
      const ms = client.context.clock.wallMs();
      writeResponse([String(Math.floor(ms / 1_000)), String((ms % 1_000) * 1_000)], reply);
    },
  },
  {
    ...facts,
    kind: "control",
    role: "admin",
    name: "SAVE",
    flags: ["admin", "noscript"],
    help: "Writes a checkpoint; answers when it is durable. Other connections are served meanwhile.",
    control: save,
  },
  {
    ...facts,
    role: "admin",
    name: "BGSAVE",
    arity: -1,
    flags: ["admin", "noscript"],
    usage: "[SCHEDULE]",
    help: "Begins to write a checkpoint.",
    run(_call, client, reply) {
      void saveAll(client.context);
      reply.simple("Background saving started");
    },
  },
  {
    ...facts,
    name: "LASTSAVE",
    help: "When SAVE or BGSAVE last succeeded, or the node started, in seconds since 1970. The node also writes checkpoints by itself.",
    run: (_call, client, reply) =>
      reply.integer(Math.floor(client.context.node.checkpoints.completedMs / 1_000)),
  },
  digest,
  container(
    { name: "ACL", group: "server", help: "About users.", flags: ["noscript", "loading", "stale"] },
    [
      {
        name: "WHOAMI",
        help: "The name of the token that this connection has shown; default where none is wanted.",
        run: (_call, client, reply) => reply.bulkText(client.admission.grant?.name ?? anyName),
      },
    ],
  ),
  container({ name: "MEMORY", group: "server", help: "About memory.", flags: ["readonly"] }, [
    memoryUsage,
  ]),
  forTools("LATENCY", "No events are kept; INFO truba tells how late the event loop is.", [
    emptyList("LATEST"),
    emptyList("HISTORY", "event"),
    {
      ...emptyList("HISTOGRAM", "[command [command ...]]"),
      run: (_call, _client, reply) => reply.map(0),
    },
  ]),
  forTools("SLOWLOG", "The slow log is off, as with slowlog-log-slower-than -1.", [
    emptyList("GET", "[count]"),
    { ...emptyList("LEN"), help: "0.", run: (_call, _client, reply) => reply.integer(0) },
    { ...emptyList("RESET"), help: "OK.", run: (_call, _client, reply) => reply.ok() },
  ]),
  forTools("MODULE", "There are no modules.", [emptyList("LIST")]),
];
