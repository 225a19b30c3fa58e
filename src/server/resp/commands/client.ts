/** CLIENT: this node's connections and their self-reported details. */
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import type { RespWriter } from "../../../protocol/resp/resp-writer.ts";
import { type Call, checkSyntax, integerOf, isWord, quoted, textOf } from "../call.ts";
import type { PlainCommand, Subcommand } from "../command.ts";
import { addressText } from "../../../base/network/addresses.ts";
import type { RespClient } from "../resp-client.ts";
import type { ListedClient, ServerContext } from "../../server-context.ts";
import { type SubcommandRow, container } from "../subcommands.ts";

/** Parses a name, which may be empty. Whitespace is rejected: it could forge a CLIENT LIST line. */
export function clientNameAt(call: Call, index: number, label = "Client names"): string {
  const bytes = call.end(index) - call.start(index);
  const max = limits.clientNameMaxBytes;
  if (bytes > max)
    throw new TrubaError("BADVALUE", `${label} is ${bytes} bytes; the limit is ${max}`);
  const name = textOf(call, index);
  if (/^[!-~]*$/.test(name)) return name;
  throw new TrubaError("ERR", `${label} cannot contain spaces, newlines or special characters.`);
}

/** One line of CLIENT LIST. Fields that are not measured are omitted. */
function clientLine(client: ListedClient, context: ServerContext): string {
  const ageSeconds = Math.max(0, Math.floor((context.clock.wallMs() - client.connectedMs) / 1_000));
  const fields = [
    `id=${client.id}`,
    `addr=${addressText(client.remote)}`,
    `laddr=${addressText(client.local)}`,
    `name=${client.name}`,
    `age=${ageSeconds}`,
    "flags=N",
    "db=0",
    `cmd=${client.lastCommand.toLowerCase()}`,
    `user=${client.admission.grant?.name ?? "default"}`,
    `lib-name=${client.libraryName}`,
    `lib-ver=${client.libraryVersion}`,
    `resp=${client.respVersion}`,
  ];
  return `${fields.join(" ")}\n`;
}

function list(call: Call, client: RespClient, reply: RespWriter): void {
  const { context } = client;
  let listed: readonly ListedClient[] = [...context.sessions.values()];
  if (call.count > 2) {
    const byType = isWord(call, 2, "TYPE") && call.count === 4;
    if (byType && !isWord(call, 3, "NORMAL")) listed = [];
    else if (isWord(call, 2, "ID") && call.count > 3) {
      const ids = new Set<number | undefined>();
      for (let i = 3; i < call.count; i++) ids.add(integerOf(call, i));
      if (ids.has(undefined)) throw new TrubaError("ERR", "Invalid client ID");
      listed = listed.filter(({ id }) => ids.has(id));
    } else checkSyntax(byType);
  }
  reply.verbatim("txt", listed.map((each) => clientLine(each, context)).join(""));
}

/** Selects the connections that CLIENT KILL closes. */
interface KillFilter {
  readonly id?: number;
  readonly address?: string;
  /** All connections are of the type `normal`. */
  readonly type?: string;
  readonly user?: string;
  readonly skipSelf: boolean;
}

function parseKill(call: Call): KillFilter {
  if (call.count === 3) return { address: textOf(call, 2), skipSelf: false };
  let filter: KillFilter = { skipSelf: true };
  for (let i = 2; i < call.count; i += 2) {
    checkSyntax(i + 1 < call.count);
    if (isWord(call, i, "ID")) {
      const id = integerOf(call, i + 1);
      if (id === undefined || id < 1)
        throw new TrubaError("ERR", "client-id should be greater than 0");
      filter = { ...filter, id };
    } else if (isWord(call, i, "ADDR")) filter = { ...filter, address: textOf(call, i + 1) };
    else if (isWord(call, i, "USER")) filter = { ...filter, user: textOf(call, i + 1) };
    else if (isWord(call, i, "TYPE")) {
      const type = textOf(call, i + 1).toLowerCase();
      if (!["normal", "master", "replica", "slave", "pubsub"].includes(type))
        throw new TrubaError("ERR", `Unknown client type ${quoted(call, i + 1)}`);
      filter = { ...filter, type };
    } else {
      const skipSelf = isWord(call, i + 1, "YES");
      checkSyntax(isWord(call, i, "SKIPME") && (skipSelf || isWord(call, i + 1, "NO")));
      filter = { ...filter, skipSelf };
    }
  }
  if ((filter.id ?? filter.address ?? filter.type ?? filter.user) === undefined) {
    throw new TrubaError("ERR", "CLIENT KILL needs an ID, ADDR, TYPE or USER");
  }
  return filter;
}

