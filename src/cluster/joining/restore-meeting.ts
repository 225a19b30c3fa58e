/**
 * The first start of a node that was restored with `--members`. Before it opens its log, it meets
 * the other members, and they agree on the cluster's id and first roster.
 *
 * A restored directory claims replicas. If its machine has been a member before, it has forgotten
 * their votes and acknowledged writes, and could form a majority that lacks them. So:
 *
 * 1. Each restore picks a random node id, and the cluster id is a hash of all members' node ids. A
 *    directory therefore belongs only to a cluster that was formed with it.
 * 2. A node forms the cluster only if every other member has just answered that it is waiting too.
 *    A timeout never counts, because a node that is down may have been serving.
 * 3. If a member is already running, its roster decides whether this node belongs to the cluster.
 */
import { createHash } from "node:crypto";
import { must } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import type { Build } from "../../base/feature-level.ts";
import type { Listener } from "../../base/network/network.ts";
import { staggeredAnswers } from "../../base/network/staggered-answers.ts";
import { delay } from "../../base/time/clock.ts";
import { addressText } from "../../base/network/addresses.ts";
import type { ClusterOptions } from "../cluster-parts.ts";
import { ask, askPauseMs, isPermanent, refusedAt } from "./join.ts";
import type { Welcome } from "../links/messages.ts";
import { type Member, type Roster, memberOf, sourceOf } from "../roster/roster.ts";
import { restoredAnswer, readRestoredAnswer } from "./waiting-answers.ts";
import { listenWhileWaiting } from "./waiting-port.ts";

export interface RestoredMember {
  /** Equal on all members that were restored from the same backup with the same flags. */
  readonly restoreId: string;
  readonly nodeId: number;
  /** The first roster, without the other members' node ids and sources. */
  readonly roster: Roster;
}

type Formed = Pick<Welcome, "clusterId" | "roster">;

export const waitingText = "the node was restored and is waiting for all nodes listed in --members";

/**
 * Polls the other members until the cluster is formed. The caller must store the result before it
 * acts as a member. Throws TrubaError BADCONFIG if the node is refused.
 */
export async function meetRestoredMembers(
  environment: Environment,
  options: ClusterOptions & Build,
  own: RestoredMember,
): Promise<Formed> {
  const self = must(memberOf(own.roster, own.nodeId));
  if (options.port === undefined) {
    const text = `the other members look for this node at ${addressText(self.address)}; pass that address with --listen or --advertise`;
    throw new TrubaError("BADCONFIG", text);
  }
  const reply = restoredAnswer({ ...self, restoreId: own.restoreId, source: sourceOf(self) });
  const listener = await listenWhileWaiting(environment, options, {
    waitingText,
    answer: ({ purpose }) => (purpose === "restored" ? reply : waitingText),
  });
  const others = own.roster.members.filter((member) => member !== self);
  const askAt = ({ address }: Member) =>
    ask(environment, options, address, { purpose: "restored" });
  const logged = new Set<string>();
  let notice: Pick<Listener, "close"> | undefined;
  try {
    notice = await options.showWaiting?.();
    for (;;) {
      const waiting = new Map([[self, self]]);
      for await (const [member, answer] of staggeredAnswers(environment.clock, others, askAt)) {
        if (!Error.isError(answer)) return admitted(own, member, answer);
        if (isPermanent(answer))
          throw answer.code === "CLUSTER" ? outsider(member) : refusedAt(member.address, answer);
        const met = waitingMember(own, member, answer);
        if (typeof met !== "string") waiting.set(member, met);
        else {
          const why = `${member.name} at ${addressText(member.address)}: ${met}`;
          if (!logged.has(why)) environment.logger.warn({ why }, "--members: waiting for a member");
          logged.add(why);
        }
      }
      // The cluster id depends on the members' order, which must not be that of their answers.
      const members = own.roster.members.flatMap((member) => waiting.get(member) ?? []);
      if (members.length === own.roster.members.length) return formed(own, members);
      await delay(environment.clock, askPauseMs);
    }
  } finally {
    await listener?.close();
    await notice?.close();
  }
}

/** Completes `member` from its reply, or explains why that reply does not count. */
function waitingMember(own: RestoredMember, member: Member, reply: Error): Member | string {
  const answer = readRestoredAnswer(reply.message);
  if (answer === undefined) return errorText(reply);
  const { restoreId, node, name, source } = answer;
  if (restoreId !== own.restoreId)
    return `that node has the restore id ${restoreId}, and this node has ${own.restoreId}; restore the wrong one again, from the same backup and with the same flags as the others`;
  if (name !== member.name)
    return `that node was restored with --name ${name}; start each directory at its own address in --members`;
  return { ...member, node, source };
}

function formed({ restoreId, roster }: RestoredMember, members: readonly Member[]): Formed {
  const hash = createHash("sha256").update([restoreId, ...members.map(({ node }) => node)].join());
  return { clusterId: hash.digest().toString("hex", 0, 16), roster: { ...roster, members } };
}

/** Returns the cluster of a running member, if it was formed with this directory. */
function admitted(
  { nodeId }: RestoredMember,
  asked: Member,
  { clusterId, roster }: Welcome,
): Formed {
  const self = memberOf(roster, nodeId);
  const isForming = roster.expected !== undefined;
  // A cluster cannot finish forming without a member that has replicas. If it has, that member ran
  // before, and this directory is a copy from before its first start.
  if (self !== undefined && (isForming || self.replicas.every((replica) => replica === 0)))
    return { clusterId, roster };
  if (!isForming || roster.wasRestored !== true) throw outsider(asked);
  throw new TrubaError(
    "BADCONFIG",
    `${refusalStart(asked)}. That cluster has not accepted a write yet: stop all members, and restore all of them again`,
  );
}

function outsider(asked: Member): TrubaError {
  return new TrubaError(
    "BADCONFIG",
    `${refusalStart(asked)}. If this node has lost its disk, start it with an empty data directory and --join ${addressText(asked.address)}. ` +
      `To replace that cluster, first stop all of its members, and restore each of them`,
  );
}

function refusalStart({ name, address }: Member): string {
  return `this data directory was restored with --members, but ${name} at ${addressText(address)} already runs in a cluster that was formed without it`;
}
