/** Finds the published scenarios of etcd-io/raft in the directory that RAFT_SCENARIOS names. */
import { existsSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";

const directory = process.env["RAFT_SCENARIOS"] ?? "";

export interface PublishedFiles {
  /** The sorted names of the .txt files. Empty if the directory is not set or does not exist. */
  readonly names: readonly string[];
  readonly pathOf: (name: string) => string;
  /** The `skip` option for `test`: the reason why the files cannot be run, or false. */
  readonly skip: string | false;
}

export function publishedFiles(part: "quorum" | "confchange" | "interaction"): PublishedFiles {
  const path = resolve(directory, part);
  const pathOf = (name: string): string => join(path, name);
  if (directory === "") {
    const skip = "set RAFT_SCENARIOS to a directory with the published scenarios of etcd-io/raft";
    return { names: [], pathOf, skip };
  }
  const all = existsSync(path) ? readdirSync(path) : [];
  const names = all.filter((name) => name.endsWith(".txt")).sort();
  const skip = names.length === 0 && `no published scenarios in ${path}; check RAFT_SCENARIOS`;
  return { names, pathOf, skip };
}
