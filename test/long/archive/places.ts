/** The two kinds of store, as a scenario controls them. */
import { mkdirSync, renameSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { S3Server } from "../../support/processes/s3-server.ts";

export interface Place {
  readonly url: string;
  /** The variables that a process needs to reach it. */
  readonly environment: Readonly<Record<string, string>>;
  setDown(isDown: boolean): void;
  /** Changes with each request, or in a directory with each write. */
  activity(): number;
}

export async function bucketPlace(
  s3: S3Server,
  outage: "reset" | "silence" = "reset",
): Promise<Place> {
  return {
    url: `${await s3.bucket()}/shop`,
    environment: s3.variables,
    setDown(isDown) {
      s3.outage = isDown ? outage : undefined;
      s3.cut();
    },
    activity: () => s3.requests.length,
  };
}

/** Permissions do not stop root, so in an outage a link on the archive's path leads to a file. */
export function directoryPlace(folder: string): Place {
  const link = join(folder, "mount");
  const url = join(link, "shop");
  const setDown = (isDown: boolean): void => {
    symlinkSync(isDown ? "down" : "up", `${link}.new`);
    renameSync(`${link}.new`, link);
  };
  mkdirSync(join(folder, "up"));
  writeFileSync(join(folder, "down"), "");
  setDown(false);
  // Every object passes through this folder.
  const activity = (): number => statSync(join(url, ".incomplete")).mtimeMs;
  return { url, environment: {}, setDown, activity };
}
