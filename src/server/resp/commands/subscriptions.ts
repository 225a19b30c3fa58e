/** Subscription commands. Tasks and sessions are pushed over RESP3 while the client has credit. */
import { TrubaError } from "../../../base/errors.ts";
import { cautiousHelp, confirmsHelp, detachedHelp } from "../../../protocol/verbs/queue-fields.ts";
import { limits } from "../../../base/limits.ts";
import { errorOutcome, outcomeOf } from "../../../machines/outcome.ts";
import { detached } from "../../../machines/owner.ts";
import type { Requests } from "../../../node/requests/requests.ts";
import type { ItemsSink, TakeSubscription } from "../../../node/requests/work-dispatcher.ts";
import type { RespWriter } from "../../../protocol/resp/resp-writer.ts";
import type { VerbField } from "../../../protocol/verbs/verb-facts.ts";
import { verbs } from "../../../protocol/verbs/verbs.ts";
import { refuseOldLibrary } from "../../old-libraries.ts";
import type { Call } from "../call.ts";
import type { Command, CommandFacts, ControlCommand } from "../command.ts";
import type { RespClient } from "../resp-client.ts";
import type { PushKind } from "../subscriptions.ts";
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
  help: `number of items to push before more credit is needed, at most ${limits.creditMaxCount}`,
};

const aheadField: VerbField = {
  name: "ahead",
  type: "count",
  word: "AHEAD",
  help: "part of the credit reserved for prefetching; only first deliveries use it",
};

const isolatesField: VerbField = {
  name: "isolates",
  type: "flag",
  word: "ISOLATES",
  help: "deliver work that must run alone provisionally; the worker then sends BEGIN before it starts",
};

