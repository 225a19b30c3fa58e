/** Folders and ports of the real system, for one test. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** An empty folder. `using` removes it. */
export class TemporaryDirectory implements Disposable {
  readonly path = mkdtempSync(join(tmpdir(), "truba-test-"));

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}

/** Listens on a free port of loopback, and returns the port. */
export async function listenLocally(server: Server): Promise<number> {
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  return port;
}

/**
 * A free port of loopback, or the first of `count` consecutive ones. It stays free until the test
 * uses it, and while a node restarts: neither the system nor another test process hands it out.
 */
export function freePort(count = 1): Promise<number> {
  return ports.take(count);
}

/** A port of loopback that refuses connections. */
export function closedPort(): Promise<number> {
  return freePort();
}

/** The ranges lie above 10080, which `fetch` refuses, and below the ephemeral ports from 32768. */
const ranges = { firstPort: 11_000, size: 1_000, count: 21 };

/** The ports of this process. It claims a range by listening on its first port until it exits. */
class PortRange {
  #claim: Promise<number> | undefined;
  #next = 1;

  async take(count: number): Promise<number> {
    const base = await (this.#claim ??= claimRange());
    for (let tries = 0; tries < ranges.size; tries++) {
      if (this.#next + count > ranges.size) this.#next = 1;
      const first = base + this.#next;
      this.#next += count;
      const probes = Array.from({ length: count }, (_, at) => isFree(first + at));
      if ((await Promise.all(probes)).every(Boolean)) return first;
    }
    throw new Error(`all ports from ${base} to ${base + ranges.size - 1} are in use`);
  }
}

const ports = new PortRange();

/** Returns the first port of a range. The runner gives each of its processes a `TEST_LANE`. */
async function claimRange(): Promise<number> {
  const preferred = Number(process.env["TEST_LANE"] ?? process.pid);
  for (let step = 0; step < ranges.count; step++) {
    const base = ranges.firstPort + ((preferred + step) % ranges.count) * ranges.size;
    if ((await occupy(base)) !== undefined) return base;
  }
  throw new Error(`other test processes hold all ${ranges.count} ranges of ports`);
}

async function isFree(port: number): Promise<boolean> {
  await using server = await occupy(port);
  return server !== undefined;
}

/** Listens on the port without keeping the process alive. Returns nothing if it is in use. */
async function occupy(port: number): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen(port, "127.0.0.1"), "listening");
    return server.unref();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") return undefined;
    throw error;
  }
}
