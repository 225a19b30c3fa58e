/** Finds the keys of an S3 store: from a function, a given file, the variables, or AWS's file. */
import { readFileSync, statSync } from "node:fs";
import { TrubaError, errorText, isOutOfFiles, systemErrorCode } from "../errors.ts";
import { absolutePath, readPath } from "../files/user-path.ts";
import { bareText, readText } from "../files/user-text.ts";
import { limits } from "../limits.ts";
import { escaped, shown } from "../shown-value.ts";
import type { Clock } from "../time/clock.ts";
import { badSetting, variableOf } from "./s3-address.ts";
import type { StoreCredentials, StorePlace, Variables } from "./store-place.ts";
import { watched } from "./watched-call.ts";

export interface Keys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  /** Where they came from, for messages. */
  readonly source: string;
}

const fieldNames = ["accessKeyId", "secretAccessKey", "sessionToken"] as const;
const fileNames = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"];
const variableNames = fileNames.map((name) => name.toUpperCase());

export class S3Keys {
  readonly #provider: StorePlace["credentials"];
  readonly #file: string | undefined;
  readonly #variables: Variables;
  readonly #clock: Clock;
  #cached: { readonly keys: Keys; readonly untilMs: number } | undefined;
  #loading: Promise<Keys> | undefined;

  constructor({ credentials, credentialsFile }: StorePlace, variables: Variables, clock: Clock) {
    this.#provider = credentials;
    if (credentialsFile !== undefined)
      this.#file = pathOf("the archive's credentials file", credentialsFile);
    this.#variables = variables;
    this.#clock = clock;
  }

  /** Rejects with TrubaError BADCONFIG or NOCONNECTION, or with the signal's reason. */
  async current(signal?: AbortSignal): Promise<Keys> {
    const clock = this.#clock;
    if (this.#cached !== undefined && clock.wallMs() < this.#cached.untilMs)
      return this.#cached.keys;
    const subject = "credentials()";
    try {
      return await watched({ clock, subject, signal }, () => (this.#loading ??= this.#load()));
    } finally {
      this.#loading = undefined;
    }
  }

  /** Asks the source again. Resolves with whether it has other keys than the refused ones. */
  async maybeRenew(refused: Keys, signal?: AbortSignal): Promise<boolean> {
    if (this.#cached?.keys === refused) this.#cached = undefined;
    const keys = await this.current(signal);
    return fieldNames.some((name) => keys[name] !== refused[name]);
  }

  async #load(): Promise<Keys> {
    this.#cached =
      this.#provider === undefined
        ? { keys: this.#read(), untilMs: this.#clock.wallMs() + limits.storeKeysRenewMs }
        : await askProvider(this.#provider);
    return this.#cached.keys;
  }

  #read(): Keys {
    const variable = (name: string): string | undefined => variableOf(this.#variables, name);
    const profile = variable("AWS_PROFILE") ?? "default";
    if (this.#file !== undefined) return readProfile({ path: this.#file, profile });
    const values = variableNames.map(variable);
    if ((values[0] ?? values[1]) !== undefined)
      return checkedKeys("the environment", variableNames, values);
    const shared = variable("AWS_SHARED_CREDENTIALS_FILE");
    try {
      const path = pathOf("the credentials file", shared ?? "~/.aws/credentials");
      return readProfile({ path, profile });
    } catch (error) {
      if (!(error instanceof TrubaError) || error.code !== "BADCONFIG") throw error;
      const text = `no keys were found; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or --archive-credentials-file (credentialsFile or credentials in the library). Also tried: ${error.message}`;
      throw new TrubaError("BADCONFIG", text);
    }
  }
}

async function askProvider(
  provider: NonNullable<StorePlace["credentials"]>,
): Promise<{ keys: Keys; untilMs: number }> {
  let given: StoreCredentials | undefined;
  try {
    given = await provider();
  } catch (error) {
    // No `cause`: the errors of HTTP clients hold their requests, with the headers.
    throw new TrubaError("NOCONNECTION", `credentials() failed: ${escaped(errorText(error))}`);
  }
  const values = fieldNames.map((name) => given?.[name]);
  const keys = checkedKeys("credentials()", fieldNames, values);
  const endMs = given.expiration ? new Date(given.expiration).getTime() : Infinity;
  if (Number.isNaN(endMs))
    throw new TrubaError("BADCONFIG", "expiration from credentials() must be a valid Date");
  return { keys, untilMs: endMs - limits.storeKeysRenewMs };
}

function readProfile({ path, profile }: Record<"path" | "profile", string>): Keys {
  const settings = new Map<string, string>();
  let section: string | undefined;
  for (const line of readKeysFile(path).split(/[\r\n]+/)) {
    const text = line.replace(/(^|\s)[#;].*/, "").trim();
    section = /^\[(?:profile )?(.*)\]$/.exec(text)?.[1]?.trim() ?? section;
    const [, name, value = ""] = /^(\w+)\s*=(.*)$/.exec(text) ?? [];
    if (section === profile && name !== undefined)
      settings.set(name.toLowerCase(), bareText(value));
  }
  if (settings.size === 0) {
    const text = `the credentials file ${path} has no section ${shown(`[${profile}]`)} with aws_access_key_id and aws_secret_access_key; add it, or name another in AWS_PROFILE`;
    throw new TrubaError("BADCONFIG", text);
  }
  const values = fileNames.map((name) => settings.get(name));
  return checkedKeys(`the profile ${shown(profile)} of ${path}`, fileNames, values);
}

/** Uploads wait for the keys, so this must not wait for a busy thread pool. */
function readKeysFile(path: string): string {
  let problem = `must be a file of at most ${limits.storeKeysFileMaxBytes.toLocaleString("en-US")} bytes`;
  try {
    const found = statSync(path);
    if (found.isFile() && found.size <= limits.storeKeysFileMaxBytes) {
      const reading = readText(readFileSync(path));
      if ("text" in reading) return reading.text;
      problem = reading.problem;
    }
  } catch (error) {
    if (isOutOfFiles(error)) throw new TrubaError("NOCONNECTION", errorText(error));
    const code = systemErrorCode(error);
    problem = code === "ENOENT" ? "does not exist" : `cannot be read (${code})`;
  }
  throw new TrubaError("BADCONFIG", `the credentials file ${path} ${problem}`);
}

/** An invalid header would throw an error that shows its value, so the keys are checked first. */
function checkedKeys(source: string, names: readonly string[], values: readonly unknown[]): Keys {
  const at = (index: number): string => {
    const value = values[index];
    if (typeof value === "string" && /^[ -~]+$/.test(value.trim())) return value.trim();
    const text = value
      ? `${names[index]} from ${source} must be a string of printable ASCII characters`
      : `${names[index]} is missing from ${source}`;
    throw new TrubaError("BADCONFIG", text);
  };
  const keys = { source, accessKeyId: at(0), secretAccessKey: at(1) };
  return values[2] ? { ...keys, sessionToken: at(2) } : keys;
}

function pathOf(name: string, given: string): string {
  const reading = readPath(given);
  if ("problem" in reading) throw badSetting(name, given, reading.problem);
  return absolutePath(reading.path);
}
