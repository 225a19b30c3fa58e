/** Reads a token's secret from a file, variable or flag. Problems never show the secret. */

const secretMaxBytes = 1_024;

/** The secret, or why there is none: to finish "it …". */
export type SecretReading = { readonly secret: string } | { readonly problem: string };

/** Starts the secrets of `truba token`, so that secret scanners recognise them. */
export const secretStart = "truba_";

/** One secret, or two during a rotation: a line each, here and in the result. */
export function readSecrets(given: string): SecretReading {
  const lines = given.trim().split(/\s*\n\s*/);
  if (lines.length > 2)
    return {
      problem: `has ${lines.length} lines; it must hold one secret, or two during a rotation`,
    };
  const refusal = lines.map(readSecret).find((reading) => "problem" in reading);
  return refusal ?? { secret: lines.join("\n") };
}

export function readSecret(given: string): SecretReading {
  // The end of a line, that of Windows too, is part of no secret.
  const text = given.trim();
  if (/^(["'`]).*\1$/s.test(text))
    return { problem: "has quotes around it, which would be part of the secret" };
  if (/^(export +)?[A-Z_]+=|^[a-z_-]+: /.test(text))
    return { problem: "has a name before the secret; it must hold the secret alone" };
  if (/^[!-~]+$/.test(text) && text.length <= secretMaxBytes) return { secret: text };
  const stray = /[^!-~]/u.exec(text)?.[0];
  const what =
    stray === undefined
      ? ""
      : `; it has the character U+${(stray.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0")} in it`;
  return {
    problem: `must hold the secret of a token and nothing else: 1 to ${secretMaxBytes} printable ASCII characters${what}`,
  };
}
