/** Commands about the node: its size, its time, its checkpoints, its digests. */
import { TrubaError, errorText } from "../../../base/errors.ts";
import { errorOutcome } from "../../../machines/outcome.ts";
import { recordQueries } from "../../../node/routing/record-queries.ts";
import type { RespWriter } from "../../../protocol/resp/resp-writer.ts";
import { anyName } from "../../access.ts";
import { type Call, bytesOf } from "../call.ts";
import type { Command, PlainCommand, Subcommand } from "../command.ts";
import { keyAt } from "../../record-read.ts";
import { writeResponse } from "../response-writer.ts";
import type { RespClient, WriteReply } from "../resp-client.ts";
import type { ServerContext } from "../../server-context.ts";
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

/** Checkpoints every partition, and returns whether all checkpoints are durable. */
async function saveAll(context: ServerContext): Promise<boolean> {
  try {
    return await context.node.checkpoint();
  } catch (error) {
    context.logger.error({ error: errorText(error) }, "client-requested checkpoint failed");
    return false;
  }
}

/** SAVE replies when the checkpoint is durable. It blocks only this connection. */
function save(_call: Call, client: RespClient): void {
  if (client.transactions.isOpen) {
    client.refuse(errorOutcome("ERR", "SAVE is not allowed inside MULTI"));
    return;
  }
  const saved = saveAll(client.context).then((durable): WriteReply => {
    if (durable) return (reply) => reply.ok();
    throw new TrubaError(
      "ERR",
      "the checkpoint could not be written; see the node's log for the cause",
    );
  });
  client.answerLater(saved);
}

const digest: PlainCommand = {
  ...facts,
  name: "TRUBA.DIGEST",
  help: "Return each local replica's partition number, applied position, last applied operation number and state digest.",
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

/** A subcommand that Redis tools call and that always returns an empty list. */
function emptyList(name: string, usage = ""): Subcommand {
  const arity = usage === "" ? 2 : -2;
  return {
    name,
    arity,
    usage,
    help: "Return an empty list.",
    run: (_call, _client, reply) => reply.array(0),
  };
}

function forTools(name: string, help: string, subcommands: readonly Subcommand[]): PlainCommand {
  return container({ name, group: "server", help, flags: ["loading", "stale"] }, subcommands);
}

const memoryUsage: Subcommand = {
  name: "USAGE",
  arity: -3,
  usage: "key [SAMPLES count]",
  help: "Return a record's memory usage in bytes, excluding the index, or nil if it does not exist.",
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
    help: "Return the number of records.",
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
    help: "Return the node's wall-clock time as Unix seconds and microseconds.",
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
    help: "Write a checkpoint and reply when it is durable. Other connections are served meanwhile.",
    control: save,
  },
  {
    ...facts,
    role: "admin",
    name: "BGSAVE",
    arity: -1,
    flags: ["admin", "noscript"],
    usage: "[SCHEDULE]",
    help: "Start a checkpoint in the background.",
    run(_call, client, reply) {
      void saveAll(client.context);
      reply.simple("Background saving started");
    },
  },
  {
    ...facts,
    name: "LASTSAVE",
    help: "Return the Unix time of the last successful SAVE or BGSAVE, or of startup if there was none. The node also writes checkpoints automatically.",
    run: (_call, client, reply) =>
      reply.integer(Math.floor(client.context.node.checkpoints.completedMs / 1_000)),
  },
  digest,
  container(
    {
      name: "ACL",
      group: "server",
      help: "Inspect the current user.",
      flags: ["noscript", "loading", "stale"],
    },
    [
      {
        name: "WHOAMI",
        help: "Return the name of this connection's token, or default if the node has no tokens.",
        run: (_call, client, reply) => reply.bulkText(client.admission.grant?.name ?? anyName),
      },
    ],
  ),
  container(
    { name: "MEMORY", group: "server", help: "Inspect memory usage.", flags: ["readonly"] },
    [memoryUsage],
  ),
  forTools("LATENCY", "Return empty latency reports. INFO truba shows the event loop delay.", [
    emptyList("LATEST"),
    emptyList("HISTORY", "event"),
    {
      ...emptyList("HISTOGRAM", "[command [command ...]]"),
      run: (_call, _client, reply) => reply.map(0),
    },
  ]),
  forTools("SLOWLOG", "Return an empty slow log, as with slowlog-log-slower-than -1.", [
    emptyList("GET", "[count]"),
    { ...emptyList("LEN"), help: "Return 0.", run: (_call, _client, reply) => reply.integer(0) },
    { ...emptyList("RESET"), help: "Return OK.", run: (_call, _client, reply) => reply.ok() },
  ]),
  forTools("MODULE", "Return an empty module list: modules are not supported.", [
    emptyList("LIST"),
  ]),
];
