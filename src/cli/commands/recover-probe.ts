/** Before a recovery: asks the old members whether their cluster still serves. */
import { errorText, systemErrorCode } from "../../base/errors.ts";
import { addressText } from "../../client/addresses.ts";
import { responseIn } from "../../client/resp/resp-responses.ts";
import type { StoredIdentity } from "../../node/identity.ts";
import type { Heartbeat } from "../../protocol/heartbeat.ts";
import { RespError, type RespReply } from "../../protocol/resp-reply.ts";
import { encodeRequest } from "../../protocol/resp-request-writer.ts";
import { CommandFailure } from "../command-failure.ts";
import { cellText } from "../output.ts";
import { refusalHint } from "../reach.ts";
import type { NodeFlags, ReachFlags } from "../reach-flags.ts";
import { RespSocket, reachOf } from "../resp-connection.ts";

export interface OldMember {
  readonly name: string;
  readonly address: string;
  /** `absent`: nothing answers there, or something that is not a member of the old cluster. */
  readonly state: "absent" | "not ready" | "ready";
}

/** Failures that show that no node serves there. A proxy without a backend cuts a TLS handshake. */
const silence =
  /\bE(CONNREFUSED|HOSTUNREACH|HOSTDOWN|NETUNREACH|NOTFOUND|AI_AGAIN|ADDRNOTAVAIL|TIMEDOUT|CONNRESET)\b|before secure TLS/;
/** Refusals of a node that may well serve others. */
const refusals = ["NOAUTH", "WRONGPASS", "NOPERM", "MAXCONNECTIONS", "NOTSUPPORTED"];
const answerMaxMs = 5_000;

interface Answer {
  readonly replies: readonly RespReply[];
  /** The other side hung up. */
  readonly isClosed: boolean;
}

const noAnswer: Answer = { replies: [], isClosed: false };

/**
 * Asks at the folder's own address too: the folder may be a copy of a running node's. Throws
 * CommandFailure if a member is ready, or if one may be there and cannot be asked.
 */
export async function askOldMembers(
  { clusterId, membership }: StoredIdentity,
  flags: ReachFlags,
): Promise<readonly OldMember[]> {
  const members = await Promise.all(
    (membership?.roster.members ?? []).map(async ({ name, address: place }) => {
      const address = addressText(place);
      return { name, address, state: await stateAt({ ...flags, address }, clusterId) };
    }),
  );
  const ready = members.find(({ state }) => state === "ready");
  if (ready === undefined) return members;
  const subject = `the member ${cellText(ready.name)} at ${ready.address} is ready`;
  // It is ready if any partition has a majority, and its folder may hold the last replica of one.
  if (membership?.roster.placement !== undefined)
    throw new CommandFailure(
      `${subject}, so some partitions still serve\nIf "truba status" shows one whose majority is lost for good, stop all nodes and keep their folders`,
    );
  const text = `${subject}, so the cluster has a majority and needs no recovery`;
  throw new CommandFailure(`${text}\nStart this node again, or let it join with an empty folder`);
}

async function stateAt(flags: NodeFlags, clusterId: string): Promise<OldMember["state"]> {
  const inDoubt = (reason: string): CommandFailure =>
    new CommandFailure(`an old member may still serve at ${flags.address}: ${reason}`);
  const { replies, isClosed } = await ask(flags).catch((error: unknown) => {
    if (error instanceof CommandFailure) throw error;
    const reason = errorText(error);
    if (silence.test(`${systemErrorCode(error)} ${reason}`)) return noAnswer;
    throw inDoubt(`${reason}\nGive the --ca, --cert and --key that a client of it needs`);
  });
  const refusal = replies
    .filter((reply) => reply instanceof RespError)
    .find(({ code }) => refusals.includes(code));
  if (refusal !== undefined) {
    const hint = refusal.text.includes("TLS") ? "\nAdd --tls, or --ca FILE" : "";
    throw inDoubt(`${refusal.code} ${cellText(refusal.text)}${refusalHint(refusal.code)}${hint}`);
  }
  const usesTls = flags.tls || (flags.ca ?? flags.cert) !== undefined;
  if (usesTls && isClosed && replies.length === 0)
    throw inDoubt("it closed the connection\nIt may want a certificate: --cert and --key");
  const last = replies.at(-1);
  if (!(last instanceof Map)) return "absent";
  const heartbeat = responseIn(last) as Partial<Heartbeat>;
  if (heartbeat.clusterId !== clusterId) return "absent";
  return heartbeat.ready === true ? "ready" : "not ready";
}

/**
 * The replies up to that to HEARTBEAT. Unlike `askNode` it keeps those that came before the
 * connection ended. Rejects with the reason why no connection was made.
 */
function ask(flags: NodeFlags): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const { network, address, login } = reachOf(flags);
    const commands = [...login, ["PING"], ["HELLO", "3"], ["HEARTBEAT"]];
    const replies: RespReply[] = [];
    let socket: RespSocket | undefined;
    const end = (isClosed: boolean): void => {
      socket?.close();
      resolve({ replies, isClosed });
    };
    setTimeout(end, answerMaxMs, false).unref();
    RespSocket.connect(network, address, {
      reply: (value) => void replies.push(value),
      arrived: () => {
        if (replies.length >= commands.length) end(false);
      },
      // Another program may have the port now.
      closed: (reason) => end(!reason.includes("RESP")),
    }).then((made) => {
      socket = made;
      made.send(Buffer.concat(commands.map((command) => encodeRequest(command))));
    }, reject);
  });
}
