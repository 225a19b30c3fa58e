/**
 * Runs the PostgreSQL suites on the newest PostgreSQL, which demands TLS; clients check its
 * certificate. TRUBA_TEST_POSTGRES_BIN names the folder of its programs. Without it, micromamba
 * installs them from conda-forge into a temporary folder.
 *
 *     node test/long/postgres/newest-main.ts
 */
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { Certificates, noOpenssl } from "../../support/certificates.ts";
import { repository } from "../../support/repository.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const runs = [["postgres"], ["--only", "postgres"]];

using folder = new TemporaryDirectory();
const binaries = noOpenssl ? undefined : (process.env["TRUBA_TEST_POSTGRES_BIN"] ?? install());
if (binaries === undefined) {
  const reason = noOpenssl || "not installed: micromamba; or set TRUBA_TEST_POSTGRES_BIN";
  console.log(`skipped: the suites on the newest PostgreSQL # ${reason}`);
} else runAll(binaries);

/** Returns the directory of the binaries, or `undefined` without micromamba. */
function install(): string | undefined {
  if (spawnSync("micromamba", ["--version"]).status !== 0) return undefined;
  // Under root, the server runs as another user.
  chmodSync(folder.path, 0o755);
  const prefix = join(folder.path, "postgres");
  const args = ["create", "-y", "-q", "-p", prefix, "-c", "conda-forge", "postgresql"];
  execFileSync("micromamba", args, { stdio: "inherit" });
  return join(prefix, "bin");
}

function runAll(programs: string): void {
  const version = execFileSync(join(programs, "postgres"), ["--version"], { encoding: "utf8" });
  console.log(`On ${version.trim()}, with TLS`);
  using certificates = new Certificates();
  // PostgreSQL's own programs must read the CA certificate. The keys remain private.
  chmodSync(certificates.directory, 0o755);
  const { certificateFile } = certificates.authority;
  const env = {
    ...process.env,
    TRUBA_TEST_POSTGRES_BIN: programs,
    TRUBA_TEST_POSTGRES_TLS: certificates.directory,
    PGSSLMODE: "verify-full",
    PGSSLROOTCERT: certificateFile,
    NODE_EXTRA_CA_CERTS: certificateFile,
  };
  for (const run of runs) {
    const args = ["scripts/test.mjs", ...run];
    const { status } = spawnSync(process.execPath, args, {
      cwd: repository,
      env,
      stdio: "inherit",
    });
    console.log(`${status === 0 ? "passed" : "failed"}: npm test -- ${run.join(" ")}`);
    if (status !== 0) process.exitCode = 1;
  }
}
