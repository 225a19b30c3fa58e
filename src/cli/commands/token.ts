/** `truba token`: generates a secret and prints it once, with its entry for truba.yaml. */
import { randomBytes } from "node:crypto";
import { stringify } from "yaml";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { hashOf, roles, type TokenSettings } from "../../server/access.ts";
import { badUsage } from "../command-failure.ts";
import { jsonLine } from "../output.ts";
import { tokenPrefix } from "../config/secret.ts";
import { choice, listedName, type ValueKind } from "../config/value-kinds.ts";

interface TokenOptions {
  readonly name: string;
  readonly role: string;
  readonly json: boolean;
}

/** 256 random bits cannot be guessed, so storing an unsalted hash is safe. */
const secretBytes = 32;

/** Throws CommandFailure for a name or role that is not valid in the configuration. */
export function runToken(options: TokenOptions): void {
  const name = valueOf("name", options.name, listedName({ maxBytes: limits.nameMaxBytes }));
  const role = valueOf("role", options.role, choice(roles));
  const secret = tokenPrefix + randomBytes(secretBytes).toString("base64url");
  const token: TokenSettings = { name, role, sha256: hashOf(Buffer.from(secret)).toString("hex") };
  if (options.json) process.stdout.write(jsonLine({ ...token, secret }));
  else process.stdout.write(tokenText(token, secret));
}

function valueOf<Value>(option: string, given: string, kind: ValueKind<Value>): Value {
  const value = kind.parse(given);
  if (value !== undefined) return value;
  throw badUsage(`--${option} is ${shown(given)}; it must be ${kind.range}`);
}

function tokenText(token: TokenSettings, secret: string): string {
  return [
    "Give this token to the client. It is shown only once and is not stored:",
    "",
    `  ${secret}`,
    "",
    "Add this entry to truba.yaml (all tokens go in the same list):",
    "",
    stringify({ tokens: [token] }).trimEnd(),
    "",
  ].join("\n");
}
