/**
 * Parses sizes for every interface. Accepts byte counts (`1024` or `1,024`) and sizes with units:
 * `64MiB` (powers of 1,024) and `64MB` (powers of 1,000).
 */

const unitsBytes = {
  TiB: 2 ** 40,
  GiB: 2 ** 30,
  MiB: 2 ** 20,
  KiB: 2 ** 10,
  TB: 1e12,
  GB: 1e9,
  MB: 1e6,
  kB: 1e3,
  B: 1,
} as const;

const withUnit = new RegExp(String.raw`^(\d+(?:\.\d+)?)(${Object.keys(unitsBytes).join("|")})$`);

/** Examples of valid sizes, for help and error messages. */
export const sizeExamples = "67108864 or 64MiB";

/** Longer input is rejected without parsing. */
const textMaxLength = 64;

/** Parses a non-negative integer of up to 15 digits, `1024` or `1,024`; otherwise `undefined`. */
export function readWholeNumber(text: string): number | undefined {
  if (text.length > textMaxLength) return undefined;
  const digits = /^[1-9]\d{0,2}(?:,\d{3})+$/.test(text) ? text.replaceAll(",", "") : text;
  return /^(?:0|[1-9]\d{0,14})$/.test(digits) ? Number(digits) : undefined;
}

/** Parses a size into bytes; `undefined` if it is invalid or not a whole number of bytes. */
export function readSize(text: string): number | undefined {
  const [, number, unit] = (text.length <= textMaxLength && withUnit.exec(text)) || [];
  if (number === undefined) return readWholeNumber(text);
  const bytes = Number(number) * unitsBytes[unit as keyof typeof unitsBytes];
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Returns a hint, `; did you mean 64MiB?`, for spellings such as `64 mb` or `64M`, or else "". */
export function sizeSuggestion(given: string): string {
  const [, number = "", prefix = ""] =
    /^\W*(\d+(?:\.\d+)?)\W*([kmgt])?(?:i?b|i|bytes?)?\W*$/i.exec(given.slice(0, textMaxLength)) ??
    [];
  const text = `${number}${prefix === "" ? "" : `${prefix.toUpperCase()}iB`}`;
  return text === given || readSize(text) === undefined ? "" : `; did you mean ${text}?`;
}

/** Formats a size for display: `512 bytes`, `1.5 MiB`, `640 MiB`. */
export function sizeText(bytes: number): string {
  const units = ["bytes", "KiB", "MiB", "GiB", "TiB"] as const;
  if (bytes === 1) return "1 byte";
  let amount = bytes;
  let unit = 0;
  while (amount >= 1_024 && unit < units.length - 1) {
    amount /= 1_024;
    unit++;
  }
  const digits = unit === 0 || amount >= 100 ? 0 : 1;
  return `${amount.toFixed(digits)} ${units[unit]}`;
}
