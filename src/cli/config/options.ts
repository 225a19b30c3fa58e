/**
 * The options of `truba serve`. Flags, environment names, file keys, defaults, help and validation
 * all come from this table, so an option is added in one place.
 *
 * `replicationFactor` is the flag `--replication-factor`, the variable `TRUBA_REPLICATION_FACTOR`
 * and the file key `replication-factor`. Every source gives text, which the option's kind parses.
 */
import { durationText, unitsMs } from "../../base/time/duration.ts";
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
  storeSetting,
  size,
  trueOrFalse,
  type ValueKind,
  wholeNumberKind,
} from "./value-kinds.ts";

export interface Option extends ValueKind {
  /** The value's placeholder in the help; `undefined` for a switch, which is `true` when given. */
  readonly argument?: string;
  /** The default as text, parsed like any other source; `undefined` if the option may be absent. */
  readonly default?: string;
  readonly help: string;
  /** Rarely needed, and listed under a separate heading in the help. */
  readonly advanced?: true;
  /** `false` if the configuration file cannot set the option. */
  readonly inFile?: false;
}

const logLevels = ["debug", "info", "warn", "error", "silent"] as const;

const table = {
  config: {
    ...path(),
    argument: "FILE",
    help: "configuration file; defaults to truba.yaml, if it exists",
    inFile: false,
  },
  data: {
    ...path(),
    argument: "DIR",
    default: "./data",
    help: "data directory for the log and checkpoints; created on first start",
  },
  log: {
    ...logAddress(),
    argument: "ENGINE",
    default: "own",
    help: "log engine: own (built in, stored in the data directory) or postgres://USER@HOST[,HOST]/DATABASE",
  },
  logSchema: {
    ...schemaName(),
    named: true,
    argument: "NAME",
    default: defaultSchema,
    help: "PostgreSQL schema of the log",
    advanced: true,
  },
  logPasswordFile: {
    ...path(),
    argument: "FILE",
    help: "file containing the PostgreSQL password, reread for each connection; defaults to PGPASSWORD or ~/.pgpass",
    advanced: true,
  },
  logDurableStorage: {
    ...trueOrFalse(),
    default: "false",
    help: "trust that PostgreSQL commits are durable even though fsync or full_page_writes is off",
    advanced: true,
  },
  archive: {
    ...storeSetting("s3://BUCKET/PREFIX or a directory"),
    argument: "URL",
    help: "back up continuously to s3://BUCKET/PREFIX or a directory; a cluster uploads timed backups",
  },
  archiveRestore: {
    ...trueOrFalse(),
    default: "false",
    help: "restore an empty data directory from the archive; only for platforms that run one instance at a time",
  },
  archiveEvery: {
    ...duration({ minMs: limits.archiveEveryMinMs, maxMs: limits.archiveEveryMaxMs }),
    argument: "SECONDS",
    default: durationText(limits.archiveEveryMs),
    help: "time between two uploads of the log to the archive",
    advanced: true,
  },
  archiveKeep: {
    ...duration({ minMs: limits.archiveKeepMinMs, maxMs: limits.archiveKeepMaxMs }),
    argument: "DURATION",
    default: durationText(limits.archiveKeepMs),
    help: "how far back the archive can be restored",
    advanced: true,
  },
  archiveBackupEvery: {
    ...duration({ minMs: 1_000, maxMs: 365 * unitsMs.d }),
    argument: "DURATION",
    default: durationText(limits.archiveBackupEveryMs),
    help: "in a cluster: time between two backups to the archive",
    advanced: true,
  },
  archiveClaim: {
    ...trueOrFalse(),
    default: "false",
    help: "take over an archive that another data directory has written, as after truba restore or a move",
    advanced: true,
  },
  archiveSingleWriter: {
    ...trueOrFalse(),
    default: "false",
    help: "accept a store that ignores If-None-Match, because only this node writes to the archive",
    advanced: true,
  },
  archiveEndpoint: {
    ...storeSetting("a URL that begins with http:// or https://"),
    argument: "URL",
    help: "address of the archive's S3-compatible store; defaults to AWS_ENDPOINT_URL, or else to AWS",
    advanced: true,
  },
  archiveRegion: {
    ...machineName(),
    argument: "NAME",
    help: "region of the archive's bucket; defaults to AWS_REGION",
    advanced: true,
  },
  archiveCredentialsFile: {
    ...path(),
    argument: "FILE",
    help: "file with the keys for the archive's bucket, in the format of ~/.aws/credentials; defaults to AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
    advanced: true,
  },
  waitForData: {
    ...duration({ minMs: 0, maxMs: limits.dataWaitMaxMs, plain: "s" }),
    argument: "SECONDS",
    default: "0",
    help: "how long to wait for another process to release the data directory, as in a rolling update",
  },
  listen: {
    ...address({ portMin: 0 }),
    argument: "HOST:PORT",
    default: "127.0.0.1:8765",
    help: "address to listen on for clients; port 0 picks a free port",
  },
  http: {
    ...addressOrOff(),
    argument: "HOST:PORT",
    default: "127.0.0.1:8080",
    help: "address of the HTTP API, console and metrics, or off to disable them; port 0 picks a free port",
  },
  advertise: {
    ...address({ portMin: 1 }),
    argument: "HOST:PORT",
    help: "address to advertise to clients and other nodes, if it differs from --listen",
  },
  join: {
    ...addresses(),
    // Without it, a new node would found a cluster of its own.
    named: true,
    argument: "HOST:PORT",
    help: "comma-separated client addresses of nodes in the cluster to join",
  },
  deadAfter: {
    ...duration({ minMs: 1_000, maxMs: unitsMs.d, plain: "s" }),
    argument: "SECONDS",
    default: String(limits.deadAfterMs / 1_000),
    help: "time without contact after which a node is considered dead and its clients must reclaim their work",
  },
  rebuildAfter: {
    ...duration({ minMs: 1_000, maxMs: 7 * unitsMs.d, plain: "s" }),
    argument: "SECONDS",
    default: String(limits.rebuildAfterMs / 1_000),
    help: "with spread placement: time without contact after which a node's replicas are rebuilt on other nodes",
    advanced: true,
  },
  rebalanceAfter: {
    ...duration({ minMs: 1_000, maxMs: 365 * unitsMs.d, plain: "s" }),
    argument: "SECONDS",
    default: String(limits.rebalanceAfterMs / 1_000),
    help: "with spread placement: how long all nodes must be up before replicas are rebalanced",
    advanced: true,
  },
  peerTokenFile: {
    ...path(),
    argument: "FILE",
    help: "file containing the secret that cluster nodes authenticate with; a second line is also accepted, for rotation",
  },
  insecure: {
    ...trueOrFalse(),
    default: "false",
    help: "serve other machines without authentication, on a non-loopback address or through a proxy",
  },
  tlsCert: {
    ...path(),
    argument: "FILE",
    help: "PEM file with this node's certificate chain; enables TLS on both ports",
  },
  tlsKey: {
    ...path(),
    argument: "FILE",
    help: "PEM file with the private key for --tls-cert",
  },
  tlsClientCa: {
    ...path(),
    argument: "FILE",
    help: "PEM file with CA certificates; clients must present a certificate signed by one of them",
  },
  httpOrigins: {
    ...origins(),
    argument: "ORIGINS",
    help: "comma-separated origins that may call the HTTP API from a browser (CORS)",
    advanced: true,
  },
  replicationFactor: {
    ...wholeNumberKind({ min: 1, max: limits.replicationFactorMax }),
    argument: "N",
    help: "number of voting members; 1 tolerates no failure of the voter; defaults to the number of nodes, up to 3",
  },
  placement: {
    ...choice(["full", "spread"]),
    argument: "MODE",
    help: "data placement of a new cluster: full (the default) keeps all data on every member; spread keeps each partition only on its voters",
  },
  partitions: {
    ...wholeNumberKind({ min: 1, max: limits.partitionsMaxCount }),
    argument: "N",
    help: "number of partitions of a new cluster; defaults to 1, or to 16 with --placement spread; only a restore can increase it later",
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
    help: "name of this node; by default, generated on first start",
  },
  documentKeep: {
    ...choice(["disk"]),
    argument: "disk",
    help: "enable documents with a PostgreSQL log; they are stored on this node's disk",
    advanced: true,
  },
  documentPeers: {
    ...peerAddresses(),
    argument: "PEERS",
    help: "comma-separated HTTP addresses (HOST:PORT) of nodes to exchange documents with",
  },
  documentPeerTokenFile: {
    ...path(),
    argument: "FILE",
    help: "file containing the token to present to document peers",
    advanced: true,
  },
  documentHistoryDays: {
    ...duration({
      minMs: unitsMs.d,
      maxMs: limits.documentHistoryMaxDays * unitsMs.d,
      plain: "d",
      unit: "d",
    }),
    argument: "DAYS",
    help: "how long to keep document history that every node has received; by default, forever",
    advanced: true,
  },
  maxMemory: {
    ...size({ min: limits.memoryMinBytes, max: Number.MAX_SAFE_INTEGER }),
    argument: "SIZE",
    help: "memory limit of the process, enforced by rejecting new data; defaults to 90 % of the container's or machine's memory",
  },
  logLevel: {
    ...choice(logLevels),
    argument: "LEVEL",
    default: "info",
    help: `minimum level of log messages: ${logLevels.join(", ")}`,
  },
  shutdownSeconds: {
    ...duration({ minMs: 1_000, maxMs: limits.shutdownOptionMaxSeconds * 1_000, unit: "s" }),
    argument: "SECONDS",
    default: String(limits.shutdownMaxMs / 1_000),
    help: "how long a graceful shutdown may take before the process exits anyway",
    advanced: true,
  },
  walSegmentBytes: {
    ...size({ min: limits.walSegmentMinBytes, max: limits.walSegmentMaxBytes }),
    argument: "SIZE",
    default: String(limits.walSegmentBytes),
    help: "size of a write-ahead log segment; defaults to 16MiB on disks smaller than 4 GiB",
    advanced: true,
  },
  diskReserveBytes: {
    ...size({ min: 0, max: Number.MAX_SAFE_INTEGER }),
    argument: "SIZE",
    help: "disk space reserved for draining queues and deleting data when the disk is full; defaults to 256MiB, at most an eighth of the disk",
    advanced: true,
  },
  requestIdsBytes: {
    ...size({ min: limits.requestIdsMinBytes, max: limits.requestIdsMaxBytes }),
    argument: "SIZE",
    default: String(limits.requestIdsBytes),
    help: "memory for remembering the request ids of the last ten minutes; when it is full, requests with new ids wait",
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
