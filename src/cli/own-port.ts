/** The client port of a node that is not open yet, on which it waits for its cluster. */
import { errorText, systemErrorCode } from "../base/errors.ts";
import type { Connection, Encryption } from "../base/network/network.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { NodeTls, type TlsFiles } from "../base/network/node-tls.ts";
import type { OwnPort } from "../cluster/cluster-parts.ts";
import { isWildcard } from "../cluster/join.ts";
import type { OptionValues } from "./config/options.ts";

/** `undefined` while the system has yet to choose the port, or no other node could dial it. */
export function ownPort(values: OptionValues, tls: TlsFiles | undefined): OwnPort | undefined {
  const { listen, advertise: advertised = listen } = values;
  if (advertised.port === 0 || isWildcard(advertised)) return undefined;
  return {
    advertised,
    listen(accept) {
      const encryption = tls && new NodeTls(tls);
      const accepted = (connection: Connection): void =>
        encryption === undefined ? accept(connection) : decrypt(connection, encryption, accept);
      return new NodeNetwork()
        .listen(listen, accepted)
        .catch(withAddressHint("--listen HOST:PORT"));
    },
  };
}

function decrypt(plain: Connection, tls: Encryption, accept: (secure: Connection) => void): void {
  plain.bind({
    data: (first) => accept(tls.accept(plain, first)),
    ended: () => plain.destroy(),
    drained: () => {},
    closed: () => {},
  });
}

/** The port is taken, the address is none of this machine, or it may not be used. */
export function withAddressHint(option: string): (error: unknown) => never {
  return (error) => {
    const code = systemErrorCode(error) ?? "";
    if (!/^(EADDR\w+|EACCES|ENOTFOUND|EAI_AGAIN)$/.test(code)) throw error;
    const text = `${errorText(error)}\nAnother address is named by ${option}`;
    throw new Error(text, { cause: error });
  };
}
