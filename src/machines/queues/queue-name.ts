/** The name of a queue, as operations carry it. */
import { slotOf } from "../../placement/slots.ts";
import type { OperationWriter } from "../operation.ts";
import { checkedQueueName } from "./queue-request-check.ts";

/** A checked name as bytes, and the slot that it decides. */
export class Name {
  readonly bytes: Buffer;
  readonly slot: number;

  constructor(name: string) {
    this.bytes = Buffer.from(checkedQueueName("queue", name), "latin1");
    this.slot = slotOf(this.bytes);
  }

  write(writer: OperationWriter): void {
    writer.short(this.bytes);
  }
}
