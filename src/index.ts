/**
 * Truba for Node: `open` runs a node in this process, and `connect` connects to a remote node. Both
 * return a {@link Truba} and accept the same definitions. Browsers get `browser.ts`.
 */
export { open } from "./embedded/open.ts";
export type {
  ArchiveOptions,
  DocumentOptions,
  MemoryOptions,
  OpenOptions,
  SessionKind,
} from "./embedded/open-options.ts";
export type { LogConnection } from "./embedded/log-connection.ts";
export {
  type ArchivedOptions,
  type BackupResult,
  EmbeddedTruba,
  type Listening,
  type ListenOptions,
  type ListenToken,
} from "./embedded/embedded-truba.ts";
export { connect, type ConnectOptions } from "./embedded/connect.ts";
export type { StoreCredentials } from "./base/objects/store-place.ts";
export type { Logger } from "./base/logger.ts";
export type { TlsTrust } from "./base/network/network.ts";
export type { Clock, Timer } from "./base/time/clock.ts";
export { type UntilOptions, VirtualClock } from "./base/time/virtual-clock.ts";
export * from "./client/public-names.ts";
