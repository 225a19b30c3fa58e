/**
 * A starting node's first contact with the addresses of `--join`. This changes nothing in the
 * cluster. A new node learns the settings for its data directory here; it becomes a member later,
 * once it is listening and has a link.
 */
import { delay } from "../../base/time/clock.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError, errorText, asError } from "../../base/errors.ts";
import { type Build, minLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import type { Address } from "../../base/network/network.ts";
import { staggeredAnswers } from "../../base/network/staggered-answers.ts";
import { addressText } from "../../base/network/addresses.ts";
import { Bootstrap } from "./bootstrap.ts";
import type { ClusterMembership, ClusterOptions } from "../cluster-parts.ts";
import { isFatal } from "../links/hello-check.ts";
import { dial } from "../links/link.ts";
import { type PeerHello, PeerRefusal, type Welcome, calleeText } from "../links/messages.ts";
import { stayingMemberNamed, stayingMembers } from "../roster/roster.ts";

/** The pause between two rounds of asking other nodes. */
export const askPauseMs = 250;
/** How long a restarting member waits for an address that does not answer. */
const memberCheckMaxMs = 1_000;
/** Refusal codes that are worth retrying. */
const transientCodes: ReadonlySet<string> = new Set(["BUSY", "MAXCONNECTIONS"]);

type Options = ClusterOptions & Build;

interface OwnIdentity {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly nodeId: number;
  readonly membership?: ClusterMembership;
}

/** This node must create the cluster, which then waits for `expected` nodes. */
export interface Founding {
  readonly expected: number;
}

/**
 * For a new data directory: polls the addresses until a member answers, or until this node may
 * found the cluster. Throws TrubaError BADCONFIG if the node is refused.
 */
export async function findCluster(
  environment: Environment,
  options: Options,
  name: string | undefined,
): Promise<Welcome | Founding> {
  if (otherAddresses(options).length === 0) {
    const text = `--join lists only this node; list an existing member or all nodes of a new cluster, or omit --join for a single node`;
    throw new TrubaError("BADCONFIG", text);
  }
  const bootstrap = new Bootstrap(environment, options);
  const logged = new Set<string>();
  const askAt = async (address: Address) => {
    const { answersToFounder } = bootstrap;
    return { answersToFounder, answer: await ask(environment, options, address, {}) };
  };
  await bootstrap.listen();
  try {
    for (;;) {
      const refusals: PeerRefusal[] = [];
      const answers = staggeredAnswers(environment.clock, otherAddresses(options), askAt);
      for await (const [address, { answer, answersToFounder }] of answers) {
        if (!Error.isError(answer)) {
          // While this request was in flight, this node told the founder that it is empty. The
          // founder may create a new cluster because of that, so the welcome may be stale. Ask
          // again.
          if (bootstrap.answersToFounder !== answersToFounder) break;
          checkCapacity(address, answer, name);
          return answer;
        }
        if (isPermanent(answer)) throw refusedAt(address, answer);
        if (answer instanceof PeerRefusal) refusals.push(answer);
        const why = `${addressText(address)}: ${bootstrap.explain(answer)}`;
        if (!logged.has(why)) environment.logger.warn({ why }, "--join: waiting for a member");
        logged.add(why);
      }
      if (bootstrap.mayFound(refusals)) return { expected: refusals.length + 1 };
      await delay(environment.clock, askPauseMs);
    }
  } finally {
    await bootstrap.close();
  }
}

/**
 * For an existing data directory: asks each address once. Throws TrubaError BADCONFIG if the node
 * is refused and no node of its own cluster accepts it.
 */
export async function checkCluster(
  environment: Environment,
  options: Options,
  own: OwnIdentity,
): Promise<void> {
  const members = own.membership?.roster.members.filter(({ node }) => node !== own.nodeId) ?? [];
  const memberAt = (address: Address) =>
    members.find((each) => addressText(each.address) === addressText(address));
  const askAt = (address: Address): Promise<Welcome | Error> => {
    const member = memberAt(address);
    const callee = member && calleeText(own.clusterName, member);
    return ask(environment, options, address, { cluster: own.clusterId, from: own.nodeId, callee });
  };
  const { clock, logger } = environment;
  const refusals: TrubaError[] = [];
  const isAccepted = async (addresses: readonly Address[], asking: typeof askAt) => {
    for await (const [address, answer] of staggeredAnswers(clock, addresses, asking)) {
      if (!Error.isError(answer)) return true;
      const why = `${addressText(address)}: ${errorText(answer)}`;
      logger.warn({ why }, "--join: could not contact a node; continuing");
      if (!isPermanent(answer)) continue;
      if (isFatal(answer, own.clusterId)) throw refusedAt(address, answer);
      // If a member's address now serves another cluster, that machine is misconfigured, not this
      // one. It must not prevent this node from starting.
      if (memberAt(address) === undefined || answer.code !== "CLUSTER")
        refusals.push(refusedAt(address, answer));
    }
    return false;
  };
  // The node does not listen yet, and a majority may need its vote. A short wait is safe, because
  // every link to a member repeats these checks. A node without peers has only this one.
  const askBriefly = (address: Address): Promise<Welcome | Error> =>
    new Promise((resolve) => {
      const giveUp = (): void => resolve(new Error(`no answer within ${memberCheckMaxMs} ms`));
      const timer = clock.after(memberCheckMaxMs, giveUp);
      void askAt(address)
        .then(resolve)
        .finally(() => timer.cancel());
    });
  if (await isAccepted(otherAddresses(options), members.length > 0 ? askBriefly : askAt)) return;
  const [refusal] = refusals;
  const known = members.map(({ address }) => address);
  if (refusal !== undefined && !(await isAccepted(known, askAt))) throw refusal;
}

export function refusedAt(address: Address, { message }: { message: string }): TrubaError {
  return new TrubaError("BADCONFIG", `refused by ${addressText(address)}: ${message}`);
}

/** Whether the address is a wildcard, which can be listened on but not dialed. */
export function isWildcard({ host }: Address): boolean {
  return host === "0.0.0.0" || host === "::";
}

/** Requests the welcome of the node at `address`. Resolves with the error if there is none. */
export async function ask(
  { clock }: Environment,
  options: Options,
  address: Address,
  known: Partial<PeerHello>,
): Promise<Welcome | Error> {
  const { network, secret = "", port, version, maxLevel } = options;
  const hello = {
    purpose: "ask",
    version,
    maxLevel,
    level: minLevel,
    cluster: "",
    from: 0,
    run: 0,
    to: 0,
    roster: 0,
    secret,
    address: port && addressText(port.advertised),
    ...known,
  };
  try {
    const { link, welcome } = await dial({ network, clock }, address, hello);
    link.close("answered");
    return welcome;
  } catch (error) {
    return asError(error);
  }
}

export function isPermanent(error: Error): error is PeerRefusal {
  return error instanceof PeerRefusal && !transientCodes.has(error.code);
}

/** The `--join` addresses without this node's own, which a shared list includes. */
function otherAddresses({ join, port }: Options): Address[] {
  const others = new Map(join.map((address) => [addressText(address), address]));
  if (port !== undefined) others.delete(addressText(port.advertised));
  return [...others.values()];
}

function checkCapacity(address: Address, { roster }: Welcome, name = ""): void {
  const members = stayingMembers(roster);
  if (members.length >= limits.membersMaxCount && stayingMemberNamed(roster, name) === undefined) {
    const message = `the cluster has ${members.length} members, which is the limit`;
    throw refusedAt(address, { message });
  }
  const hidden = members.find((member) => isWildcard(member.address));
  if (hidden === undefined) return;
  const message = `a member advertises ${addressText(hidden.address)}, which other nodes cannot dial; restart that member with --advertise HOST:PORT`;
  throw refusedAt(address, { message });
}
