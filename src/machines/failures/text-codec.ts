/**
 * A sequence of numbers and texts as the body of a row. A text is stored as its changes to a sample.
 *
 *     body    u8 count, that many u32 ids of samples; the sequence
 *     number  7 bits in each byte, lowest first; the top bit says that more follow
 *     text    number: place of its sample's id; for each changed word, a number for the distance
 *             from the previous one, and the word; 0
 *     word    number: 4 n + form, then its bytes. Forms: 0 the row's word n again, 1 n bytes of
 *             UTF-8, 2 n hexadecimal digits, 3 a UUID
 */
import { must } from "../../base/assert.ts";
import { type Samples, wordsOf } from "./samples.ts";

/** Stands for a word that was left out. It is word 0 of every row. */
const omitted = "…";
/** A shortened text keeps this many characters of its own: enough for a status and an error code. */
const shortenedOwnMaxLength = 16;
const forms = { repeated: 0, plain: 1, hex: 2, uuid: 3 } as const;
const formsCount = 4;
const uuidBytes = 16;

export function eachSampleId(body: Buffer, visit: (id: number) => void): void {
  for (let place = 0; place < body.readUInt8(); place++) visit(sampleIdAt(body, place));
}

function sampleIdAt(body: Buffer, place: number): number {
  return body.readUInt32LE(1 + 4 * place);
}

export class TextWriter {
  readonly #samples: Samples;
  readonly #ids: number[] = [];
  readonly #written = new Map([[omitted, 0]]);
  readonly #bytes: number[] = [];

  constructor(samples: Samples) {
    this.#samples = samples;
  }

  number(value: number): void {
    let rest = value;
    for (; rest >= 128; rest = Math.floor(rest / 128)) this.#bytes.push(128 + (rest % 128));
    this.#bytes.push(rest);
  }

  text(text: string, { isShortened }: { isShortened: boolean }): void {
    const words = wordsOf(text);
    const id = this.#samples.ensure(words);
    const sample = this.#samples.of(id);
    if (!this.#ids.includes(id)) this.#ids.push(id);
    this.number(this.#ids.indexOf(id));
    let spareLength = isShortened ? shortenedOwnMaxLength : Infinity;
    for (let at = 0, previous = -1; at < Math.max(words.length, sample.length); at++) {
      const word = words[at] ?? "";
      if (word === sample[at]) continue;
      this.number(at - previous);
      previous = at;
      const length = this.#written.has(word) ? 0 : word.length;
      this.#word(length > spareLength ? omitted : word);
      if (length <= spareLength) spareLength -= length;
    }
    this.number(0);
  }

  toBuffer(): Buffer {
    const body = Buffer.allocUnsafe(1 + 4 * this.#ids.length + this.#bytes.length);
    let at = body.writeUInt8(this.#ids.length);
    for (const id of this.#ids) at = body.writeUInt32LE(id, at);
    body.set(this.#bytes, at);
    return body;
  }

  #word(word: string): void {
    const place = this.#written.get(word);
    if (place !== undefined) return this.number(formsCount * place + forms.repeated);
    this.#written.set(word, this.#written.size);
    if (/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(word)) {
      this.number(forms.uuid);
      this.#bytes.push(...Buffer.from(word.replaceAll("-", ""), "hex"));
    } else if (/^[\da-f]+$/.test(word)) {
      this.number(formsCount * word.length + forms.hex);
      this.#bytes.push(...Buffer.from(word.length % 2 === 0 ? word : `${word}0`, "hex"));
    } else {
      this.number(formsCount * Buffer.byteLength(word) + forms.plain);
      this.#bytes.push(...Buffer.from(word));
    }
  }
}

export class TextReader {
  readonly #samples: Samples;
  readonly #body: Buffer;
  readonly #read = [omitted];
  #at: number;

  constructor(samples: Samples, body: Buffer) {
    this.#samples = samples;
    this.#body = body;
    this.#at = 1 + 4 * body.readUInt8();
  }

  get isAtEnd(): boolean {
    return this.#at === this.#body.length;
  }

  number(): number {
    for (let value = 0, scale = 1; ; scale *= 128) {
      const byte = this.#body.readUInt8(this.#at++);
      value += (byte % 128) * scale;
      if (byte < 128) return value;
    }
  }

  text(): string {
    const words = [...this.#samples.of(sampleIdAt(this.#body, this.number()))];
    for (let at = -1, distance = this.number(); distance > 0; distance = this.number()) {
      at += distance;
      words[at] = this.#word();
    }
    return words.join("");
  }

  #word(): string {
    const head = this.number();
    const form = head % formsCount;
    const count = Math.floor(head / formsCount);
    if (form === forms.repeated) return must(this.#read[count]);
    let word;
    if (form === forms.plain) word = this.#take(count, "utf8");
    else if (form === forms.hex) word = this.#take(Math.ceil(count / 2), "hex").slice(0, count);
    else word = this.#take(uuidBytes, "hex").replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
    this.#read.push(word);
    return word;
  }

  #take(bytes: number, encoding: "utf8" | "hex"): string {
    this.#at += bytes;
    return this.#body.toString(encoding, this.#at - bytes, this.#at);
  }
}
