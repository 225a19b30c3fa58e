/**
 * P5: every 65,536 operations a `digest` operation goes through the log. Whoever applies it notes the digest of its own state there, and compares
 * the one it noted at the operation before with what the leader found there: f64 number of that operation, f64 digest.
 *
 * When two copies differ, nobody knows yet which of them is wrong. So each says what it found, by an operation of the same form, and a copy gives up whose word differs from the same
 * word of more than half of all, two at least. One against one, both go on.
 */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import {
  type OperationReader,
  type OperationWriter,
  operationCodes,
} from "../machines/operation.ts";

/** Part of a checkpoint. */
export interface NotedDigest {
  readonly number: number;
  readonly digest: number;
}

/** What copies found at one operation. */
interface Compared extends NotedDigest {
  /** What nodes said, this one too once its word has come back. */
  readonly words: Map<number, number>;
  isDisputed: boolean;
}

export class DigestCheck {
  noted: NotedDigest = { number: 0, digest: 0 };
  readonly #node: number;
  readonly #onDispute: (own: NotedDigest, text: string) => void;
  #compared: Compared | undefined;

  /** `onDispute` is told once for each operation at which copies differ: the others are to hear what this one found. */
  constructor(node: number, onDispute: (own: NotedDigest, text: string) => void) {
    this.#node = node;
    this.#onDispute = onDispute;
  }

  /** Whether it is time for the next one. */
  isDue(number: number): boolean {
    return number - this.noted.number >= limits.digestEveryOperations;
  }

  encode(writer: OperationWriter): void {
    writer.begin(operationCodes.digest, undefined);
    writer.f64(this.noted.number);
    writer.f64(this.noted.digest);
    writer.end();
  }

  /** A `digest` operation of `node`. Throws TrubaError DATADAMAGED when this copy's state was another one. */
  apply(reader: OperationReader, from: { node: number; copies: number }, at: NotedDigest): void {
    const number = reader.f64();
    if (number === this.noted.number)
      this.#compared = { ...this.noted, words: new Map(), isDisputed: false };
    this.#hear(number, reader.f64(), from);
    this.noted = at;
  }

  /** A copy has said what it found, because another one found something else. Throws as {@link apply}. */
  applySaid(reader: OperationReader, from: { node: number; copies: number }): void {
    this.#hear(reader.f64(), reader.f64(), from);
  }

  #hear(number: number, digest: number, { node, copies }: { node: number; copies: number }): void {
    const own = this.#compared;
    if (own?.number !== number) return;
    own.words.set(node, digest);
    if (digest === own.digest && !own.isDisputed) return;
    const state = `the state after operation ${number} has digest ${own.digest}`;
    if (digest !== own.digest && node === this.#node)
      throw new TrubaError("DATADAMAGED", `${state}; the log of this node says ${digest}`);
    const text = `${state}; node ${node} found ${digest}`;
    if (!own.isDisputed) {
      own.isDisputed = true;
      this.#onDispute({ number, digest: own.digest }, text);
    }
    const same = [...own.words.values()].filter((each) => each === digest).length;
    if (digest !== own.digest && same >= 2 && same * 2 > copies)
      throw new TrubaError("DATADAMAGED", `${text}, as ${same} of ${copies} copies did`);
  }
}