const confirmsField: VerbField = {
  name: "confirms",
  type: "flag",
  word: "CONFIRMS",
  help: confirmsHelp,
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
  readonly pushes: PushKind;
  /**
   * Validates the request when a partition has no local replica, since `begin` cannot then fail
   * synchronously. May fill in missing fields of the request.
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
  throw new TrubaError("NOTSUPPORTED", `${command} requires RESP3; send HELLO 3 first`);
}

/** A subscription opens in request order, so nothing is pushed before the reply with its id. */
function subscribe(parts: SubscribeParts): Command {
  const { name, fields, help, keys, pushes } = parts;
  const parser = new VerbParser(name, fields);
  const parse = (call: Call, client: RespClient): [parsed: ParsedRequest, credit: number] => {
    checkResp3(name, client.reply);
    refuseOldLibrary(client);
    const parsed = parser.parse(call);
    const credit = numberIn(parsed, "credit");
    if (credit === undefined) throw new TrubaError("ERR", `${name} requires CREDIT`);
    return [parsed, credit];
  };
  const open = (client: RespClient, parsed: ParsedRequest, credit: number): number =>
    client.subscriptions.open(
      pushes,
      (sink) => parts.begin(parsed, credit, client, sink),
      parsed["compact"] === true,
    );
  return {
    ...facts,
    kind: "plain",
    name,
    arity: -4,
    usage: usageLine(fields),
    arguments: argumentFacts(fields),
    help,
    answer: "the numeric subscription id, unique on this connection",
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
  { name: "count", type: "count", help: "credit to add" },
  aheadField,
];
const creditParser = new VerbParser("SUBSCRIPTION.CREDIT", creditFields);

/**
 * Takes effect immediately, so deliveries need not wait for replies to earlier acknowledgements.
 */
const credit: ControlCommand = {
  ...facts,
  kind: "control",
  name: "SUBSCRIPTION.CREDIT",
  arity: -3,
  usage: usageLine(creditFields),
  arguments: argumentFacts(creditFields),
  help: "Add credit to a subscription. Takes effect on arrival, without waiting for earlier replies.",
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
  help: "Close a subscription, without waiting for earlier replies. After the reply, the connection holds only the items that were pushed to it.",
  answer: "1, or 0 if the subscription does not exist",
  keys: [0, 0, 0],
  control(call, client) {
    const closed = client.subscriptions.close(numberIn(closeParser.parse(call), "id") ?? 0);
    const write = (reply: RespWriter): void => reply.integer(closed ? 1 : 0);
    const drained = closed?.drained?.();
    if (drained === undefined) client.answer(write);
    else client.answerLater(drained.then(() => write));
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
  help: "Enable notifications about the tasks and sessions that this connection holds: `>2 truba.notice notice`, of type cancelled, stopping, recalled, removed, signalled or late. At shutdown the node finally pushes `>1 truba.closing` if it executed none of the unanswered requests. RESP3 only.",
  keys: [0, 0, 0],
  control(_call, client) {
    client.getsNotices = true;
    client.answer((reply) => reply.ok());
  },
};

const reclaims: ControlCommand = {
  ...notices,
  name: "SUBSCRIPTION.RECLAIMS",
  since: "0.6.0",
  help: `Announce that this client reclaims its work after reconnecting. If the connection breaks, or the node stops or dies, the work is then reserved for ${limits.reclaimGraceMs / 1_000} s; see QUEUE.RECLAIM and SESSION.RECLAIM. Send it before taking work.`,
  control(_call, client) {
    const text = "this connection has already asked for work; send SUBSCRIPTION.RECLAIMS first";
    if (client.maybeEnableReclaims()) client.answer((reply) => reply.ok());
    else client.refuse(errorOutcome("ERR", text));
  },
};

const leave: ControlCommand = {
  ...reclaims,
  name: "SUBSCRIPTION.LEAVE",
  help: "Close the connection in order to continue at another node. After SUBSCRIPTION.RECLAIMS its work is reserved; otherwise this is the same as QUIT.",
  control(_call, client) {
    client.context.node.requests.owners.expectReconnect(client.owner);
    client.quit();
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
      {
        name: "leaseMs",
        type: "duration",
        word: "LEASE",
        help: "lease duration (default: the queue's lease)",
      },
      aheadField,
      {
        name: "name",
        type: "text",
        word: "NAME",
        help: "a name for the list of the queue's workers",
      },
      { name: "cautious", type: "flag", word: "CAUTIOUS", help: cautiousHelp },
      {
        name: "compact",
        type: "flag",
        word: "COMPACT",
        help: "push each task as an array: task, lease, priority, deliveries, pushedAtMs, leaseEndsAtMs, payload, leaseMs, and a map of further fields if it has any. There, alike stands for the name, metadata, maxDeliveries and back-off of the previous task in the push. A uid is omitted if it equals the previous one up to the first hyphen, followed by -pushedAtMs-task",
      },
      isolatesField,
      { name: "detached", type: "flag", word: "DETACHED", help: detachedHelp },
      confirmsField,
    ],
    help: "Subscribe to a queue. Leased tasks are pushed as `>3 truba.tasks id tasks`; the last push is `>4 truba.ended id code text`. RESP3 only.",
    keys: [1, 1, 1],
    pushes: "truba.tasks",
    check: (parsed, requests) => requests.checkSubscription({ queue: textIn(parsed, "queue") }),
    begin(parsed, count, { context, owner }, sink) {
      const queue = textIn(parsed, "queue");
      const request = { queue, credit: count, leaseMs: numberIn(parsed, "leaseMs") };
      const ahead = numberIn(parsed, "ahead");
      const cautious = parsed["cautious"] === true;
      const name = parsed["name"] === undefined ? undefined : textIn(parsed, "name");
      const isolates = parsed["isolates"] === true;
      const flags = {
        confirms: parsed["confirms"] === true,
        detached: parsed["detached"] === true,
      };
      return context.node.requests.takes.tasks(
        { ...request, isolates, ahead, cautious, name, ...flags },
        owner,
        sink,
      );
    },
  }),
  subscribe({
    name: "SESSION.SUBSCRIBE",
    fields: [
      { name: "kinds", type: "kinds", help: "comma-separated session kinds" },
      creditField,
      isolatesField,
      confirmsField,
    ],
    help: "Subscribe to due sessions as their handler. They are pushed as `>3 truba.sessions id sessions`; the last push is `>4 truba.ended id code text`. RESP3 only.",
    keys: [0, 0, 0],
    pushes: "truba.sessions",
    check: (parsed, requests) => requests.checkSubscription({ kinds: kindsIn(parsed) }),
    begin(parsed, count, { context, owner }, sink) {
      const request = {
        kinds: kindsIn(parsed),
        credit: count,
        isolates: parsed["isolates"] === true,
        confirms: parsed["confirms"] === true,
      };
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
      help: "Subscribe to a queue's events. Each credit allows one QUEUE.EVENTS reply, pushed as `>3 truba.events id answers`. RESP3 only.",
      keys: [1, 1, 1],
      pushes: "truba.events",
      async check(parsed, requests) {
        // Without AFTER, the subscription delivers every event that follows its reply.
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
      name: "QUEUE.WATCHDEATHS",
      fields: [...verbs["queue.ondead"].fields, creditField],
      help: "For workers: wait like QUEUE.DEATHS, without blocking the connection. Then `>3 truba.deaths id answers` is pushed once; call QUEUE.DEATHS. RESP3 only.",
      keys: [1, 1, 1],
      pushes: "truba.deaths",
      check: () => Promise.resolve(),
      begin: (parsed, count, { context }, sink) =>
        context.node.requests.watches.subscribeToDeaths(textIn(parsed, "queue"), count, sink),
    }),
    role: "read",
    since: verbs["queue.deaths"].since,
    flags: ["readonly", ...facts.flags],
  },
  {
    ...subscribe({
      name: "WORKFLOW.WATCH",
      fields: [...verbs["workflow.get"].fields, creditField],
      help: "Subscribe to a run's result. When the run is done, failed or cancelled, the WORKFLOW.RESULT reply is pushed once as `>3 truba.result id answers`. If the connection has too much unread output, the list is empty; call WORKFLOW.RESULT instead. RESP3 only.",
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
  {
    ...subscribe({
      name: "WORKFLOW.WATCHANSWER",
      fields: [
        ...verbs["workflow.answer"].fields.filter(({ name }) => name !== "waitMs"),
        creditField,
      ],
      help: "Like WORKFLOW.WATCH, for a question: the WORKFLOW.ANSWER reply is pushed once it is neither pending nor taken. RESP3 only.",
      keys: [0, 0, 0],
      pushes: "truba.result",
      check: () => Promise.resolve(),
      begin(parsed, count, { context }, sink) {
        const run = { workflow: textIn(parsed, "workflow"), id: textIn(parsed, "id") };
        const request = { ...run, question: textIn(parsed, "question") };
        return context.node.requests.watches.subscribeToAnswer(request, count, sink);
      },
    }),
    role: "read",
    since: verbs["workflow.answer"].since,
    flags: ["readonly", ...facts.flags],
  },
  {
    ...subscribe({
      name: "WORKFLOW.FOLLOW",
      fields: [
        ...verbs["workflow.events"].fields.filter(({ name }) => name !== "waitMs"),
        creditField,
      ],
      help: "Subscribe to a run's events. Each credit allows one WORKFLOW.EVENTS reply, pushed as `>3 truba.output id answers`. Close the subscription after a reply that has `ended`. RESP3 only.",
      keys: [0, 0, 0],
      pushes: "truba.output",
      check: () => Promise.resolve(),
      begin(parsed, count, { context }, sink) {
        const request = {
          ...parsed,
          workflow: textIn(parsed, "workflow"),
          id: textIn(parsed, "id"),
        };
        return context.node.requests.watches.subscribeToOutput(request, count, sink);
      },
    }),
    role: "read",
    since: verbs["workflow.events"].since,
    flags: ["readonly", ...facts.flags],
  },
  credit,
  close,
  notices,
  reclaims,
  leave,
];
