/** The peers' packages, which are installed outside the project, in the directory of `--peers`. */
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import pinned from "../../peer-packages.json" with { type: "json" };

/** The first that is not installed in its pinned version, whose defaults are known to be safe. */
export function missingPackage(peers: string): string | undefined {
  for (const [name, version] of Object.entries(pinned.dependencies))
    if (installedVersion(peers, name) !== version) return `${name} ${version}`;
  return existsSync(restateProgram(peers)) ? undefined : "Restate's server for this processor";
}

export function restateProgram(peers: string): string {
  const name = `@restatedev/restate-server-linux-${process.arch}`;
  return resolve(peers, "node_modules", name, "bin", "restate-server");
}

/** The caller declares the part of the package's types that it uses. */
export function loadPeer(peers: string, name: keyof typeof pinned.dependencies): unknown {
  return createRequire(resolve(peers, "package.json"))(name);
}

function installedVersion(peers: string, name: string): string | undefined {
  const path = resolve(peers, "node_modules", name, "package.json");
  if (!existsSync(path)) return undefined;
  return (JSON.parse(readFileSync(path, "utf8")) as { version: string }).version;
}
