/**
 * The options of `truba serve`. Flags, environment names, file keys, defaults, help and validation
 * all come from this table, so an option is added in one place.
 *
 * `replicationFactor` is the flag `--replication-factor`, the variable `TRUBA_REPLICATION_FACTOR`
 * and the file key `replication-factor`. Every source gives text, which the option's kind parses.
 */
import { unitsMs } from "../../base/time/duration.ts";
import { limits } from "../../base/limits.ts";
import { defaultSchema } from "../../postgres/address.ts";
import {
  address,
  addresses,
  addressOrOff,
  choice,
  duration,
  humanName,
  logAddress,
  machineName,
  origins,
  path,
  peerAddresses,
  schemaName,
  size,
  trueOrFalse,
  type ValueKind,
  whole,
} from "./value-kinds.ts";

export interface Option extends ValueKind {
  /** The value's placeholder in the help; `undefined` for a switch, which is `true` when given. */
  readonly argument?: string;
  /** As text, like any other source; `undefined`: the option may be absent. */
  readonly default?: string;
  readonly help: string;
  /** Belongs to few setups; stands apart in the help. */
  readonly advanced?: true;
  /** The file may not set it. */
  readonly inFile?: false;
}

const logLevels = ["debug", "info", "warn", "error", "silent"] as const;

