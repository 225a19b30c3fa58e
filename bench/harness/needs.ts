/** What a benchmark needs of the machine. main.ts checks all needs before it measures anything. */
import { spawnSync } from "node:child_process";
import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { PostgresServer, noPostgres } from "../../test/support/postgres/postgres-server.ts";
import { missingPackage } from "./peers/packages.ts";

const tmpfsMagic = 0x01021994;

export interface Need {
  readonly name: string;
  /** `peers` is the directory of `--peers`. */
  check(peers: string | undefined): Found | Promise<Found>;
}

/** `remedy` says how to meet a need. `program` is published with the figures. */
type Found = { readonly remedy?: string; readonly program?: string };

export const redis = program("Redis", "redis-server --version", "apt install redis-server");
export const etcd = program("etcd", "etcd --version", "apt install etcd-server");
export const nats = program("NATS", "nats-server --version", "apt install nats-server");
export const seaweed = program(
  "SeaweedFS",
  "weed version",
  "micromamba create -p DIR -c conda-forge seaweedfs, and add DIR/bin to PATH",
);
export const redisBenchmark = tool("redis-benchmark", "apt install redis-tools");
export const compiler = tool("cc", "apt install gcc");

export const postgres: Need = {
  name: "PostgreSQL",
  async check() {
    if (noPostgres) return { remedy: "apt install postgresql" };
    await using server = await PostgresServer.create();
    return { program: `PostgreSQL ${versionIn(await server.sql("SHOW server_version"))}` };
  },
};

export const peerPackages: Need = {
  name: "the peers' packages",
  check(peers) {
    const fault = peers === undefined ? "--peers DIR is not given" : faultOfPeers(peers);
    if (fault === undefined) return {};
    return { remedy: `${fault}; see "Installing the peers" in bench/README.md` };
  },
};

/** Free space in the temporary directory. In memory, fdatasync does nothing. */
export function disk(gigabytes: number): Need {
  return {
    name: `${gigabytes} GB of disk`,
    check() {
      const { type, bavail, bsize } = statfsSync(tmpdir());
      if (type !== tmpfsMagic && bavail * bsize >= gigabytes * 1e9) return {};
      const fault = type === tmpfsMagic ? "is in memory" : "has less free space";
      return { remedy: `${tmpdir()} ${fault}; choose another directory with --dir` };
    },
  };
}

function faultOfPeers(peers: string): string | undefined {
  const missing = missingPackage(peers);
  return missing === undefined ? undefined : `${peers} lacks ${missing}`;
}

function program(name: string, command: string, remedy: string): Need {
  const [file = "", flag = ""] = command.split(" ");
  return {
    name,
    check() {
      const output = outputOf(file, flag);
      return output === undefined ? { remedy } : { program: `${name} ${versionIn(output)}` };
    },
  };
}

/** A program whose version does not matter. */
function tool(name: string, remedy: string): Need {
  return { name, check: () => (outputOf(name, "--version") === undefined ? { remedy } : {}) };
}

function outputOf(file: string, flag: string): string | undefined {
  const { status, stdout } = spawnSync(file, [flag], { encoding: "utf8" });
  return status === 0 ? stdout : undefined;
}

function versionIn(text: string): string {
  return /\d+(\.\d+)+/.exec(text)?.[0] ?? "of an unknown version";
}
