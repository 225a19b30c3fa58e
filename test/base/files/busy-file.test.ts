import assert from "node:assert/strict";
import { test } from "node:test";
import { systemError } from "../../../src/base/errors.ts";
import { retryWhileBusy, retryWhileBusySync } from "../../../src/base/files/busy-file.ts";

const failing = (codes: string[]) => (): void => {
  const code = codes.shift();
  if (code !== undefined) throw systemError(code, "file");
};

test("a change is repeated while Windows reports a busy file", async () => {
  const [first, second] = [
    ["EPERM", "EBUSY"],
    ["EACCES", "EPERM"],
  ];
  retryWhileBusySync(failing(first), "win32");
  await retryWhileBusy(async () => failing(second)(), "win32");
  assert.deepEqual([...first, ...second], []);
});

test("other errors, other systems and a file that stays busy fail", (t) => {
  assert.throws(() => retryWhileBusySync(failing(["EIO"]), "win32"), { code: "EIO" });
  assert.throws(() => retryWhileBusySync(failing(["EPERM"]), "linux"), { code: "EPERM" });
  t.mock.method(Atomics, "wait", () => "timed-out");
  const lasting = failing(Array(1_000).fill("EPERM"));
  assert.throws(() => retryWhileBusySync(lasting, "win32"), { code: "EPERM" });
});
