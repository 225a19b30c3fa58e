/**
 * Import layers ("floors"): a file may import its own directory and lower floors. Import cycles are
 * forbidden.
 */
import type { Finding, ImportOf, Source } from "./source.ts";

/** The floor of each folder of src/. Folders on one floor do not import each other. */
const floors: Readonly<Record<string, number>> = {
  base: 0,
  raft: 1,
  protocol: 1,
  slots: 1,
  patch: 1,
  wal: 2,
  state: 2,
  client: 2,
  bullmq: 3,
  values: 3,
  log: 4,
  machines: 4,
  partition: 5,
  documents: 5,
  postgres: 5,
  cluster: 6,
  delivery: 7,
  node: 7,
  server: 8,
  embedded: 9,
  cli: 9,
};

/** The folders of the workflow runner, lowest first. Each imports only those before it. */
const runner = "src/client/workflows/runner/";
const runnerFolders = [
  "calls",
  "scopes",
  "maps",
  "replay",
  "history",
  "work",
  "stops",
  "retry",
  "released-retry",
  "delivery",
];

/** Folders that may import less than their floor allows. The client runs in browsers. */
const narrow: Readonly<Record<string, readonly string[]>> = {
  client: ["base", "protocol", "slots", "patch"],
  bullmq: ["base", "protocol", "client"],
};

/** The only folders that import the library. `delivery` is a worker that is built on it. */
const libraryUsers = ["bullmq", "delivery", "embedded", "cli"];

/**
 * Directories that may load another one only lazily, by `import()`, so that the library's entry
 * point stays one file without the servers.
 */
const onDemand: Readonly<Record<string, string>> = { embedded: "server" };

/**
 * The entry points and simulator/ rank above the node. An entry point
 * may also import the embedded database.
 */
const nodeFloor = 7;
const doors = ["src/index.ts", "src/browser.ts", "src/bullmq.ts"];
const behindDoors = "embedded";

/** The demo is an application, so it imports the library only through its entry point. */
const demo = /^src\/cli\/(demo\/|commands\/dev-demo\.ts$)/;

/** These parts of the simulator run the library, which needs the client port. */
const withClientPort = /^simulator\/(outage\/|cluster\/network\/client-network\.ts$)/;

/** This part plays both ends of a shared directory's socket. */
const directorySocket = "simulator/living/directory-socket.ts";

/** Folders beside src/ that may import anything. */
const free = ["test", "bench", "scripts"];

/**
 * Finds imports from a higher floor, from another directory on the same floor, or from outside
 * src/.
 */
export function checkFloors(source: Source): Finding[] {
  const findings: Finding[] = [];
  const [place = "", folder = ""] = source.path.split("/");
  if (free.includes(place)) return findings;
  if (place === "src" && !doors.includes(source.path) && floors[folder] === undefined) {
    const text = `src/${folder} has no floor; give it one in scripts/checks/tidy/floors.ts, or move the file`;
    findings.push({ path: source.path, line: 1, rule: "floor", text });
    return findings;
  }
  for (const one of source.imports) {
    const text =
      one.target === undefined ? undefined : refusal(source.path, one.target, one.onDemand);
    if (text !== undefined)
      findings.push({ path: source.path, line: one.line, rule: "floor", text });
  }
  return findings;
}

function refusal(from: string, to: string, isOnDemand: boolean): string | undefined {
  const [fromPlace = "", fromFolder = ""] = from.split("/");
  const [toPlace = "", toFolder = ""] = to.split("/");
  if (toPlace !== "src") {
    if (fromPlace === toPlace) return undefined;
    return `${fromPlace}/ must not import ${toPlace}/; move what is needed into src/`;
  }
  if (demo.test(from) && to === "src/index.ts") return undefined;
  if (withClientPort.test(from) && toFolder === "server") return undefined;
  if (from === directorySocket && ["server", "embedded"].includes(toFolder)) return undefined;
  const toFloor = floors[toFolder];
  if (toFloor === undefined) return `${to} must not be imported; import the defining file`;
  if (fromPlace !== "src" || doors.includes(from)) {
    if (toFloor <= nodeFloor || (doors.includes(from) && toFolder === behindDoors))
      return undefined;
    return `${from} may import floors 0 to ${nodeFloor}; src/${toFolder} is on floor ${toFloor}`;
  }
  if (from.startsWith(runner) && to.startsWith(runner)) return refusalInRunner(from, to);
  if (fromFolder === toFolder) return undefined;
  if (toFolder === "bullmq") return "only src/bullmq.ts imports src/bullmq";
  if (toFolder === "client" && !libraryUsers.includes(fromFolder))
    return `src/${fromFolder} must not import the library; move what both need to base or protocol`;
  const only = narrow[fromFolder];
  if (only !== undefined && !only.includes(toFolder)) {
    return `src/${fromFolder} may import ${only.join(", ")} only, not src/${toFolder}`;
  }
  if (onDemand[fromFolder] === toFolder && !isOnDemand)
    return `src/${fromFolder} loads src/${toFolder} only lazily, by import()`;
  const fromFloor = floors[fromFolder] ?? 0;
  if (toFloor < fromFloor) return undefined;
  const how = toFloor === fromFloor ? "the same floor" : `the higher floor ${toFloor}`;
  return (
    `src/${fromFolder} (floor ${fromFloor}) must not import src/${toFolder} on ${how}; ` +
    `declare a port in src/${fromFolder}, or move the code to a lower floor`
  );
}

function refusalInRunner(from: string, to: string): string | undefined {
  const [fromFolder = ""] = from.slice(runner.length).split("/");
  const [toFolder = ""] = to.slice(runner.length).split("/");
  const allowed = runnerFolders.slice(0, runnerFolders.indexOf(fromFolder) + 1);
  if (allowed.includes(toFolder)) return undefined;
  return (
    `runner/${fromFolder} must not import runner/${toFolder}, since the runner's folders have the ` +
    `order ${runnerFolders.join(", ")}; declare a port, or move the code to an earlier folder`
  );
}

/** Finds import cycles, including type imports. Each is reported once, with its full path. */
export function checkCycles(sources: readonly Source[]): Finding[] {
  const byPath = new Map(sources.map((source) => [source.path, source]));
  const findings: Finding[] = [];
  const done = new Set<string>();
  const way: string[] = [];

  const visit = (source: Source): void => {
    way.push(source.path);
    for (const one of source.imports) {
      const next = one.target === undefined ? undefined : byPath.get(one.target);
      if (next === undefined || done.has(next.path)) continue;
      const at = way.indexOf(next.path);
      if (at >= 0) findings.push(cycle(source, one, [...way.slice(at), next.path]));
      else visit(next);
    }
    way.pop();
    done.add(source.path);
  };

  for (const source of sources) if (!done.has(source.path)) visit(source);
  return findings;
}

function cycle(source: Source, closing: ImportOf, way: readonly string[]): Finding {
  const text = `import cycle: ${way.join(" → ")}; move what both need into a file of its own`;
  return { path: source.path, line: closing.line, rule: "cycle", text };
}
