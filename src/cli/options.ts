/**
 * The options of `truba serve`. Flags, environment names, file keys, defaults, help and validation
 * all come from this table, so an option is added in one place.
 *
 * `replicationFactor` is the flag `--replication-factor`, the variable `TRUBA_REPLICATION_FACTOR`
 * and the file key `replication-factor`. Every source gives text, which the option's schema parses.
 */
import type * as z from "zod";
import { unitsMs } from "../base/duration.ts";
import { limits } from "../base/limits.ts";
import { defaultSchema } from "../postgres/address.ts";
import { logAddress, schemaName } from "./log-options.ts";
import {
  address,
  addresses,
  addressOrOff,
  choice,
  duration,
  humanName,
  machineName,
  origins,
  path,
  peerAddresses,
  size,
  type ValueKind,
  whole,
} from "./value-kinds.ts";

export interface Option extends ValueKind {
  /** The value's placeholder in the help; `undefined` for a switch, which is `true` when given. */
  readonly argument: string | undefined;
  /** As text, like any other source; `undefined`: the option may be absent. */
  readonly default: string | undefined;
  readonly help: string;
  /** Belongs to few setups; stands apart in the help. */
  readonly advanced: boolean;
  /** Whether the file may set it. */
  readonly inFile: boolean;
}

const logLevels = ["debug", "info", "warn", "error", "silent"] as const;

const common = { advanced: false, inFile: true } as const;

