/**
 * P5: every 65,536 operations a `digest` operation goes through the log. Each replica notes its own
 * digest there, and compares its previous note with the leader's. Body: f64 number of the previous
 * operation, f64 digest.
 *
 * When two replicas differ, either may be wrong, so each reports its digest by an operation of the
 * same form. A replica gives up when a majority of all replicas, at least two, agree on another
 * digest. One against one, both go on.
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

/** The replicas' digests at one operation. */
interface Compared extends NotedDigest {
  /** Reported digests by node, including this node's once its report is applied. */
  readonly words: Map<number, number>;
  isDisputed: boolean;
}

export class DigestCheck {
  noted: NotedDigest = { number: 0, digest: 0 };
  readonly #node: number;
  readonly #onDispute: (own: NotedDigest, text: string) => void;
  #compared: Compared | undefined;

  /** `onDispute` is told once per disputed operation, so that this replica reports its digest. */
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

  /** Applies a `digest` operation. Throws TrubaError DATADAMAGED if this replica is wrong. */
  apply(reader: OperationReader, from: { node: number; replicas: number }, at: NotedDigest): void {
    const number = reader.f64();
    if (number === this.noted.number)
      this.#compared = { ...this.noted, words: new Map(), isDisputed: false };
    this.#hear(number, reader.f64(), from);
    this.noted = at;
  }

  /** Applies a replica's report in a dispute. Throws as {@link apply}. */
  applySaid(reader: OperationReader, from: { node: number; replicas: number }): void {
    this.#hear(reader.f64(), reader.f64(), from);
  }

  #hear(
    number: number,
    digest: number,
    { node, replicas }: { node: number; replicas: number },
  ): void {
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
    if (digest !== own.digest && same >= 2 && same * 2 > replicas)
      throw new TrubaError("DATADAMAGED", `${text}, as ${same} of ${replicas} copies did`);
  }
}
