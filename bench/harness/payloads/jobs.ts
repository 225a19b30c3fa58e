/** Jobs of 4 KB of JSON, pushed and worked at once, by each side's own library. */
import { builtLibrary } from "../../../test/support/build.ts";
import { MeasuredProcess } from "../measured-process.ts";
import type { JobsCalls, JobsSetup } from "./jobs-process.ts";
import type { Part } from "./part.ts";
import { startStore, untilIdle } from "./stores.ts";

export const jobsPart: Part = {
  name: "jobs of 4 KB",
  peer: "BullMQ",
  async open(arena, side, scale) {
    const server = await startStore(arena, side);
    const client = await MeasuredProcess.start<JobsCalls>({
      source: new URL("jobs-process.ts", import.meta.url),
      directory: arena.directory,
      environment: {},
      argument: { side, port: server.port, library: builtLibrary } satisfies JobsSetup,
    });
    await client.call("flow", 5 * scale);
    return {
      async turn() {
        const turn = await client.call("flow", 30 * scale);
        await untilIdle(server);
        return turn;
      },
      async close() {
        await client[Symbol.asyncDispose]();
        await arena.remove(server);
      },
    };
  },
};
