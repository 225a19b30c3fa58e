/** Queue names, as encoded in operations. */
import { slotOfAscii } from "../../placement/slots.ts";
import type { OperationWriter } from "../operation.ts";

/** A queue name and its slot. */
export class EncodedQueueName {
  readonly #text: string;
  readonly slot: number;

  constructor(name: string) {
    this.#text = name;
    this.slot = slotOfAscii(name);
  }

  write(writer: OperationWriter): void {
    writer.shortAscii(this.#text);
  }
}
