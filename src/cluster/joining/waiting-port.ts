/** The client port of a node that is not open yet, because it waits for other nodes. */
import type { Environment } from "../../base/environment.ts";
import type { Listener } from "../../base/network/network.ts";
import type { ClusterOptions } from "../cluster-parts.ts";
import { checkSecret } from "../links/hello-check.ts";
import { Link, answerHello } from "../links/link.ts";
import { type PeerHello, PeerRefusal, helloStart } from "../links/messages.ts";

export interface WaitingReplies {
  /** The error text for clients. */
  readonly waitingText: string;
  /** The text for a node that knows the secret. Sent as `NO BUSY`, which all versions retry. */
  answer(hello: PeerHello): string;
}

/** Listens, if the node knows its address. Rejects with the system's error. */
export async function listenWhileWaiting(
  { clock }: Environment,
  options: ClusterOptions,
  replies: WaitingReplies,
): Promise<Listener | undefined> {
  const refuse = async (hello: PeerHello): Promise<never> => {
    checkSecret(hello, options);
    throw new PeerRefusal("BUSY", replies.answer(hello));
  };
  return await options.port?.listen((connection) => {
    const link = new Link(connection, clock, "hello");
    connection.bind(link);
    const greeted = (line: string): void => {
      // A line protocol client would mistake a RESP error for a value.
      const prefix = line.startsWith("*") ? "-LOADING" : "Error:";
      if (line.startsWith(helloStart)) answerHello(link, refuse);
      else link.sendLine(`${prefix} ${replies.waitingText}`, true);
    };
    link.line.then(greeted, () => {});
  });
}
