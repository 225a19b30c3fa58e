/** Reads S3's answers. Their values are plain text in elements without attributes. */

const entities: Readonly<Record<string, string>> = {
  amp: "&",
  lt: "<",
  gt: ">",
  quot: '"',
  apos: "'",
};

/** The text of each element with this name. */
export function textsOf(xml: string, element: string): string[] {
  const found = xml.matchAll(new RegExp(`<${element}>([^<]*)</${element}>`, "g"));
  return Array.from(found, ([, text = ""]) =>
    text.replace(/&(amp|lt|gt|quot|apos|#\d{1,6}|#x[\da-fA-F]{1,5});/g, (_, name: string) => {
      return entities[name] ?? String.fromCodePoint(Number(`0${name.slice(1)}`));
    }),
  );
}

/** A field of an error document, such as `Code`. Empty if it has none. */
export function errorField(body: Buffer, element: string): string {
  return textsOf(body.toString("utf8", 0, 16_384), element)[0] ?? "";
}
