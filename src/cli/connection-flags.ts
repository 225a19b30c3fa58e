/**
 * The connection flags that commands share. connection-options.ts, loaded on demand, applies them.
 */
import type { Command, OptionValues } from "@commander-js/extra-typings";
import type { Address, Dialer } from "../base/network/network.ts";

/** The environment variable that provides the default of `--address`. */
export const addressVariable = "TRUBA_ADDRESS";

/** The unparsed flag values from commander. */
export interface ConnectionFlags {
  readonly token?: string | undefined;
  readonly tls: boolean;
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export interface NodeFlags extends ConnectionFlags {
  readonly address: string;
  readonly json?: boolean;
  /** Replaces the address, token and TLS when `--data` is given. */
  readonly folder?: FolderConnection;
}

export interface FolderConnection extends Dialer {
  readonly address: Address;
  /** Whether this command serves the directory, because no other process does. */
  isOwner(): boolean;
  close(): Promise<void>;
}

export const connectionHeading = "Connection options:";

/** Adds the flags for the token and for TLS. */
export function withConnectionFlags<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
) {
  return command
    .optionsGroup(connectionHeading)
    .option("--token <TOKEN>", "access token (prefer the TRUBA_TOKEN environment variable)")
    .option("--tls", "connect with TLS", false)
    .option("--ca <FILE>", "PEM file with trusted CA certificates (default: those of Node.js)")
    .option("--cert <FILE>", "PEM file with a client certificate, if the node requires one")
    .option("--key <FILE>", "PEM file with the private key for --cert")
    .optionsGroup("Options:");
}
