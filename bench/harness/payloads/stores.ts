/** Truba and Redis, as the parts with `redis-benchmark` run them. */
import { setTimeout as sleep } from "node:timers/promises";
import { writtenBytes } from "../../../test/support/processes/process-usage.ts";

import { RespClient } from "../resp-client.ts";
import type { Arena, RunningServer, ServerName } from "../servers.ts";

/** As by default, Redis rewrites its file whenever that has doubled. Truba writes checkpoints. */
export function startStore(arena: Arena, name: ServerName, data?: string): Promise<RunningServer> {
  return arena.start(name, data, name === "redis" ? ["--auto-aof-rewrite-percentage", "100"] : []);
}

/** Waits until the server's background writes have ended. Returns all bytes that it has written. */
export async function untilIdle({ pid, port }: RunningServer): Promise<number> {
  const client = await RespClient.connect(port);
  try {
    for (let before = writtenBytes(pid); ;) {
      await sleep(300);
      const isRewriting = String(await client.ask("INFO")).includes("aof_rewrite_in_progress:1");
      const bytes = writtenBytes(pid);
      if (bytes === before && !isRewriting) return bytes;
      before = bytes;
    }
  } finally {
    client.close();
  }
}