export const options = {
  config: {
    ...common,
    ...path(),
    argument: "FILE",
    default: undefined,
    help: "configuration file; without it, truba.yaml if that exists",
    inFile: false,
  },
  data: {
    ...common,
    ...path(),
    argument: "DIR",
    default: "./data",
    help: "directory of the log and the checkpoints; made at first start",
  },
  log: {
    ...common,
    ...logAddress(),
    argument: "ENGINE",
    default: "own",
    help: "where the log is: own, in the data directory, or postgres://USER@HOST[,HOST]/DATABASE",
  },
  logSchema: {
    ...common,
    ...schemaName(),
    argument: "NAME",
    default: defaultSchema,
    help: "schema of a log in PostgreSQL",
    advanced: true,
  },
  logPasswordFile: {
    ...common,
    ...path(),
    argument: "FILE",
    default: undefined,
    help: "file with the password for PostgreSQL; without it, PGPASSWORD or ~/.pgpass",
    advanced: true,
  },
  waitForData: {
    ...common,
    ...duration({ minMs: 0, maxMs: limits.dataWaitMaxMs, plain: "s" }),
    argument: "SECONDS",
    default: "0",
    help: "how long to wait for another process that uses the data directory, as in a rolling update",
  },
  listen: {
    ...common,
    ...address({ portMin: 0 }),
    argument: "HOST:PORT",
    default: "127.0.0.1:8765",
    help: "where clients connect; port 0 picks a free one",
  },
  http: {
    ...common,
    ...addressOrOff(),
    argument: "HOST:PORT",
    default: "127.0.0.1:8080",
    help: "where HTTP, its pages and metrics are served; port 0 picks a free one, off serves none",
  },
  advertise: {
    ...common,
    ...address({ portMin: 1 }),
    argument: "HOST:PORT",
    default: undefined,
    help: "the address to tell others, where it differs from --listen",
  },
  join: {
    ...common,
    ...addresses(),
    argument: "HOST:PORT",
    default: undefined,
    help: "client ports of nodes whose cluster this node joins, separated by commas",
  },
  deadAfter: {
    ...common,
    ...duration({ minMs: 1_000, maxMs: unitsMs.d, plain: "s" }),
    argument: "SECONDS",
    default: String(limits.deadAfterMs / 1_000),
    help: "silence after which a node is taken for dead, and its leases and sessions return",
  },
  peerTokenFile: {
    ...common,
    ...path(),
    argument: "FILE",
    default: undefined,
    help: "file with the secret that the nodes of a cluster show to each other",
  },
  insecure: {
    ...common,
    ...choice(["true", "false"], (word) => word === "true"),
    argument: undefined,
    default: "false",
    help: "allow listening beyond this machine without authentication",
  },
  tlsCert: {
    ...common,
    ...path(),
    argument: "FILE",
    default: undefined,
    help: "this node's certificate and its chain, in PEM: both ports speak TLS then",
  },
  tlsKey: {
    ...common,
    ...path(),
    argument: "FILE",
    default: undefined,
    help: "the private key of --tls-cert, in PEM",
  },
  tlsClientCa: {
    ...common,
    ...path(),
    argument: "FILE",
    default: undefined,
    help: "authorities, in PEM: clients must show a certificate of one of them",
  },
  httpOrigins: {
    ...common,
    ...origins(),
    argument: "ORIGINS",
    default: undefined,
    help: "origins of other pages whose scripts may use this node over HTTP, separated by commas",
    advanced: true,
  },
  replicationFactor: {
    ...common,
    ...whole({ min: 1, max: limits.replicationFactorMax }),
    argument: "N",
    default: undefined,
    help: "copies of each partition that the cluster is to keep; without it as many as nodes have joined, at most 3",
  },
  partitions: {
    ...common,
    ...whole({ min: 1, max: limits.partitionsMaxCount }),
    argument: "N",
    default: "4",
    help: "partitions of the cluster; fixed at its first start",
  },
  clusterName: {
    ...common,
    ...humanName(),
    argument: "NAME",
    default: "Truba",
    help: "name of the cluster; fixed at its first start",
  },
  name: {
    ...common,
    ...machineName(),
    argument: "NAME",
    default: undefined,
    help: "name of this node; without it, one is made once and kept",
  },
  documentKeep: {
    ...common,
    ...choice(["disk"], (word) => word),
    argument: "disk",
    default: undefined,
    help: "allow documents beside a log in PostgreSQL; they stay on this node's disk",
    advanced: true,
  },
  documentPeers: {
    ...common,
    ...peerAddresses(),
    argument: "PEERS",
    default: undefined,
    help: "nodes to exchange documents with, as HOST:PORT of their HTTP ports, separated by commas",
  },
  documentPeerTokenFile: {
    ...common,
    ...path(),
    argument: "FILE",
    default: undefined,
    help: "what holds the secret of the token that those nodes are shown",
    advanced: true,
  },
  documentHistoryDays: {
    ...common,
    // Up to a hundred years.
    ...duration({ minMs: unitsMs.d, maxMs: 36_500 * unitsMs.d, plain: "d", unit: "d" }),
    argument: "DAYS",
    default: undefined,
    help: "how long history of documents is kept that every node has; without it for ever",
    advanced: true,
  },
  logLevel: {
    ...common,
    ...choice(logLevels, (word) => word),
    argument: "LEVEL",
    default: "info",
    help: `least severe log lines to print: ${logLevels.join(", ")}`,
  },
  shutdownSeconds: {
    ...common,
    ...duration({ minMs: 1_000, maxMs: limits.shutdownOptionMaxSeconds * 1_000, unit: "s" }),
    argument: "SECONDS",
    default: String(limits.shutdownMaxMs / 1_000),
    help: "how long a stop may take before the process ends anyway",
    advanced: true,
  },
  walSegmentBytes: {
    ...common,
    ...size({ min: limits.walSegmentMinBytes, max: limits.walSegmentMaxBytes }),
    argument: "SIZE",
    default: String(limits.walSegmentBytes),
    help: "size of one segment of the log; on disks below 4 GiB 16777216 unless given",
    advanced: true,
  },
  diskReserveBytes: {
    ...common,
    ...size({ min: 0, max: Number.MAX_SAFE_INTEGER }),
    argument: "SIZE",
    default: undefined,
    help: "free disk space that new data must leave, so that a full disk can be worked off; without it 268435456, on a small disk an eighth of it",
    advanced: true,
  },
  requestIdsBytes: {
    ...common,
    ...size({ min: limits.requestIdsMinBytes, max: limits.requestIdsMaxBytes }),
    argument: "SIZE",
    default: String(limits.requestIdsBytes),
    help: "memory for the request ids of the last ten minutes; when it is full, new ones wait",
    advanced: true,
  },
} as const satisfies Readonly<Record<string, Option>>;

export type OptionName = keyof typeof options;

/** All names in the order of the table. */
export const optionNames = Object.keys(options) as readonly OptionName[];

/** The checked values of all options. Those without a default may be `undefined`. */
export type Configuration = {
  readonly [Name in OptionName]:
    | z.output<(typeof options)[Name]["schema"]>
    | ((typeof options)[Name]["default"] extends string ? never : undefined);
};

export type LogLevel = Configuration["logLevel"];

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
