/** Reads a token's secret from a file, variable or flag. Problems never show the secret. */

const secretMaxBytes = 1_024;

/** The secret, or a problem phrased to follow the name of its source, such as "is empty". */
export type SecretReading = { readonly secret: string } | { readonly problem: string };

/** The prefix of secrets from `truba token`, which lets secret scanners recognise them. */
export const tokenPrefix = "truba_";

/** Reads one secret, or two during a rotation. Input and result have one secret per line. */
export function readSecrets(given: string): SecretReading {
  const lines = given.trim().split(/\s*\n\s*/);
  if (lines.length > 2)
    return {
      problem: `has ${lines.length} lines; it must contain one secret, or two during a rotation`,
    };
  const refusal = lines.map(readSecret).find((reading) => "problem" in reading);
  return refusal ?? { secret: lines.join("\n") };
}

export function readSecret(given: string): SecretReading {
  // A trailing line ending, LF or CRLF, is never part of a secret.
  const text = given.trim();
  if (/^(["'`]).*\1$/s.test(text))
    return { problem: "is enclosed in quotes, which would become part of the secret" };
  if (/^(export +)?[A-Z_]+=|^[a-z_-]+: /.test(text))
    return { problem: "has a name before the secret; it must contain only the secret" };
  if (/^[!-~]+$/.test(text) && text.length <= secretMaxBytes) return { secret: text };
  const stray = /[^!-~]/u.exec(text)?.[0];
  const what =
    stray === undefined
      ? ""
      : `; found the character U+${(stray.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0")}`;
  return {
    problem: `must contain only the token's secret: 1 to ${secretMaxBytes} printable ASCII characters${what}`,
  };
}
