/** Connection commands, which stock Redis clients send before their first request. */
import { TrubaError } from "../../base/errors.ts";
import { errorOf, errorOutcome } from "../../machines/outcome.ts";
import { notInteger } from "../../machines/records/counter.ts";
import { type Call, bytesOf, checkSyntax, integerOf, isWord, textOf } from "../call.ts";
import { type Command, redisVersion, wrongArity } from "../command.ts";
import { writeResponse } from "../resp/response-writer.ts";
import type { RespClient } from "../resp/resp-client.ts";
import { clientNameAt } from "./client.ts";

const facts = {
  kind: "plain",
  arity: 1,
  flags: ["noscript", "loading", "stale", "fast"],
  role: "read",
  group: "connection",
  since: "0.1.0",
  usage: "",
  keys: [0, 0, 0],
} as const;

/** Of commands that show a token. They take effect when they arrive. */
const atTheDoor = [...facts.flags, "no_auth", "no_multi"];

/** In the words of Redis. */
const helloBeforeAuthentication = errorOutcome(
  "NOAUTH",
  "HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time",
);

interface Greeting {
  readonly resp3: boolean | undefined;
  readonly name: string | undefined;
  /** Where in the call the name and the secret of AUTH stand; 0 = there is none. */
  readonly authAt: number;
}

/** HELLO [version [AUTH user password] [SETNAME name]]: applied entirely or not at all. */
function parseHello(call: Call): Greeting {
  if (call.count === 1) return { resp3: undefined, name: undefined, authAt: 0 };
  const version = integerOf(call, 1);
  if (version === undefined)
    throw new TrubaError("ERR", "Protocol version is not an integer or out of range");
  let name: string | undefined;
  let authAt = 0;
  for (let i = 2; i < call.count;) {
    if (isWord(call, i, "AUTH") && i + 2 < call.count) {
      authAt = i + 1;
      i += 3;
      continue;
    }
    checkSyntax(isWord(call, i, "SETNAME") && i + 1 < call.count);
    name = clientNameAt(call, i + 1);
    i += 2;
  }
  return { resp3: version === 3, name, authAt };
}

/**
 * The token takes effect at once, for the requests that follow. The answer, and with it the switch
 * to RESP3, waits for its turn.
 */
function hello(call: Call, client: RespClient): void {
  if (call.count > 1 && ![2, 3, undefined].includes(integerOf(call, 1))) {
    // Redis' clients look for its own word.
    return client.answer((reply) => {
      client.context.counters.errorsAnswered++;
      reply.error("NOPROTO", "unsupported protocol version");
    });
  }
  const { resp3, name, authAt } = parseHello(call);
  if (resp3 === false && client.subscriptions.count > 0)
    throw new TrubaError("ERR", "subscriptions are open, which take RESP3; close them first");
  if (authAt > 0 && !client.authenticate(bytesOf(call, authAt + 1), textOf(call, authAt))) return;
  if (client.admission.grant === undefined) throw errorOf(helloBeforeAuthentication);
  if (name !== undefined) client.name = name;
  client.answer((reply) => {
    if (resp3 !== undefined) reply.resp3 = resp3;
    writeResponse(greetingOf(client), reply);
  });
}

function auth(call: Call, client: RespClient): void {
  checkSyntax(call.count <= 3);
  const name = call.count === 3 ? textOf(call, 1) : undefined;
  if (client.authenticate(bytesOf(call, call.count - 1), name))
    client.answer((reply) => reply.ok());
}

function readLocally(client: RespClient, isLocal: boolean): void {
  client.readsLocally = isLocal;
  client.answer((reply) => reply.ok());
}

function greetingOf({ id, respVersion, context }: RespClient): object {
  return {
    server: "truba",
    version: redisVersion,
    proto: respVersion,
    id,
    mode: "cluster",
    role: "master",
    truba_version: context.version,
    time_ms: context.node.requests.logTimeMs,
    // Last, as in Redis: Lettuce loses its place behind an empty list.
    modules: [],
  };
}

export const connectionCommands: readonly Command[] = [
  {
    ...facts,
    kind: "control",
    role: "none",
    flags: atTheDoor,
    name: "HELLO",
    arity: -1,
    usage: "[version [AUTH name token] [SETNAME name]]",
    help: "Chooses RESP2 or RESP3, shows a token, and tells about the server.",
    control: hello,
  },
  {
    ...facts,
    kind: "control",
    role: "none",
    flags: atTheDoor,
    name: "AUTH",
    arity: -2,
    usage: "[name] token",
    help: "Shows a token, which decides this connection's rights. The name is that of the token, or default.",
    control: auth,
  },
  {
    ...facts,
    name: "PING",
    arity: -1,
    usage: "[message]",
    help: "PONG, or the message.",
    run(call, _client, reply) {
      if (call.count === 1) reply.simple("PONG");
      else if (call.count === 2) reply.bulk(call.buffer, call.start(1), call.end(1));
      else throw wrongArity("PING");
    },
  },
  {
    ...facts,
    name: "ECHO",
    arity: 2,
    usage: "message",
    help: "The message.",
    run: (call, _client, reply) => reply.bulk(call.buffer, call.start(1), call.end(1)),
  },
  {
    ...facts,
    kind: "control",
    role: "none",
    name: "QUIT",
    arity: -1,
    help: "Answers the earlier requests, then OK, then closes the connection. Work that it holds goes back uncounted.",
    control: (_call, client) => client.quit(),
  },
  {
    ...facts,
    kind: "control",
    role: "none",
    name: "RESET",
    help: "Makes the connection as new: RESP2, no name, no group.",
    control: (_call, client) => client.reset(),
  },
  {
    ...facts,
    name: "SELECT",
    arity: 2,
    usage: "index",
    help: "There is one database, 0.",
    run(call, _client, reply) {
      const index = integerOf(call, 1);
      if (index === undefined) throw errorOf(notInteger);
      if (index !== 0) throw new TrubaError("ERR", "SELECT is not allowed in cluster mode");
      reply.ok();
    },
  },
  {
    ...facts,
    kind: "control",
    flags: [...facts.flags, "no_multi"],
    name: "READONLY",
    help: "This connection reads the node's own replica, which may lag. A read that finds nothing asks the leader first.",
    control: (_call, client) => readLocally(client, true),
  },
  {
    ...facts,
    kind: "control",
    flags: [...facts.flags, "no_multi"],
    name: "READWRITE",
    help: "Takes READONLY back: reads are linearizable.",
    control: (_call, client) => readLocally(client, false),
  },
  {
    ...facts,
    name: "ASKING",
    help: "Accepted: a client of Redis Cluster sends it before it follows an ASK. There are none here.",
    run: (_call, _client, reply) => reply.ok(),
  },
];
