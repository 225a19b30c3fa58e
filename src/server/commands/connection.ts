/** Connection commands, which stock Redis clients send before their first request. */
import type { RespWriter } from "../../protocol/resp-writer.ts";
import { type ErrorOutcome, errorOutcome } from "../../machines/outcome.ts";
import { type Call, integerOf, isWord, textOf, syntaxError } from "../call.ts";
import { checkClientName } from "../client-name.ts";
import { type Command, redisVersion } from "../command.ts";
import { type CommandSession, writeError } from "../resp/session.ts";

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
function parseHello(call: Call): Greeting | ErrorOutcome {
  if (call.count === 1) return { resp3: undefined, name: undefined, authAt: 0 };
  const version = integerOf(call, 1);
  if (version === undefined)
    return errorOutcome("ERR", "Protocol version is not an integer or out of range");
  let name: string | undefined;
  let authAt = 0;
  for (let i = 2; i < call.count;) {
    if (isWord(call, i, "AUTH") && i + 2 < call.count) {
      authAt = i + 1;
      i += 3;
      continue;
    }
    if (!isWord(call, i, "SETNAME") || i + 1 >= call.count) return syntaxError;
    const failed = checkClientName(call, i + 1, "Client names");
    if (failed !== undefined) return failed;
    name = textOf(call, i + 1);
    i += 2;
  }
  return { resp3: version === 3, name, authAt };
}

/**
 * The token takes effect at once, for the requests that follow. The answer, and with it the switch
 * to RESP3, waits for its turn.
 */
function hello(call: Call, session: CommandSession): void {
  if (call.count > 1 && ![2, 3, undefined].includes(integerOf(call, 1))) {
    // Redis' clients look for its own word.
    session.answer((reply) => reply.error("NOPROTO", "unsupported protocol version"));
    return;
  }
  const greeting = parseHello(call);
  if ("text" in greeting) {
    session.refuse(greeting);
    return;
  }
  const { resp3, name, authAt } = greeting;
  if (resp3 === false && session.subscriptions.count > 0) {
    session.refuse(
      errorOutcome("ERR", "subscriptions are open, which take RESP3; close them first"),
    );
    return;
  }
  if (authAt > 0 && !tryToken(call, session, { nameAt: authAt, secretAt: authAt + 1 })) return;
  if (session.admission.grant === undefined) {
    session.refuse(helloBeforeAuthentication);
    return;
  }
  if (name !== undefined) session.name = name;
  session.answer((reply) => {
    if (resp3 !== undefined) reply.resp3 = resp3;
    writeGreeting(session, reply);
  });
}

function auth(call: Call, session: CommandSession): void {
  if (call.count > 3) session.refuse(syntaxError);
  else {
    const nameAt = call.count === 3 ? 1 : 0;
    if (tryToken(call, session, { nameAt, secretAt: nameAt + 1 })) {
      session.answer((reply) => reply.ok());
    }
  }
}

/** Whether the token is accepted. Failures get ever later answers, then close the connection. */
function tryToken(
  call: Call,
  session: CommandSession,
  at: { nameAt: number; secretAt: number },
): boolean {
  const { admission, context } = session;
  const secret = call.buffer.subarray(call.start(at.secretAt), call.end(at.secretAt));
  const { failure: failed, afterMs } = admission.attempt(
    secret,
    at.nameAt === 0 ? undefined : textOf(call, at.nameAt),
  );
  if (failed === undefined) return true;
  if (afterMs === 0) session.refuse(failed);
  else {
    const answer = session.answerLater();
    context.clock.after(afterMs, () => answer((reply) => writeError(reply, failed)));
    if (admission.exhausted) session.closeAfterAnswers();
  }
  return false;
}

function readLocally(session: CommandSession, isLocal: boolean): void {
  session.readsLocally = isLocal;
  session.answer((reply) => reply.ok());
}

function writeGreeting(session: CommandSession, reply: RespWriter): void {
  reply.map(9);
  reply.bulkText("server");
  reply.bulkText("truba");
  reply.bulkText("version");
  reply.bulkText(redisVersion);
  reply.bulkText("proto");
  reply.integer(reply.resp3 ? 3 : 2);
  reply.bulkText("id");
  reply.integer(session.id);
  reply.bulkText("mode");
  reply.bulkText("cluster");
  reply.bulkText("role");
  reply.bulkText("master");
  reply.bulkText("truba_version");
  reply.bulkText(session.context.version);
  reply.bulkText("time_ms");
  reply.integer(session.context.node.requests.logTimeMs);
  // Last, as in Redis: Lettuce loses its place behind an empty list.
  reply.bulkText("modules");
  reply.array(0);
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
    help: "Shows a token, on which depends what this connection may do. The name is that of the token, or default.",
    control: auth,
  },
  {
    ...facts,
    name: "PING",
    arity: -1,
    usage: "[message]",
    help: "PONG, or the message.",
    run(call, _session, reply) {
      if (call.count === 1) reply.simple("PONG");
      else if (call.count === 2) reply.bulk(call.buffer, call.start(1), call.end(1));
      else writeError(reply, errorOutcome("ERR", "wrong number of arguments for 'ping' command"));
    },
  },
  {
    ...facts,
    name: "ECHO",
    arity: 2,
    usage: "message",
    help: "The message.",
    run: (call, _session, reply) => reply.bulk(call.buffer, call.start(1), call.end(1)),
  },
  {
    ...facts,
    kind: "control",
    role: "none",
    name: "QUIT",
    arity: -1,
    help: "Answers what was asked before, then OK, then closes the connection.",
    control: (_call, session) => session.quit(),
  },
  {
    ...facts,
    kind: "control",
    role: "none",
    name: "RESET",
    help: "Makes the connection as new: RESP2, no name, no group.",
    control: (_call, session) => session.reset(),
  },
  {
    ...facts,
    name: "SELECT",
    arity: 2,
    usage: "index",
    help: "There is one database, 0.",
    run(call, _session, reply) {
      const index = integerOf(call, 1);
      if (index === 0) reply.ok();
      else if (index === undefined) {
        writeError(reply, errorOutcome("ERR", "value is not an integer or out of range"));
      } else writeError(reply, errorOutcome("ERR", "SELECT is not allowed in cluster mode"));
    },
  },
  {
    ...facts,
    kind: "control",
    flags: [...facts.flags, "no_multi"],
    name: "READONLY",
    help: "This connection reads the node's own copy, which may lag. A read that finds nothing asks the leader first.",
    control: (_call, session) => readLocally(session, true),
  },
  {
    ...facts,
    kind: "control",
    flags: [...facts.flags, "no_multi"],
    name: "READWRITE",
    help: "Takes READONLY back: reads are linearizable.",
    control: (_call, session) => readLocally(session, false),
  },
  {
    ...facts,
    name: "ASKING",
    help: "Accepted: what a client of Redis Cluster sends before it follows an ASK. There are none here.",
    run: (_call, _session, reply) => reply.ok(),
  },
];
