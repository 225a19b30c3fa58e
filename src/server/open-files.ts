/** Connection limits under a low open-file limit, leaving the node some files for itself. */
import { readFileSync } from "node:fs";
import { limits } from "../base/limits.ts";

export interface ConnectionBounds {
  /** The connection limit of the client port. */
  readonly clients: number;
  /** The connection limit of the HTTP port. */
  readonly http: number;
}

/** The minimum number of connections, however low the open-file limit is. */
const leastConnections = 8;

/** `filesMax`: the process's open-file limit, which includes sockets. */
export function connectionBounds(filesMax: number): ConnectionBounds {
  const others = Math.max(leastConnections, filesMax - limits.ownFilesMaxCount);
  return {
    clients: Math.min(limits.connectionsMaxCount, Math.floor((others * 3) / 4)),
    http: Math.min(limits.httpConnectionsMaxCount, Math.floor(others / 4)),
  };
}

/** The value of `ulimit -n` on Linux; Infinity elsewhere. */
export function openFilesMax(): number {
  try {
    const told = /^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1"));
    return told === null ? Infinity : Number(told[1]);
  } catch {
    return Infinity;
  }
}
