/** Turns an `s3://` URL, its settings and the `AWS_*` variables into the address of requests. */
import { TrubaError } from "../errors.ts";
import { bareText } from "../files/user-text.ts";
import { limits } from "../limits.ts";
import { shown } from "../shown-value.ts";
import type { StorePlace, Variables } from "./store-place.ts";

export interface S3Address {
  /** The URL, in one form for all its spellings. */
  readonly name: string;
  readonly bucket: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly region: string;
  /** The HTTP URL of the bucket, without a final slash. */
  readonly bucketUrl: string;
  /** The URL to try next, for a store whose host begins with the bucket's name by chance. */
  readonly pathStyleUrl?: string;
}

/** Throws TrubaError BADCONFIG. */
export function s3AddressOf(place: StorePlace, variables: Variables): S3Address {
  const { bucket, folders } = parseUrl(place.url);
  const region = regionOf(place, variables);
  const endpoint = endpointOf(place, variables);
  return {
    name: `s3://${[bucket, ...folders].join("/").replace(/[%?#]| $/g, uriEncode)}`,
    bucket,
    prefix: folders.map((folder) => `${folder}/`).join(""),
    region,
    ...(endpoint === undefined
      ? { bucketUrl: awsUrl({ bucket, region }) }
      : urlsAt(endpoint, bucket)),
  };
}

/** Escapes all but the unreserved characters of RFC 3986, as a signature does. */
export function uriEncode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

/** An empty variable counts as unset. */
export function variableOf(variables: Variables, name: string): string | undefined {
  return bareText(variables[name] ?? "") || undefined;
}

/** Shows the value, unless it has a part in which URLs carry keys. */
export function badSetting(name: string, value: string, problem: string): TrubaError {
  const mayHaveKeys = /[@?#=]|:.*:(?!\d+(\/|$))/s.test(value);
  return new TrubaError("BADCONFIG", `${name} ${mayHaveKeys ? "" : `${shown(value)} `}${problem}`);
}

const keysProblem = "must not contain keys; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";

function parseUrl(url: string): { bucket: string; folders: string[] } {
  const bad = (problem: string): TrubaError => badSetting("the archive's URL", url, problem);
  const [bucket = "", ...path] = url.slice("s3://".length).replace(/\/+$/, "").split("/");
  // A secret may contain slashes, so its "@" may come after the first one.
  if (/[:@]/.test(bucket) && url.includes("@")) throw bad(keysProblem);
  if (/[?#]/.test(url))
    throw bad("must not contain ? or #; the endpoint and the region are separate settings");
  if (!/^[a-z\d][\w.-]{0,254}$/i.test(bucket))
    throw bad("must be s3://BUCKET/PREFIX; a host and port belong in the endpoint");
  let folders: string[];
  try {
    folders = path.flatMap((folder) => decodeURIComponent(folder).split("/"));
  } catch {
    throw bad("has an invalid escape; write % as %25");
  }
  if (folders.some((folder) => /^\.{0,2}$|[\p{Cc}\p{Cs}\\]/u.test(folder)))
    throw bad('must not contain "//", a folder "." or "..", a backslash or a control character');
  if ([bucket, ...folders].some((part) => /^(undefined|null|\$\w+)$|\$[{(]|\{\{/.test(part)))
    throw bad("appears to be built from a variable that is unset or was not expanded");
  if (Buffer.byteLength(folders.join("/")) > limits.storePrefixMaxBytes)
    throw bad(`has a prefix of more than ${limits.storePrefixMaxBytes} bytes`);
  return { bucket, folders };
}

function regionOf(place: StorePlace, variables: Variables): string {
  const [name, region = "us-east-1"] = settingOf("region", place, variables);
  if (/^[a-z\d][\w-]{0,62}$/i.test(region)) return region;
  throw badSetting(name, region, 'must be a name such as "eu-west-1"');
}

function endpointOf(place: StorePlace, variables: Variables): string | undefined {
  const [name, text] = settingOf("endpoint", place, variables);
  if (text === undefined) return undefined;
  if (text.includes("@")) throw badSetting(name, text, keysProblem);
  if (!/^https?:\/\/[^?#]+$/i.test(text) || !URL.canParse(text))
    throw badSetting(name, text, "must be an https:// or http:// URL without a query");
  return new URL(text).href.replace(/\/+$/, "");
}

const variableNames = {
  region: ["AWS_REGION", "AWS_DEFAULT_REGION"],
  endpoint: ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"],
};

function settingOf(
  setting: keyof typeof variableNames,
  place: StorePlace,
  variables: Variables,
): [name: string, value: string | undefined] {
  const given = place[setting];
  const name = variableNames[setting].find((one) => variableOf(variables, one) !== undefined);
  if (given === undefined && name !== undefined) return [name, variableOf(variables, name)];
  return [`the archive's ${setting}`, given && bareText(given)];
}

function urlsAt(endpoint: string, bucket: string): Pick<S3Address, "bucketUrl" | "pathStyleUrl"> {
  const pathStyleUrl = `${endpoint}/${bucket}`;
  const isInHost = new URL(endpoint).hostname.startsWith(`${bucket.toLowerCase()}.`);
  return isInHost ? { bucketUrl: endpoint, pathStyleUrl } : { bucketUrl: pathStyleUrl };
}

function awsUrl({ bucket, region }: Pick<S3Address, "bucket" | "region">): string {
  const host = `s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
  // AWS's certificate covers one label, so a name with a dot cannot be part of the host.
  const isLabel = /^(?!xn--)[a-z\d-]{1,63}$/.test(bucket);
  return isLabel ? `https://${bucket}.${host}` : `https://${host}/${bucket}`;
}
