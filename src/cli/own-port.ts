/** Listens on the client port before the node is open, while it waits for its cluster. */
import { errorText, systemErrorCode } from "../base/errors.ts";
import type { Connection, Encryption } from "../base/network/network.ts";
import { NodeNetwork } from "../base/network/node-network.ts";
import { NodeTls, type TlsFiles } from "../base/network/node-tls.ts";
import type { OwnPort } from "../cluster/cluster-parts.ts";
import { isWildcard } from "../cluster/joining/join.ts";
import type { OptionValues } from "./config/options.ts";

/** Returns `undefined` if the port is 0 or the host is a wildcard, which peers cannot dial. */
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

/**
 * Returns an error handler that adds a hint if the address is in use, not local, or not allowed.
 */
export function withAddressHint(option: string): (error: unknown) => never {
  return (error) => {
    const code = systemErrorCode(error) ?? "";
    if (!/^(EADDR\w+|EACCES|ENOTFOUND|EAI_AGAIN)$/.test(code)) throw error;
    const text = `${errorText(error)}\nChoose another address with ${option}`;
    throw new Error(text, { cause: error });
  };
}
