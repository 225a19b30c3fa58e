/** Context shared by all views: the node's latest status and the token's role. */
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { must } from "../src/base/assert.ts";
import type { NodeStatus } from "../src/protocol/node-status.ts";

export interface KnownNode {
  readonly status: NodeStatus;
  /** Log time minus this browser's time. Leases and delays are measured in log time. */
  readonly clockOffsetMs: number;
}

export const NodeContext = createContext<KnownNode | undefined>(undefined);

export function useStatus(): NodeStatus {
  return must(useContext(NodeContext)).status;
}

/** Returns a function that reads the current log time. */
export function useClock(): () => number {
  const { clockOffsetMs } = must(useContext(NodeContext));
  return () => Date.now() + clockOffsetMs;
}

export function useNowMs(): number {
  return useClock()();
}

/** Whether the user has this role. It only hides buttons: the node checks each request. */
export function useRole(needed: "write" | "admin"): boolean {
  const { token, mountRole } = useStatus();
  const role = mountRole ?? token?.role ?? "admin";
  return role === "admin" || role === needed;
}
