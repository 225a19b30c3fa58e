/** What must hold on every platform. Each part returns its words for the report. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { shellWord } from "../../../src/base/shell-word.ts";
import type { ShellCommand } from "../applications/project.ts";
import { blocksOf } from "../applications/readme.ts";
import { freePort } from "../../support/resources.ts";
import { asUser, ownerId } from "./platform-table.ts";
import { outputOf, type Site } from "./site.ts";

const program = new URL("./platform-program.mjs", import.meta.url);

export async function tour(site: Site): Promise<string[]> {
  const { system = "linux x64", fillsDisk = false } = site.platform;
  site.project.write("program.mjs", readFileSync(program, "utf8"));
  const runtime = (await outputOf(site.node("program.mjs system"))).trim();
  assert.ok(runtime.endsWith(system), `expected ${system}, but this is ${runtime}`);
  const held = [runtime, ...(await readmePrograms(site)), ...(await largeValues(site))];
  if (fillsDisk) held.push(await fullDisk(site));
  await outputOf(site.shell("rm -r data large restored *.backup"));
  return held;
}

async function readmePrograms(site: Site): Promise<string[]> {
  const port = String(await freePort());
  const [web = "", worker = "", order = "", ...others] = blocksOf("js");
  assert.deepEqual(others, []);
  site.project.write("web.mjs", web.replace("3000", port));
  site.project.write("worker.mjs", worker);
  site.project.write("order.mjs", order);
  const held = ["the README's programs with a kill of the owner"];
  const hasSockets = site.platform.system?.startsWith("win32") !== true;
  // Like a mounted volume, this directory does not keep other users out.
  if (hasSockets) await outputOf(site.shell(`${asUser(ownerId)} mkdir data`));

  await using owner = site.node("web.mjs");
  assert.match(await firstResponse(site, owner, `127.0.0.1:${port}/ann`), /^queued task \d+\n$/);
  await using working = site.node("worker.mjs");
  await working.prints(/^sending to ann$/m);
  if (hasSockets) held.push(await privateSockets(site));
  await owner.end("SIGKILL");

  await using restarted = site.node("web.mjs");
  await firstResponse(site, restarted, `127.0.0.1:${port}/bob`);
  await working.prints(/^sending to bob$/m);
  assert.equal(await outputOf(site.node("order.mjs")), /\/\/ → (.*\n)/.exec(order)?.[1]);
  assert.match(await outputOf(site.truba("queue list --data ./data")), /^emails /m);
  await backUp(site, "data");
  await Promise.all([restarted.end("SIGKILL"), working.end("SIGKILL")]);

  const ports = `--listen 127.0.0.1:0 --http 127.0.0.1:${port}`;
  await using server = site.truba(`serve --data ./data ${ports}`);
  await server.prints(/ready on/);
  assert.match(await site.get(`127.0.0.1:${port}/`), /<html/);
  assert.match(await site.get(`127.0.0.1:${port}/metrics`), /"emails"/);
  return [...held, "serve"];
}

/** The README's web process prints nothing when it is ready. */
async function firstResponse(site: Site, server: ShellCommand, url: string): Promise<string> {
  let text = "";
  await server.reaches(async () => {
    text ||= await site.get(url).catch(() => sleep(300, ""));
    return text !== "";
  });
  return text;
}

/** Prints "served" if PING gets a reply. The socket's whole path may be too long for an address. */
const connecting = `
  process.chdir(path.dirname(process.argv[1]));
  const socket = net.connect({ path: path.basename(process.argv[1]) });
  socket.on("error", (error) => console.log(error.code));
  socket.once("data", () => (console.log("served"), socket.destroy()));
  socket.write("*1\\r\\n$4\\r\\nPING\\r\\n");`;

/** A user who cannot read the data must not be able to connect to a socket that serves it. */
async function privateSockets(site: Site): Promise<string> {
  const [owner, stranger] = [asUser(ownerId), asUser(ownerId + 1)];
  const canRead = (await site.shell(`${stranger} cat data/node.json`).exit()) === 0;
  assert.equal(canRead, site.platform.isPublic === true, "whether another user can read the data");
  if (canRead) return "no check of the sockets, as all users can read this mount";
  const sockets = (await outputOf(site.shell(`find "$VOLUME" "$TMPDIR" -type s`))).match(/.+/g);
  let served = 0;
  for (const socket of sockets ?? []) {
    const connect = `"$NODE" -e ${shellWord(connecting)} ${shellWord(socket)}`;
    // The socket that only shows that the owner is alive hangs up on everyone.
    if (!(await outputOf(site.shell(`${owner} ${connect}`))).includes("served")) continue;
    served++;
    const refused = site.shell(`${stranger} ${connect}`);
    await refused.exit();
    assert.match(refused.output, /EACCES/, `another user is not refused at ${socket}`);
  }
  assert.ok(
    served > 0,
    "no socket in the volume or the temporary directory serves the owner's user",
  );
  return "a private socket";
}

async function largeValues(site: Site): Promise<string[]> {
  await using owner = site.node("program.mjs fill large");
  await owner.prints(/^filled$/m);
  await outputOf(site.node("program.mjs refused large"));
  await owner.end("SIGKILL");
  await backUp(site, "large");
  await outputOf(site.truba("restore large.backup --data restored"));
  for (const directory of ["large", "restored"])
    await outputOf(site.node(`program.mjs drain ${directory}`));
  await outputOf(site.truba("verify --data large"));
  return ["a refused second open", "large values after a kill", "backup, verify and restore"];
}

async function backUp(site: Site, directory: string): Promise<void> {
  await outputOf(site.truba(`backup ${directory}.backup --data ${directory}`));
  assert.match(await outputOf(site.truba(`backup verify ${directory}.backup`)), /is intact/);
}

/** Extends one file in ever smaller steps, until not even a byte fits. */
const filling = `
  touch filler
  for step in 256M 16M 1M 64K 4K; do
    while fallocate --offset "$(stat -c %s filler)" --length $step filler; do :; done
    sync --file-system .
  done
  ! LC_ALL=C dd if=/dev/zero bs=512 count=200000 >>filler`;

/** A database that was closed, and one that was killed, can be read on a full disk. */
async function fullDisk(site: Site): Promise<string> {
  for (const read of [
    () => site.node("program.mjs read large"),
    () => site.node("program.mjs read-shared restored"),
    () => site.truba("queue list --data data"),
  ]) {
    // The previous program may have freed some space.
    assert.match(await outputOf(site.shell(filling)), /dd: .*No space left/);
    await outputOf(read());
  }
  await outputOf(site.shell("rm filler"));
  return "opening on a full disk";
}
