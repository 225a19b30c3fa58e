/** Chooses the store that a URL or path names. */
import { TrubaError } from "../errors.ts";
import { absolutePath, readPath } from "../files/user-path.ts";
import { bareText } from "../files/user-text.ts";
import type { Clock } from "../time/clock.ts";
import { DirectoryStore } from "./directory-store.ts";
import type { ObjectStore } from "./object-store.ts";
import { badSetting, s3AddressOf } from "./s3-address.ts";
import { S3Keys } from "./s3-keys.ts";
import { S3Store } from "./s3-store.ts";
import type { StorePlace, Variables } from "./store-place.ts";

export type { StorePlace } from "./store-place.ts";

const s3Settings = ["endpoint", "region", "credentials", "credentialsFile"] as const;

/** Sends and creates nothing. Throws TrubaError BADCONFIG for an invalid URL or setting. */
export function openStore(
  place: StorePlace,
  clock: Clock,
  variables: Variables = process.env,
): ObjectStore {
  const url = bareText(place.url);
  if (/^s3:\/\//i.test(url)) {
    const address = s3AddressOf({ ...place, url }, variables);
    return new S3Store(address, new S3Keys(place, variables, clock), clock);
  }
  // As a path, a mistyped URL would put the archive on the disk that it should protect.
  if (/^(?!file:)([a-z][a-z\d+.-]+:|s3;?\/\/)/i.test(url)) {
    const hint = "for a store other than AWS, also set its S3 endpoint";
    throw badSetting("the archive", url, `must be s3://BUCKET/PREFIX or a directory; ${hint}`);
  }
  const reading = readPath(place.url);
  if ("problem" in reading) throw badSetting("the archive", url, reading.problem);
  const path = absolutePath(reading.path);
  const surplus = s3Settings.find((name) => place[name] !== undefined);
  if (surplus === undefined) return new DirectoryStore(path, clock);
  const text = `the archive ${path} is a directory, but its setting "${surplus}" is for S3; remove the setting, or write s3://BUCKET/PREFIX`;
  throw new TrubaError("BADCONFIG", text);
}
