/** TRUBA.RUNNING, which only the socket of a shared directory has. See `protocol/resp/running-work.ts`. */
import { limits } from "../base/limits.ts";
import { LocalWork } from "../node/requests/local-work.ts";
import type { RunningWork } from "../protocol/channel.ts";
import { runningCommand } from "../protocol/resp/running-work.ts";
import { type Call, checkSyntax, integerOf, isWord, textOf } from "./resp/call.ts";
import type { ControlCommand } from "./resp/command.ts";
import type { RespClient } from "./resp/resp-client.ts";
import type { ServerContext } from "./server-context.ts";

export function runningWorkCommand({ node, clock }: ServerContext): ControlCommand {
  const ofClient = new Map<RespClient, LocalWork>();
  node.requests.onTimeJump(() => {
    for (const work of ofClient.values()) work.check();
  });
  const open = (client: RespClient): LocalWork => {
    const work = new LocalWork(node.requests, clock, client.owner);
    client.gone.addEventListener("abort", () => {
      work.clear();
      ofClient.delete(client);
    });
    return work;
  };
  return {
    kind: "control",
    name: runningCommand,
    help: "Name work whose handler starts, so that it is kept while this process lives. It has no reply.",
    arity: -1,
    flags: ["noscript", "no_multi"],
    role: "write",
    group: "server",
    since: "0.9.0",
    usage: "",
    keys: [0, 0, 0],
    control(call, client) {
      if (call.count === 1) ofClient.get(client)?.clear();
      else ofClient.getOrInsertComputed(client, open).add(workIn(call));
    },
  };
}

function workIn(call: Call): RunningWork {
  checkSyntax(call.count === 7);
  const name = textOf(call, 2);
  const task = integerOf(call, 3);
  const lease = integerOf(call, 4);
  const leaseMs = integerOf(call, 5) ?? 0;
  const timeoutMs = integerOf(call, 6) || undefined;
  checkSyntax(task !== undefined && lease !== undefined && leaseMs >= limits.leaseMinMs);
  if (isWord(call, 1, "TASK")) return { queue: name, task, lease, leaseMs, timeoutMs };
  return { session: name, epoch: lease, isRun: isWord(call, 1, "RUN"), leaseMs, timeoutMs };
}
