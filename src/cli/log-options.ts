/** The configuration's part for a log in PostgreSQL. */
import * as z from "zod";
import { bareText } from "../base/given-text.ts";
import { readPostgresAddress, readSchemaName } from "../postgres/address.ts";
import type { ValueKind } from "./value-kinds.ts";

const passwordInAddress =
  "has a password, which must not stand in the address, where other programs see it; use --log-password-file or PGPASSWORD";

export function logAddress(): ValueKind<string> {
  const schema = checkedText((text) => {
    if (text === "own") return undefined;
    const address = readPostgresAddress(text);
    if ("problem" in address) return address.problem;
    return address.hasPassword ? passwordInAddress : undefined;
  });
  // An empty variable must not fall back to a log on a disk that may not last.
  return { schema, range: "own or postgres://USER@HOST/DATABASE", named: true, hidden: true };
}

export function schemaName(): ValueKind<string> {
  const schema = checkedText((text) => {
    const name = readSchemaName(text);
    return typeof name === "string" ? undefined : name.problem;
  });
  return { schema, range: "the name of a schema" };
}

function checkedText(problemOf: (text: string) => string | undefined): z.ZodType<string, string> {
  return z.string().transform((given, context): string => {
    const message = problemOf(bareText(given));
    if (message !== undefined) context.addIssue({ code: "custom", message });
    return bareText(given);
  });
}
