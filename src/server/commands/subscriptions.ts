/** Subscriptions: tasks and sessions are pushed as they come, as far as there is credit (RESP3). */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { errorOutcome, outcomeOf } from "../../machines/outcome.ts";
import { detached } from "../../machines/owner.ts";
import type { Requests } from "../../node/requests.ts";
import type { ItemsSink, TakeSubscription } from "../../node/takes.ts";
import type { RespWriter } from "../../protocol/resp-writer.ts";
import type { VerbField } from "../../protocol/verb-facts.ts";
import { verbs } from "../../protocol/verbs.ts";
import type { Call } from "../call.ts";
import type { Command, CommandFacts, ControlCommand } from "../command.ts";
import type { RespClient } from "../resp/resp-client.ts";
import { type ParsedRequest, VerbParser, numberIn, textIn } from "../verb-call.ts";
import { argumentFacts, usageLine } from "../verb-command.ts";

const facts = {
  role: "write",
  group: "subscriptions",
  since: "0.2.0",
  flags: ["pubsub", "noscript", "no_multi"],
} as const;

const creditField: VerbField = {
  name: "credit",
  type: "count",
  word: "CREDIT",
  help: `how many may come before more credit is given, at most ${limits.creditMaxCount}`,
};

const aheadField: VerbField = {
  name: "ahead",
  type: "count",
  word: "AHEAD",
  help: "so much of the credit is for tasks that cannot start at once; only first deliveries use it",
};

const idField: VerbField = {
  name: "id",
  type: "count",
  help: "the subscription's id",
};

interface SubscribeParts {
  readonly name: string;
  readonly fields: readonly VerbField[];
  readonly help: string;
  readonly keys: CommandFacts["keys"];
  readonly pushes: "truba.tasks" | "truba.sessions" | "truba.events" | "truba.result";
  /**
   * Where a partition has no replica here, `begin` cannot refuse at once. This rejects instead, and
   * may complete the request.
   */
  check(parsed: ParsedRequest, requests: Requests): Promise<void>;
  begin(
    parsed: ParsedRequest,
    credit: number,
    client: RespClient,
    sink: ItemsSink<object>,
  ): TakeSubscription;
}

export function checkResp3(command: string, { resp3 }: RespWriter): void {
  if (resp3) return;
  throw new TrubaError("NOTSUPPORTED", `${command} pushes, which takes RESP3: HELLO 3 comes first`);
}

/** Opens in its turn; so nothing is pushed before its id is answered. */
function subscribe(parts: SubscribeParts): Command {
  const { name, fields, help, keys, pushes } = parts;
  const parser = new VerbParser(name, fields);
  const parse = (call: Call, client: RespClient): [parsed: ParsedRequest, credit: number] => {
    checkResp3(name, client.reply);
    const parsed = parser.parse(call);
    const credit = numberIn(parsed, "credit");
    if (credit === undefined) throw new TrubaError("ERR", `${name} needs its CREDIT`);
    return [parsed, credit];
  };
  const open = (client: RespClient, parsed: ParsedRequest, credit: number): number =>
    client.subscriptions.open(pushes, (sink) => parts.begin(parsed, credit, client, sink));
  return {
    ...facts,
    kind: "plain",
    name,
    arity: -4,
    usage: usageLine(fields),
    arguments: argumentFacts(fields),
    help,
    answer: "the id of the subscription on this connection, a number",
    keys,
    run: (call, client, reply) => reply.integer(open(client, ...parse(call, client))),
    async query(call, client) {
      const [parsed, credit] = parse(call, client);
      await parts.check(parsed, client.context.node.requests);
      return (reply) => {
        try {
          reply.integer(open(client, parsed, credit));
        } catch (error) {
          client.writeError(outcomeOf(error));
        }
      };
    },
  };
}

const creditFields: readonly VerbField[] = [
  idField,
  { name: "count", type: "count", help: "how many more may come" },
  aheadField,
];
const creditParser = new VerbParser("SUBSCRIPTION.CREDIT", creditFields);

/** Takes effect at once: acknowledgements before it need not be answered for more to come. */
const credit: ControlCommand = {
  ...facts,
  kind: "control",
  name: "SUBSCRIPTION.CREDIT",
  arity: -3,
  usage: usageLine(creditFields),
  arguments: argumentFacts(creditFields),
  help: "A subscription may bring so many more, as soon as this has arrived.",
  keys: [0, 0, 0],
  control(call, client) {
    const parsed = creditParser.parse(call);
    const id = numberIn(parsed, "id") ?? 0;
    const count = numberIn(parsed, "count") ?? 0;
    if (client.subscriptions.maybeCredit(id, count, numberIn(parsed, "ahead")))
      client.answer((reply) => reply.ok());
    else client.refuse(errorOutcome("NOSUBSCRIPTION", `this connection has no subscription ${id}`));
  },
};

const closeParser = new VerbParser("SUBSCRIPTION.CLOSE", [idField]);