function kill(call: Call, client: RespClient, reply: RespWriter): void {
  const filter = parseKill(call);
  let killed = 0;
  const { sessions } = client.context;
  for (const other of sessions.values()) {
    if (filter.id !== undefined && other.id !== filter.id) continue;
    if (filter.address !== undefined && addressText(other.remote) !== filter.address) continue;
    if (filter.type !== undefined && filter.type !== "normal") continue;
    if (filter.user !== undefined && other.admission.grant?.name !== filter.user) continue;
    if (other.id === client.id) {
      if (filter.skipSelf) continue;
      client.closeAfterAnswers();
    } else {
      other.destroy();
      sessions.delete(other.id);
    }
    killed++;
  }
  if (call.count > 3) reply.integer(killed);
  else if (killed > 0) reply.ok();
  else throw new TrubaError("ERR", "No such client");
}

function setInfo(call: Call, client: RespClient, reply: RespWriter): void {
  if (isWord(call, 2, "LIB-NAME")) client.libraryName = clientNameAt(call, 3, "lib-name");
  else if (isWord(call, 2, "LIB-VER")) client.libraryVersion = clientNameAt(call, 3, "lib-ver");
  else if (isWord(call, 2, "PROCESS")) {
    client.process = clientNameAt(call, 3, "process");
    client.context.onProcess?.(client);
  } else throw new TrubaError("ERR", `Unrecognized option ${quoted(call, 2)}`);
  reply.ok();
}

/** A switch that accepts only the values that match the node's fixed behaviour. */
function fixedSwitch(
  name: string,
  usage: string,
  help: string,
  refused?: { words: readonly string[]; why: string },
): Subcommand {
  return {
    name,
    arity: refused === undefined ? 3 : -3,
    usage,
    help,
    run(call, _client, reply) {
      const isGiven = (word: string): boolean => isWord(call, 2, word);
      if (refused?.words.some(isGiven) === true) throw new TrubaError("ERR", refused.why);
      checkSyntax(call.count === 3 && usage.split(" | ").some(isGiven));
      reply.ok();
    },
  };
}

const subcommands: readonly SubcommandRow[] = [
  {
    name: "ID",
    help: "Return the connection's id.",
    run: (_call, client, reply) => reply.integer(client.id),
  },
  {
    name: "SETNAME",
    arity: 3,
    usage: "name",
    help: "Set the connection's name.",
    run(call, client, reply) {
      client.name = clientNameAt(call, 2);
      reply.ok();
    },
  },
  {
    name: "GETNAME",
    help: "Return the connection's name, or nil.",
    run: (_call, client, reply) =>
      client.name === "" ? reply.nullBulk() : reply.bulkText(client.name),
  },
  {
    name: "SETINFO",
    arity: 4,
    usage: "LIB-NAME name | LIB-VER version | PROCESS pid@host",
    help: "Set the client library's name or version, or the process that lists of workers show.",
    run: setInfo,
  },
  {
    name: "INFO",
    help: "Describe this connection in the format of CLIENT LIST.",
    run: (_call, client, reply) => reply.verbatim("txt", clientLine(client, client.context)),
  },
  {
    name: "LIST",
    arity: -2,
    usage: "[TYPE normal | ID id [id ...]]",
    help: "List connections, one per line.",
    run: list,
  },
  {
    name: "KILL",
    role: "admin",
    arity: -3,
    usage: "address | [ID id] [ADDR address] [TYPE type] [USER name] [SKIPME yes | SKIPME no]",
    help: "Close matching connections and return their count.",
    run: kill,
  },
  fixedSwitch("REPLY", "ON", "Accept only ON: replies are always sent.", {
    words: ["OFF", "SKIP"],
    why: "replies cannot be disabled: CLIENT REPLY can only be ON",
  }),
  fixedSwitch("TRACKING", "OFF", "Accept only OFF: key tracking is not supported.", {
    words: ["ON"],
    why: "key tracking is not supported: CLIENT TRACKING can only be OFF",
  }),
  fixedSwitch(
    "NO-EVICT",
    "ON | OFF",
    "Do nothing: clients are never evicted for memory used by others.",
  ),
  fixedSwitch("NO-TOUCH", "ON | OFF", "Do nothing: reads never modify keys."),
  {
    name: "UNPAUSE",
    role: "admin",
    help: "Do nothing: clients are never paused.",
    run: (_call, _client, reply) => reply.ok(),
  },
  {
    name: "GETREDIR",
    help: "Return -1: key tracking is not supported.",
    run: (_call, _client, reply) => reply.integer(-1),
  },
  {
    name: "MAINT_NOTIFICATIONS",
    arity: -3,
    usage: "ON [parameter value ...] | OFF",
    help: "Accept only OFF: maintenance notifications are not supported.",
    run(call, _client, reply) {
      if (isWord(call, 2, "OFF")) reply.ok();
      else throw new TrubaError("ERR", "maintenance notifications are not supported");
    },
  },
];

export const clientCommand: PlainCommand = container(
  {
    name: "CLIENT",
    group: "connection",
    help: "Inspect and manage client connections.",
    flags: ["noscript", "loading", "stale"],
  },
  subcommands,
);
