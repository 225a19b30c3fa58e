/** The operations of an atomic group on the runs of a workflow. */
import { guardMethods } from "../../base/surplus-arguments.ts";
import type { Started } from "../../protocol/results/workflow-results.ts";
import { declarationOf } from "../named-settings.ts";
import type { Later, RecordOne } from "../group-operations.ts";
import { optionsOf } from "../options.ts";
import {
  newRunNames,
  type NewRunOptions,
  signalRequest,
  type StartingOptions,
  startRequest,
  type ValueArguments,
  type WorkflowDefinition,
  type WorkflowTypes,
} from "./definition.ts";

/** The runs of a workflow in a group. */
export class GroupWorkflows<Types extends WorkflowTypes> {
  static {
    guardMethods(this, "group.workflows()", { counts: { start: 2, signal: 4 } });
  }

  readonly #definition: WorkflowDefinition<Types>;
  readonly #record: RecordOne;

  constructor(definition: WorkflowDefinition<Types>, record: RecordOne) {
    this.#definition = definition;
    this.#record = record;
  }

  /**
   * Starts a run, like `Workflows.start`.
   * @example group.workflows(order).start({ sku: "pear" }, { id: "order-8" });
   */
  start(...[input, options]: ValueArguments<Types["input"]["in"], NewRunOptions>): Later<Started> {
    const given = optionsOf(options, newRunNames, "start in a group");
    const { id = given.group } = given;
    const request = startRequest(this.#definition, input, given);
    const key = id === undefined ? id : { text: id, of: "run" };
    const declaration = declarationOf(this.#definition);
    return this.#record({
      verb: "workflow.start",
      request,
      key,
      orderedWith: given.group,
      declaration,
    });
  }

  /**
   * Sends a signal, like `Workflows.signal`. Without `start`, it aborts the group if the run is
   * missing or finished.
   * @example group.workflows(order).signal("order-7", "approved", { by: "ann" });
   */
  signal<Name extends keyof Types["signals"] & string>(
    id: string,
    name: Name,
    ...[value, options]: ValueArguments<
      Types["signals"][Name]["in"],
      StartingOptions<Types["input"]["in"]>
    >
  ): void {
    optionsOf(options, { start: true }, "signal in a group");
    const start = options?.start;
    const request = signalRequest(this.#definition, { id, name, start }, value);
    const declaration = start === undefined ? undefined : declarationOf(this.#definition);
    this.#record({ verb: "workflow.signal", request, key: { text: id, of: "run" }, declaration });
  }
}
