/**
 * Restricts access to the environment: time, timers, randomness, files, the network and the
 * process. Only the seams in src/base and the outer layers may use it, so that the simulator can
 * run everything else.
 */
import { Visitor } from "oxc-parser";
import type { Finding, Source } from "./source.ts";

type Reach = "time" | "timers" | "random" | "files" | "network" | "process" | "console";

const all: readonly Reach[] = [
  "time",
  "timers",
  "random",
  "files",
  "network",
  "process",
  "console",
];

/** Access by path; the longest match decides. Other files below src/ have none. */
const allowed: Readonly<Record<string, readonly Reach[]>> = {
  "src/base/time/system-clock.ts": ["time", "timers", "process"],
  "src/base/time/microtasks.ts": ["process"],
  "src/base/time/next-millisecond.ts": ["time"],
  "src/base/async-context.ts": ["process"],
  "src/base/process-exit.ts": ["process"],
  "src/base/process-label.ts": ["process"],
  "src/base/quiet-rejections.ts": ["process"],
  "src/base/system-random.ts": ["random"],
  "src/base/console-logger.ts": ["console"],
  "src/base/files/busy-file.ts": ["process", "timers"],
  "src/base/files/user-path.ts": ["files", "process"],
  "src/base/ownership/": ["files", "network", "process", "time", "timers", "random"],
  "src/base/files/node-file-handle.ts": ["files"],
  "src/base/files/node-file-system.ts": ["files", "process"],
  "src/base/files/log-thread.ts": ["files", "process"],
  "src/base/files/thread-log-disk.ts": ["files"],
  "src/base/files/whole-file.ts": ["files", "process"],
  "src/base/machine-memory.ts": ["files", "process"],
  "src/base/time/process-hold.ts": ["timers"],
  "src/base/time/virtual-clock.ts": ["timers"],
  "src/base/time/browser-clock.ts": ["time", "timers"],
  "src/base/browser-random.ts": ["random"],
  "src/base/network/browser-fetch.ts": ["network"],
  "src/base/network/node-network.ts": ["network"],
  "src/base/network/node-connection.ts": ["network", "process"],
  "src/base/network/accepted-connection.ts": ["network", "files", "process"],
  "src/base/network/node-tls.ts": ["network"],
  "src/base/network/node-tls-network.ts": ["network"],
  "src/base/objects/http-client.ts": ["network", "process"],
  "src/base/objects/object-files.ts": ["files", "random"],
  "src/base/objects/open-store.ts": ["process"],
  "src/base/objects/s3-keys.ts": ["files"],
  "src/base/objects/store-thread.ts": ["files", "process"],
  "src/server/": ["time", "timers", "random", "files", "network"],
  "src/server/status/process-facts.ts": ["process"],
  // It uses the library as an application does.
  "src/bullmq/": ["time", "timers", "random", "console"],
  "src/cli/": all,
  // The simulator drives the real event loop and may read files, but decides only by its seed.
  "simulator/": ["timers", "files", "process", "console"],
};

const modules: Readonly<Record<string, Reach>> = {
  fs: "files",
  "fs/promises": "files",
  net: "network",
  tls: "network",
  dgram: "network",
  dns: "network",
  "dns/promises": "network",
  http: "network",
  https: "network",
  http2: "network",
  timers: "timers",
  "timers/promises": "timers",
  perf_hooks: "time",
  process: "process",
  os: "process",
  child_process: "process",
  cluster: "process",
  worker_threads: "process",
};

const globals: Readonly<Record<string, Reach>> = {
  setTimeout: "timers",
  setInterval: "timers",
  setImmediate: "timers",
  performance: "time",
  process: "process",
  console: "console",
  fetch: "network",
  WebSocket: "network",
};

const members: Readonly<Record<string, Reach>> = {
  "Date.now": "time",
  "Math.random": "random",
  "crypto.randomUUID": "random",
  "crypto.getRandomValues": "random",
};

const instead: Readonly<Record<Reach, string>> = {
  time: "take a Clock (src/base/time/clock.ts)",
  timers: "take a Clock (src/base/time/clock.ts)",
  random: "take a Random (src/base/random.ts)",
  files: "take a FileSystem (src/base/files/file-system.ts)",
  network: "take a Network (src/base/network/network.ts)",
  process: "pass the value in; only src/cli may use the process",
  console: "take a Logger (src/base/logger.ts)",
};

/** Finds uses of the environment outside the seams. */
export function checkSeams(source: Source): Finding[] {
  if (!source.path.startsWith("src/") && !source.path.startsWith("simulator/")) return [];
  const may = reachOf(source.path);
  const findings: Finding[] = [];
  const report = (line: number, what: string, reach: Reach): void => {
    if (may.includes(reach)) return;
    const text = `${what} is for the seams; here, ${instead[reach]}`;
    findings.push({ path: source.path, line, rule: "seam", text });
  };

  for (const one of source.imports) {
    const reach = modules[one.specifier.replace(/^node:/, "")];
    if (reach !== undefined) report(one.line, one.specifier, reach);
    if (/^(node:)?crypto$/.test(one.specifier)) {
      const drawn = one.names.find((name) => name === "*" || /random|generate/i.test(name));
      if (drawn !== undefined) report(one.line, `${drawn} of ${one.specifier}`, "random");
    }
  }
  for (const { line, what, reach } of globalUses(source)) report(line, what, reach);
  return findings;
}

function reachOf(path: string): readonly Reach[] {
  let best = "";
  for (const prefix of Object.keys(allowed)) {
    if (path.startsWith(prefix) && prefix.length > best.length) best = prefix;
  }
  return allowed[best] ?? [];
}

interface Use {
  readonly line: number;
  readonly what: string;
  readonly reach: Reach;
}

function globalUses(source: Source): Use[] {
  const uses: Use[] = [];
  const names = new Map<number, { name: string; start: number }>();
  // Property names and keys are not references: `clock.setTimeout`, `{ process: 1 }`.
  const notReferences = new Set<number>();
  const key = (node: { computed: boolean; key: { start: number } }): void => {
    if (!node.computed) notReferences.add(node.key.start);
  };

  new Visitor({
    Identifier: (node) => void names.set(node.start, node),
    MemberExpression: (node) => {
      if (node.computed || node.property.type !== "Identifier") return;
      notReferences.add(node.property.start);
      if (node.object.type !== "Identifier") return;
      const what = `${node.object.name}.${node.property.name}`;
      const reach =
        members[what] ??
        (node.object.name === "globalThis" ? globals[node.property.name] : undefined);
      if (reach !== undefined) uses.push({ line: source.lineOf(node), what, reach });
    },
    NewExpression: (node) => {
      if (node.callee.type !== "Identifier" || node.callee.name !== "Date") return;
      if (node.arguments.length > 0) return;
      uses.push({ line: source.lineOf(node), what: "new Date()", reach: "time" });
    },
    CallExpression: (node) => {
      if (node.callee.type !== "Identifier" || node.callee.name !== "Date") return;
      uses.push({ line: source.lineOf(node), what: "Date()", reach: "time" });
    },
    Property: (node) => {
      if (!node.shorthand) key(node);
    },
    MethodDefinition: key,
    PropertyDefinition: key,
    TSMethodSignature: key,
    TSPropertySignature: key,
  }).visit(source.program);

  for (const node of names.values()) {
    const reach = Object.hasOwn(globals, node.name) ? globals[node.name] : undefined;
    if (reach === undefined || notReferences.has(node.start)) continue;
    uses.push({ line: source.lineOf(node), what: node.name, reach });
  }
  return uses;
}
