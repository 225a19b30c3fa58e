/** Queue names, as encoded in operations. */
import { slotOfAscii } from "../../placement/slots.ts";
import type { OperationWriter } from "../operation.ts";
import { checkedQueueName } from "./queue-request-check.ts";

/** A validated queue name and its slot. */
export class EncodedQueueName {
  readonly #text: string;
  readonly slot: number;

  constructor(name: string) {
    this.#text = checkedQueueName("queue", name);
    this.slot = slotOfAscii(name);
  }

  write(writer: OperationWriter): void {
    writer.shortAscii(this.#text);
  }
}