const table = {
  config: {
    ...path(),
    argument: "FILE",
    help: "configuration file; without it, truba.yaml if that exists",
    inFile: false,
  },
  data: {
    ...path(),
    argument: "DIR",
    default: "./data",
    help: "directory of the log and the checkpoints; made at first start",
  },
  log: {
    ...logAddress(),
    argument: "ENGINE",
    default: "own",
    help: "where the log is: own, in the data directory, or postgres://USER@HOST[,HOST]/DATABASE",
  },
  logSchema: {
    ...schemaName(),
    argument: "NAME",
    default: defaultSchema,
    help: "schema of a log in PostgreSQL",
    advanced: true,
  },
  logPasswordFile: {
    ...path(),
    argument: "FILE",
    help: "file with the password for PostgreSQL, read for each new connection; without it, PGPASSWORD or ~/.pgpass",
    advanced: true,
  },
  logDurableStorage: {
    ...trueOrFalse(),
    default: "false",
    help: "state that PostgreSQL's commits are durable although fsync or full_page_writes is off",
    advanced: true,
  },
  waitForData: {
    ...duration({ minMs: 0, maxMs: limits.dataWaitMaxMs, plain: "s" }),
    argument: "SECONDS",
    default: "0",
    help: "how long to wait for another process that uses the data directory, as in a rolling update",
  },
  listen: {
    ...address({ portMin: 0 }),
    argument: "HOST:PORT",
    default: "127.0.0.1:8765",
    help: "where clients connect; port 0 picks a free one",
  },
  http: {
    ...addressOrOff(),
    argument: "HOST:PORT",
    default: "127.0.0.1:8080",
    help: "where HTTP, its pages and metrics are served; port 0 picks a free one, off serves none",
  },
  advertise: {
    ...address({ portMin: 1 }),
    argument: "HOST:PORT",
    help: "the address to tell others, where it differs from --listen",
  },
  join: {
    ...addresses(),
    argument: "HOST:PORT",
    help: "client ports of nodes whose cluster this node joins, separated by commas",
  },
  deadAfter: {
    ...duration({ minMs: 1_000, maxMs: unitsMs.d, plain: "s" }),
    argument: "SECONDS",
    default: String(limits.deadAfterMs / 1_000),
    help: "silence after which a node is taken for dead, and its leases and sessions return",
  },
  rebuildAfter: {
    ...duration({ minMs: 1_000, maxMs: 7 * unitsMs.d, plain: "s" }),
    argument: "SECONDS",
    default: String(limits.rebuildAfterMs / 1_000),
    help: "with placement spread: silence after which a node's replicas are rebuilt on other nodes",
    advanced: true,
  },
  rebalanceAfter: {
    ...duration({ minMs: 1_000, maxMs: 365 * unitsMs.d, plain: "s" }),
    argument: "SECONDS",
    default: String(limits.rebalanceAfterMs / 1_000),
    help: "with placement spread: how long all nodes must be up before replicas move to even them out",
    advanced: true,
  },
  peerTokenFile: {
    ...path(),
    argument: "FILE",
    help: "file with the secret that the nodes of a cluster show to each other; one on a second line is accepted too",
  },
  insecure: {
    ...trueOrFalse(),
    default: "false",
    help: "allow listening beyond this machine without authentication",
  },
  tlsCert: {
    ...path(),
    argument: "FILE",
    help: "this node's certificate and its chain, in PEM: both ports speak TLS then",
  },
  tlsKey: {
    ...path(),
    argument: "FILE",
    help: "the private key of --tls-cert, in PEM",
  },
  tlsClientCa: {
    ...path(),
    argument: "FILE",
    help: "authorities, in PEM: clients must show a certificate of one of them",
  },
  httpOrigins: {
    ...origins(),
    argument: "ORIGINS",
    help: "origins of other pages whose scripts may use this node over HTTP, separated by commas",
    advanced: true,
  },
  replicationFactor: {
    ...whole({ min: 1, max: limits.replicationFactorMax }),
    argument: "N",
    help: "members that vote; with 1, no failure of that member is tolerated; without it as many as nodes have joined, at most 3",
  },
  placement: {
    ...choice(["full", "spread"]),
    argument: "MODE",
    help: "of a new cluster: full keeps all data on every member, spread keeps each partition on its voters only; without it full",
  },
  partitions: {
    ...whole({ min: 1, max: limits.partitionsMaxCount }),
    argument: "N",
    default: "4",
    help: "partitions of a new cluster; later only a restore adds more",
  },
  clusterName: {
    ...humanName(),
    argument: "NAME",
    default: "Truba",
    help: "name of the cluster; fixed at its first start",
  },
  name: {
    ...machineName(),
    argument: "NAME",
    help: "name of this node; without it, one is made once and kept",
  },
  documentKeep: {
    ...choice(["disk"]),
    argument: "disk",
    help: "allow documents beside a log in PostgreSQL; they stay on this node's disk",
    advanced: true,
  },
  documentPeers: {
    ...peerAddresses(),
    argument: "PEERS",
    help: "nodes to exchange documents with, as HOST:PORT of their HTTP ports, separated by commas",
  },
  documentPeerTokenFile: {
    ...path(),
    argument: "FILE",
    help: "what holds the secret of the token that those nodes are shown",
    advanced: true,
  },
  documentHistoryDays: {
    // Up to a hundred years.
    ...duration({ minMs: unitsMs.d, maxMs: 36_500 * unitsMs.d, plain: "d", unit: "d" }),
    argument: "DAYS",
    help: "how long history of documents is kept that every node has; without it for ever",
    advanced: true,
  },
  maxMemory: {
    ...size({ min: limits.memoryMinBytes, max: Number.MAX_SAFE_INTEGER }),
    argument: "SIZE",
    help: "size that the process stays under, by refusing new data; without it, 90 % of the container or machine",
  },
  logLevel: {
    ...choice(logLevels),
    argument: "LEVEL",
    default: "info",
    help: `least severe log lines to print: ${logLevels.join(", ")}`,
  },
  shutdownSeconds: {
    ...duration({ minMs: 1_000, maxMs: limits.shutdownOptionMaxSeconds * 1_000, unit: "s" }),
    argument: "SECONDS",
    default: String(limits.shutdownMaxMs / 1_000),
    help: "how long a stop may take before the process ends anyway",
    advanced: true,
  },
  walSegmentBytes: {
    ...size({ min: limits.walSegmentMinBytes, max: limits.walSegmentMaxBytes }),
    argument: "SIZE",
    default: String(limits.walSegmentBytes),
    help: "size of one segment of the log; on disks below 4 GiB 16777216 unless given",
    advanced: true,
  },
  diskReserveBytes: {
    ...size({ min: 0, max: Number.MAX_SAFE_INTEGER }),
    argument: "SIZE",
    help: "free disk space that new data must leave, so that a full disk can be worked off; without it 268435456, on a small disk an eighth of it",
    advanced: true,
  },
  requestIdsBytes: {
    ...size({ min: limits.requestIdsMinBytes, max: limits.requestIdsMaxBytes }),
    argument: "SIZE",
    default: String(limits.requestIdsBytes),
    help: "memory for the request ids of the last ten minutes; when it is full, new ones wait",
    advanced: true,
  },
} as const satisfies Readonly<Record<string, Option>>;

export type OptionName = keyof typeof table;
export const options: Readonly<Record<OptionName, Option>> = table;

/** All names in the order of the table. */
export const optionNames = Object.keys(options) as readonly OptionName[];

/** The checked values of all options. Those without a default may be `undefined`. */
export type OptionValues = {
  readonly [Name in OptionName]:
    | NonNullable<ReturnType<(typeof table)[Name]["parse"]>>
    | ((typeof table)[Name] extends { default: string } ? never : undefined);
};

export type LogLevel = OptionValues["logLevel"];

/** `replicationFactor` → `replication-factor`: the file key, and the flag without its dashes. */
export function keyOf(name: OptionName): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** `documentPeers` → `peers`: the key in the section `documents`; `undefined` for other options. */
export function documentKeyOf(name: OptionName): string | undefined {
  return /^document-(.+)$/.exec(keyOf(name))?.[1];
}

/** `replicationFactor` → `TRUBA_REPLICATION_FACTOR`. */
export function environmentNameOf(name: OptionName): string {
  return `TRUBA_${keyOf(name).replaceAll("-", "_").toUpperCase()}`;
}
