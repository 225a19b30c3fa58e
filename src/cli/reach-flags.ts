/** The connection flags that commands share. reach.ts, loaded on demand, applies them. */
import type { Command, OptionValues } from "@commander-js/extra-typings";

/** The default of `--address`. */
export const addressVariable = "TRUBA_ADDRESS";

/** The flags as commander gives them. */
export interface ReachFlags {
  readonly token?: string | undefined;
  readonly tls: boolean;
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export interface NodeFlags extends ReachFlags {
  readonly address: string;
  readonly json?: boolean;
}

export const connectionHeading = "Connection options:";

/** Adds the flags for the token and for TLS. */
export function withReachFlags<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
) {
  return command
    .optionsGroup(connectionHeading)
    .option("--token <TOKEN>", "the secret of a token (better: TRUBA_TOKEN)")
    .option("--tls", "connect with TLS", false)
    .option("--ca <FILE>", "authorities to trust, in PEM; without it those of Node")
    .option("--cert <FILE>", "your certificate, in PEM, where the node wants one")
    .option("--key <FILE>", "its key, in PEM")
    .optionsGroup("Options:");
}
