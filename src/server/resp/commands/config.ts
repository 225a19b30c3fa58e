/**
 * CONFIG: reports the effective values of the Redis settings that apply to Truba. Only the
 * replication factor and the placement can be changed at run time.
 */
import { limits } from "../../../base/limits.ts";
import { errorOutcome } from "../../../machines/outcome.ts";
import { readPlacement } from "../../../node/identity/placement-choice.ts";
import { readReplicationFactor } from "../../../node/identity/replication-factor.ts";
import { isWord, textOf } from "../call.ts";
import { type ControlCommand, runCommand } from "../command.ts";
import { globMatches } from "../glob.ts";
import { warnIfSingleVoter } from "../../members.ts";
import { writeResponse } from "../response-writer.ts";
import type { WriteReply } from "../resp-client.ts";
import { type ServerContext, zeroCounters } from "../../server-context.ts";
import { container } from "../subcommands.ts";

function settingsOf(context: ServerContext): readonly (readonly [name: string, value: string])[] {
  return [
    ["appendfsync", "always"],
    ["appendonly", "yes"],
    ["cluster-enabled", "yes"],
    ["databases", "1"],
    ["maxclients", String(context.connectionsMaxCount)],
    ["maxmemory", String(context.node.memory.budget?.limitBytes ?? 0)],
    ["maxmemory-policy", "noeviction"],
    ["placement", context.node.cluster.placement],
    ["port", String(context.advertised.port)],
    ["proto-max-bulk-len", String(limits.valueMaxBytes)],
    ["replication-factor", String(context.node.cluster.replicationFactor)],
    ["save", ""],
    ["slowlog-log-slower-than", "-1"],
    ["slowlog-max-len", "0"],
    ["timeout", "0"],
  ];
}

const refused = errorOutcome(
  "ERR",
  "the configuration is read at startup from the file, environment and flags; this setting cannot be changed at run time",
);

async function setReplicationFactor(text: string, context: ServerContext): Promise<WriteReply> {
  const { node, logger } = context;
  const replicationFactor = readReplicationFactor(text);
  await node.cluster.setReplicationFactor(replicationFactor);
  logger.info({ replicationFactor }, "changed replication factor");
  warnIfSingleVoter(context);
  return (reply) => reply.ok();
}

async function setPlacement(text: string, context: ServerContext): Promise<WriteReply> {
  const { node, logger } = context;
  const placement = readPlacement(text);
  await node.cluster.setPlacement(placement);
  logger.info({ placement }, "changed placement");
  warnIfSingleVoter(context);
  return (reply) => reply.ok();
}

const setters: ReadonlyMap<string, typeof setPlacement> = new Map([
  ["replication-factor", setReplicationFactor],
  ["placement", setPlacement],
]);

const immediate = container(
  {
    name: "CONFIG",
    group: "server",
    help: "Read and change settings.",
    flags: ["admin", "noscript", "loading", "stale"],
  },
  [
    {
      name: "GET",
      arity: -3,
      usage: "pattern [pattern ...]",
      help: "Return the supported settings that match the glob patterns.",
      run(call, client, reply) {
        const patterns = Array.from({ length: call.count - 2 }, (_, i) =>
          textOf(call, i + 2).toLowerCase(),
        );
        const chosen = settingsOf(client.context).filter(([name]) =>
          patterns.some((pattern) => globMatches(pattern, name)),
        );
        writeResponse(Object.fromEntries(chosen), reply);
      },
    },
    {
      name: "SET",
      role: "admin",
      arity: -4,
      usage: "parameter value [parameter value ...]",
      help: "Change replication-factor or placement (full or spread). The change survives restarts. With a factor of 1 only one member votes, and HEARTBEAT reports a warning. All other settings are read at startup.",
      run: (_call, client) => client.writeError(refused),
    },
    {
      name: "REWRITE",
      role: "admin",
      help: "Return an error: the node never writes its configuration file.",
      run: (_call, client) => client.writeError(refused),
    },
    {
      name: "RESETSTAT",
      role: "admin",
      help: "Reset the counters in the stats section of INFO.",
      run(_call, client, reply) {
        Object.assign(client.context.counters, zeroCounters);
        reply.ok();
      },
    },
  ],
);

/** A setting is changed through the log, so CONFIG SET replies asynchronously. */
export const configCommand: ControlCommand = {
  ...immediate,
  kind: "control",
  flags: [...immediate.flags, "no_multi"],
  control(call, client) {
    const isChange = call.count === 4 && isWord(call, 1, "SET");
    const set = isChange ? setters.get(textOf(call, 2).toLowerCase()) : undefined;
    if (set === undefined) client.answer(() => runCommand(immediate, call, client));
    else client.answerInTurn(() => set(textOf(call, 3), client.context));
  },
};
