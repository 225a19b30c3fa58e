import { SimulationError } from "../node-state.ts";

/** A broken guarantee, with the partition that it concerns, if any. */
export class Violation extends SimulationError {
  readonly partition: number;

  constructor(partition: number, text: string, options?: ErrorOptions) {
    super(text, options);
    this.partition = partition;
  }
}
