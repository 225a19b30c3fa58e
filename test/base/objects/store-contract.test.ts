/** The contract of the stores that need no server. test/processes/backup/ has S3. */
import type { TestContext } from "node:test";
import { SimulatedStore } from "../../../simulator/simulated-store.ts";
import { systemError } from "../../../src/base/errors.ts";
import { LogThread } from "../../../src/base/files/log-thread.ts";
import type { ObjectStore } from "../../../src/base/objects/object-store.ts";
import { openStore } from "../../../src/base/objects/open-store.ts";
import { StoreThread } from "../../../src/base/objects/store-thread.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { objectStoreContract } from "../../contract/object-store.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

objectStoreContract("simulated", () => {
  const clock = new SystemClock({ keepsAlive: true });
  const objects = new Map<string, Buffer>();
  return () => Object.assign(new SimulatedStore(clock, { objects }), { pageCount: 2 });
});

objectStoreContract("a directory", inDirectory);

objectStoreContract("a directory where threads are not allowed", (t) => {
  t.mock.method(LogThread, "start", () => Promise.reject(new Error("access denied")));
  return inDirectory(t);
});

objectStoreContract("a directory without hard links", (t) => {
  t.mock.method(StoreThread.prototype, "link", () => Promise.reject(systemError("EPERM", "link")));
  return inDirectory(t);
});

function inDirectory(t: TestContext): () => ObjectStore {
  const folder = new TemporaryDirectory();
  t.after(() => folder[Symbol.dispose]());
  return () => openStore({ url: `${folder.path}/new/archive` }, new SystemClock());
}
