/** INFO as data, for `truba status --json`. */

export type Info = Readonly<Record<string, string | number>>;

/** Parses the `name:value` lines of INFO, converting numeric values to numbers. */
export function infoOf(lines: string): Info {
  const info: Record<string, string | number> = {};
  for (const line of lines.split("\r\n")) {
    const colon = line.indexOf(":");
    if (line.startsWith("#") || colon < 0) continue;
    const text = line.slice(colon + 1);
    const number = /^-?(0|[1-9]\d*)(\.\d+)?$/.test(text) ? Number(text) : NaN;
    const exact = Number.isSafeInteger(number) || text.includes(".");
    info[line.slice(0, colon)] = !Number.isNaN(number) && exact ? number : text;
  }
  return info;
}