const close: ControlCommand = {
  ...facts,
  kind: "control",
  name: "SUBSCRIPTION.CLOSE",
  arity: 2,
  usage: usageLine([idField]),
  arguments: argumentFacts([idField]),
  help: "Ends a subscription, as soon as this has arrived; its deliveries stay held.",
  answer: "1, or 0 if there is none",
  keys: [0, 0, 0],
  control(call, client) {
    const closed = client.subscriptions.maybeClose(numberIn(closeParser.parse(call), "id") ?? 0);
    client.answer((reply) => reply.integer(closed ? 1 : 0));
  },
};

const notices: ControlCommand = {
  ...facts,
  kind: "control",
  name: "SUBSCRIPTION.NOTICES",
  role: "read",
  since: "0.5.0",
  arity: 1,
  usage: "",
  arguments: [],
  help: "Pushes news of the tasks and sessions that this connection holds: `>2 truba.notice notice`, of type cancelled, removed or signalled. A stopping node pushes `>1 truba.closing` last if no unanswered request was done. RESP3 only.",
  keys: [0, 0, 0],
  control(_call, client) {
    client.getsNotices = true;
    client.answer((reply) => reply.ok());
  },
};

function kindsIn({ kinds }: ParsedRequest): string[] {
  return Array.isArray(kinds) ? kinds.map(String) : [];
}

export const subscriptionCommands: readonly Command[] = [
  subscribe({
    name: "QUEUE.SUBSCRIBE",
    fields: [
      { name: "queue", type: "queue", help: "name of the queue" },
      creditField,
      { name: "leaseMs", type: "duration", word: "LEASE", help: "instead of the queue's lease" },
      aheadField,
    ],
    help: "Pushes tasks as they come, each leased: `>3 truba.tasks id tasks`, at the end `>4 truba.ended id code text`. RESP3 only.",
    keys: [1, 1, 1],
    pushes: "truba.tasks",
    check: (parsed, requests) => requests.checkSubscription({ queue: textIn(parsed, "queue") }),
    begin(parsed, count, { context, owner }, sink) {
      const queue = textIn(parsed, "queue");
      const request = { queue, credit: count, leaseMs: numberIn(parsed, "leaseMs") };
      const ahead = numberIn(parsed, "ahead");
      return context.node.requests.takes.tasks({ ...request, ahead }, owner, sink);
    },
  }),
  subscribe({
    name: "SESSION.SUBSCRIBE",
    fields: [{ name: "kinds", type: "kinds", help: "kinds, joined by commas" }, creditField],
    help: "Pushes due sessions as their handler: `>3 truba.sessions id sessions`, at the end `>4 truba.ended id code text`. RESP3 only.",
    keys: [0, 0, 0],
    pushes: "truba.sessions",
    check: (parsed, requests) => requests.checkSubscription({ kinds: kindsIn(parsed) }),
    begin(parsed, count, { context, owner }, sink) {
      const request = { kinds: kindsIn(parsed), credit: count };
      return context.node.requests.takes.sessions(request, owner, sink);
    },
  }),
  {
    ...subscribe({
      name: "QUEUE.WATCH",
      fields: [
        ...verbs["queue.events"].fields.filter(({ name }) => name !== "waitMs"),
        creditField,
      ],
      help: "Pushes events as they come, one answer of QUEUE.EVENTS for each credit: `>3 truba.events id answers`. RESP3 only.",
      keys: [1, 1, 1],
      pushes: "truba.events",
      async check(parsed, requests) {
        // Without AFTER it brings every event that comes after its reply.
        const request = { queue: textIn(parsed, "queue") };
        const { last } = await requests.call("queue.events", request, { owner: detached });
        parsed["after"] ??= last;
      },
      begin(parsed, count, { context }, sink) {
        const request = { ...parsed, queue: textIn(parsed, "queue") };
        return context.node.requests.watches.subscribe(request, count, sink);
      },
    }),
    role: "read",
    since: verbs["queue.events"].since,
    flags: ["readonly", ...facts.flags],
  },
  {
    ...subscribe({
      name: "WORKFLOW.WATCH",
      fields: [...verbs["workflow.get"].fields, creditField],
      help: "Pushes the answer of WORKFLOW.RESULT once, when the run is done, failed or cancelled: `>3 truba.result id answers`. While the connection has many unread answers the list is empty; then ask WORKFLOW.RESULT. RESP3 only.",
      keys: [0, 0, 0],
      pushes: "truba.result",
      // A missing run ends the subscription, wherever its partition is.
      check: () => Promise.resolve(),
      begin(parsed, count, { context }, sink) {
        const run = { workflow: textIn(parsed, "workflow"), id: textIn(parsed, "id") };
        return context.node.requests.watches.subscribeToResult(run, count, sink);
      },
    }),
    role: "read",
    since: verbs["workflow.result"].since,
    flags: ["readonly", ...facts.flags],
  },
  credit,
  close,
  notices,
];
