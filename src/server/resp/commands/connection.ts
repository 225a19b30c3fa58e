/** Connection commands, which stock Redis clients send before their first request. */
import { TrubaError } from "../../../base/errors.ts";
import { errorOf, errorOutcome } from "../../../machines/outcome.ts";
import { notInteger } from "../../../machines/records/counter.ts";
import { type Call, bytesOf, checkSyntax, integerOf, isWord, textOf } from "../call.ts";
import { type Command, redisVersion, wrongArity } from "../command.ts";
import { writeResponse } from "../response-writer.ts";
import type { RespClient } from "../resp-client.ts";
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

/** Flags of the commands that authenticate. They take effect as soon as they arrive. */
const authFlags = [...facts.flags, "no_auth", "no_multi"];

/** Uses Redis' wording. */
const helloBeforeAuthentication = errorOutcome(
  "NOAUTH",
  "HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time",
);

interface Greeting {
  readonly resp3: boolean | undefined;
  readonly name: string | undefined;
  /** The index of AUTH's user name, which the secret follows; 0 if there is no AUTH. */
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
 * The token takes effect immediately for later requests. The reply is sent in request order, and
 * the switch to RESP3 happens with it.
 */
function hello(call: Call, client: RespClient): void {
  if (call.count > 1 && ![2, 3, undefined].includes(integerOf(call, 1))) {
    // Redis clients check for the NOPROTO code.
    return client.answer((reply) => {
      client.context.counters.errorsAnswered++;
      reply.error("NOPROTO", "unsupported protocol version");
    });
  }
  const { resp3, name, authAt } = parseHello(call);
  if (resp3 === false && client.subscriptions.count > 0)
    throw new TrubaError("ERR", "open subscriptions require RESP3; close them first");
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
    // Must be last, as in Redis: Lettuce misparses fields that follow an empty list.
    modules: [],
  };
}

export const connectionCommands: readonly Command[] = [
  {
    ...facts,
    kind: "control",
    role: "none",
    flags: authFlags,
    name: "HELLO",
    arity: -1,
    usage: "[version [AUTH name token] [SETNAME name]]",
    help: "Select RESP2 or RESP3, optionally authenticate, and return server information.",
    control: hello,
  },
  {
    ...facts,
    kind: "control",
    role: "none",
    flags: authFlags,
    name: "AUTH",
    arity: -2,
    usage: "[name] token",
    help: "Authenticate with a token, whose role sets the connection's permissions. The name must be the token's name or default.",
    control: auth,
  },
  {
    ...facts,
    name: "PING",
    arity: -1,
    usage: "[message]",
    help: "Return PONG, or the message if one is given.",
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
    help: "Return the message.",
    run: (call, _client, reply) => reply.bulk(call.buffer, call.start(1), call.end(1)),
  },
  {
    ...facts,
    kind: "control",
    role: "none",
    name: "QUIT",
    arity: -1,
    help: "Close the connection after replying to earlier requests. Work that it holds is released without counting as a delivery.",
    control: (_call, client) => client.quit(),
  },
  {
    ...facts,
    kind: "control",
    role: "none",
    name: "RESET",
    help: "Reset the connection to its initial state: RESP2, no name and no open MULTI.",
    control: (_call, client) => client.reset(),
  },
  {
    ...facts,
    name: "SELECT",
    arity: 2,
    usage: "index",
    help: "Select a database. Only database 0 exists.",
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
    help: "Serve this connection's reads from the local replica, which may lag. A miss is confirmed with the leader.",
    control: (_call, client) => readLocally(client, true),
  },
  {
    ...facts,
    kind: "control",
    flags: [...facts.flags, "no_multi"],
    name: "READWRITE",
    help: "Undo READONLY, making reads linearizable again.",
    control: (_call, client) => readLocally(client, false),
  },
  {
    ...facts,
    name: "ASKING",
    help: "Do nothing. Redis Cluster clients send this after an ASK redirect, which Truba never issues.",
    run: (_call, _client, reply) => reply.ok(),
  },
];
