/** Checks, before a recovery, whether the old members are still serving their cluster. */
import { errorText, systemErrorCode } from "../../base/errors.ts";
import { addressText } from "../../client/addresses.ts";
import { responseIn } from "../../client/resp/resp-responses.ts";
import type { StoredIdentity } from "../../node/identity.ts";
import type { Heartbeat } from "../../protocol/heartbeat.ts";
import { RespError, type RespReply } from "../../protocol/resp-reply.ts";
import { encodeRequest } from "../../protocol/resp-request-writer.ts";
import { CommandFailure } from "../command-failure.ts";
import { cellText } from "../output.ts";
import { accessErrorHint } from "../connection-options.ts";
import type { NodeFlags, ConnectionFlags } from "../connection-flags.ts";
import { RespSocket, connectionTargetOf } from "../resp-connection.ts";

export interface OldMember {
  readonly name: string;
  readonly address: string;
  /**
   * `absent` means that nothing responds, or that the server is not a member of the old cluster.
   */
  readonly state: "absent" | "not ready" | "ready";
}

/** Errors that indicate no running node. A proxy without a backend aborts the TLS handshake. */
const unreachableErrors =
  /\bE(CONNREFUSED|HOSTUNREACH|HOSTDOWN|NETUNREACH|NOTFOUND|AI_AGAIN|ADDRNOTAVAIL|TIMEDOUT|CONNRESET)\b|before secure TLS/;
/** Error codes from a node that may still be serving other clients. */
const accessErrorCodes = ["NOAUTH", "WRONGPASS", "NOPERM", "MAXCONNECTIONS", "NOTSUPPORTED"];
const answerMaxMs = 5_000;

interface Answer {
  readonly replies: readonly RespReply[];
  /** Whether the server closed the connection. */
  readonly isClosed: boolean;
}

const noAnswer: Answer = { replies: [], isClosed: false };

/**
 * Probes every old member, including this one, because the directory may be a copy of a running
 * node's. Throws CommandFailure if a member is ready, or if one may be running but cannot be
 * probed.
 */
export async function probeOldMembers(
  { clusterId, membership }: StoredIdentity,
  flags: ConnectionFlags,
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
  // With spread placement, a node is ready if any partition has a majority. Its directory may
  // still hold the last replica of a partition that has none.
  if (membership?.roster.placement !== undefined)
    throw new CommandFailure(
      `${subject}, so some partitions are still available\nIf "truba status" shows a partition that has permanently lost its majority, stop all nodes and keep their data directories`,
    );
  const text = `${subject}, so the cluster has a majority and needs no recovery`;
  throw new CommandFailure(
    `${text}\nRestart this node, or let it rejoin with an empty data directory`,
  );
}

/** Asks whether a node of the cluster runs at the address. Throws CommandFailure if in doubt. */
export async function stateAt(flags: NodeFlags, clusterId: string): Promise<OldMember["state"]> {
  const inDoubt = (reason: string): CommandFailure =>
    new CommandFailure(`an old member may still be running at ${flags.address}: ${reason}`);
  const { replies, isClosed } = await ask(flags).catch((error: unknown) => {
    if (error instanceof CommandFailure) throw error;
    const reason = errorText(error);
    if (unreachableErrors.test(`${systemErrorCode(error)} ${reason}`)) return noAnswer;
    throw inDoubt(`${reason}\nPass the --ca, --cert and --key that its clients use`);
  });
  const refusal = replies
    .filter((reply) => reply instanceof RespError)
    .find(({ code }) => accessErrorCodes.includes(code));
  if (refusal !== undefined) {
    const hint = refusal.text.includes("TLS") ? "\nAdd --tls, or --ca FILE" : "";
    throw inDoubt(
      `${refusal.code} ${cellText(refusal.text)}${accessErrorHint(refusal.code)}${hint}`,
    );
  }
  const usesTls = flags.tls || (flags.ca ?? flags.cert) !== undefined;
  if (usesTls && isClosed && replies.length === 0)
    throw inDoubt(
      "it closed the connection\nIt may require a client certificate; pass --cert and --key",
    );
  const last = replies.at(-1);
  if (!(last instanceof Map)) return "absent";
  const heartbeat = responseIn(last) as Partial<Heartbeat>;
  if (heartbeat.clusterId !== clusterId) return "absent";
  return heartbeat.ready === true ? "ready" : "not ready";
}

/**
 * Collects the replies up to and including HEARTBEAT's. Unlike `askNode`, it keeps the replies
 * received before a disconnect. Rejects if the connection cannot be established.
 */
function ask(flags: NodeFlags): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const { network, address, login } = connectionTargetOf(flags);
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
      // An unrelated program, which does not speak RESP, may have taken over the port.
      closed: (reason) => end(!reason.includes("RESP")),
    }).then((made) => {
      socket = made;
      made.send(Buffer.concat(commands.map((command) => encodeRequest(command))));
    }, reject);
  });
}
