/**
 * Some rounds limit a pause or keep a pace, which no product can do without the processor. They get
 * precedence over the other work of the machine. Without that privilege, they need an idle machine.
 */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

const highest = os.constants.priority.PRIORITY_HIGHEST;

/** Whether this user may raise the priority of a process. */
export function mayGivePrecedence() {
  return spawnSync(process.execPath, ["--eval", `os.setPriority(${highest})`]).status === 0;
}

/**
 * Raises the priority of a new process that leads a session. Its children inherit it.
 * @param {number} pid
 */
export function givePrecedence(pid) {
  os.setPriority(pid, highest);
  // Linux may divide the processor among sessions first, whatever the priority of their processes.
  const group = `/proc/${pid}/autogroup`;
  if (fs.existsSync(group)) fs.writeFileSync(group, String(highest));
}

/** Whether nearly two cores, or the only one, are idle during one of the next ten seconds. */
export async function becomesIdle() {
  for (let second = 0; second < 10; second++) {
    const [startMs, beforeMs] = [performance.now(), idleMs()];
    await sleep(1_000);
    const idleCores = (idleMs() - beforeMs) / (performance.now() - startMs);
    if (idleCores >= 0.75 * Math.min(2, os.cpus().length)) return true;
  }
  return false;
}

function idleMs() {
  return os.cpus().reduce((sum, { times }) => sum + times.idle, 0);
}
