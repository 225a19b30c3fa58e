/**
 * Detects replicas whose states differ (P5). Every 65,536 operations, a `digest` operation goes
 * through the log. Each replica records its own digest at that point, and compares its previous
 * record with the leader's. Body: f64 number of the previous `digest` operation, f64 digest.
 *
 * When two replicas differ, either may be wrong, so each reports its digest in an operation of the
 * same form. A replica stops when a majority of all replicas, and at least two, agree on another
 * digest. If it is one against one, both continue.
 */
import { TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import {
  type OperationReader,
  type OperationWriter,
  operationCodes,
} from "../machines/operation.ts";

/** The digest recorded at an operation number. It is stored in checkpoints. */
export interface NotedDigest {
  readonly number: number;
  readonly digest: number;
}

/** The replicas' digests at one operation. */
interface Compared extends NotedDigest {
  /** Reported digests by node, including this node's once its report is applied. */
  readonly reports: Map<number, number>;
  isDisputed: boolean;
}

export class DigestCheck {
  noted: NotedDigest = { number: 0, digest: 0 };
  readonly #node: number;
  readonly #onDispute: (own: NotedDigest, text: string) => void;
  readonly #nameOf: (node: number) => string;
  #compared: Compared | undefined;

  /** `onDispute` is called once per disputed operation, so that this replica reports its digest. */
  constructor(
    node: number,
    onDispute: (own: NotedDigest, text: string) => void,
    nameOf: (node: number) => string = String,
  ) {
    this.#nameOf = nameOf;
    this.#node = node;
    this.#onDispute = onDispute;
  }

  /** Whether the next `digest` operation is due. */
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
      this.#compared = { ...this.noted, reports: new Map(), isDisputed: false };
    this.#compare(number, reader.f64(), from);
    this.noted = at;
  }

  /** Applies a replica's report in a dispute. Throws the same error as {@link apply}. */
  applyReport(reader: OperationReader, from: { node: number; replicas: number }): void {
    this.#compare(reader.f64(), reader.f64(), from);
  }

  #compare(
    number: number,
    digest: number,
    { node, replicas }: { node: number; replicas: number },
  ): void {
    const own = this.#compared;
    if (own?.number !== number) return;
    own.reports.set(node, digest);
    if (digest === own.digest && !own.isDisputed) return;
    const state = `the state after operation ${number} has digest ${own.digest}`;
    if (digest !== own.digest && node === this.#node)
      throw new TrubaError("DATADAMAGED", `${state}; this node logged ${digest} earlier`);
    const text = `${state}; node ${this.#nameOf(node)} found ${digest}`;
    if (!own.isDisputed) {
      own.isDisputed = true;
      this.#onDispute({ number, digest: own.digest }, text);
    }
    const same = [...own.reports.values()].filter((each) => each === digest).length;
    if (digest !== own.digest && same >= 2 && same * 2 > replicas)
      throw new TrubaError("DATADAMAGED", `${text}, as did ${same} of ${replicas} replicas`);
  }
}
