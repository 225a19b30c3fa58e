/** Overwrites a few records often and the others rarely, so that files become sparse. */
import { must } from "../../src/base/assert.ts";
import { TrubaError } from "../../src/base/errors.ts";
import { randomBelow } from "../../src/base/random.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import { detached } from "../../src/machines/owner.ts";
import { flagOld, plainSet } from "../../src/machines/records/record-encoding.ts";
import { RecordOperation } from "../../src/machines/records/record-request.ts";
import { SimulationError } from "../node-state.ts";
import { ValueClient, type Values } from "./value-client.ts";
import type { ValueHost } from "./value-host.ts";

const keysCount = 24;
/** Stands for a record that does not exist. */
const absent = Buffer.alloc(0);

export class RecordClient extends ValueClient {
  protected override values: Values = Array.from({ length: keysCount }, () => absent);

  async step(host: ValueHost): Promise<void> {
    const at = Math.floor(keysCount * (this.random.u32() / 2 ** 32) ** 3);
    const key = this.#key(at);
    const old = Buffer.from(must(this.values[at]));
    const value = this.newValue();
    const changed = this.values.with(at, value);
    const record = new RecordOperation().at(Buffer.from(key));
    const execute = (): Promise<Outcome> =>
      host.answerOf(host.node.routeOf(record.slot).execute(record));
    const expectOld = (outcome: Outcome): void =>
      this.expect("the old values", outcome.kind === "value" ? [outcome.value ?? absent] : [], [
        old,
      ]);
    const draw = randomBelow(this.random, 10);
    if (draw === 0) {
      record.delete(undefined, { answersOld: true });
      expectOld(await this.write(this.values.with(at, absent), execute()));
    } else if (draw === 1) {
      record.expire({ ms: 1e11, isMoment: false, flags: flagOld });
      expectOld(await execute());
    } else if (draw === 2 && old.length > 0) {
      record.set(value).with({ ...plainSet, condition: "equal", equalTo: old });
      await this.write(changed, execute());
    } else if (draw === 3) await this.#rollBack(host, key, value);
    else if (draw === 4) {
      // The read must not see the write after it, nor lose its file.
      const both = [this.#get(host, at), host.call("record.set", { key, value })] as const;
      const [seen] = await this.write(changed, Promise.all(both));
      this.expect("the values read", [seen], [old]);
    } else await this.write(changed, host.call("record.set", { key, value }));
  }

  async clear(host: ValueHost): Promise<void> {
    const { values } = this;
    const reading = this.readAll(host);
    const deleting = values.map((_, at) => host.call("record.delete", { key: this.#key(at) }));
    const [seen] = await this.write(
      values.map(() => absent),
      Promise.all([reading, ...deleting]),
    );
    this.expect("the last values", seen, values);
  }

  protected readAll(host: ValueHost): Promise<Values> {
    return Promise.all(this.values.map((_, at) => this.#get(host, at)));
  }

  async #get(host: ValueHost, at: number): Promise<Uint8Array> {
    return (await host.call("record.get", { key: this.#key(at) })).value ?? absent;
  }

  async #rollBack(host: ValueHost, key: string, value: Buffer): Promise<void> {
    const group = host.node.requests.atomic(
      [
        { verb: "record.get", request: { key } },
        { verb: "record.set", request: { key, value } },
        { verb: "record.check", request: { key, ifVersion: 0 } },
      ],
      { owner: detached },
    );
    const result = await host.answerOf(group).catch((error: unknown) => error);
    if (result instanceof TrubaError && result.code === "EXECABORT") return;
    throw new SimulationError(`a group that must fail ended with ${String(result)}`);
  }

  /** A long key is stored in front of the reference. */
  #key(at: number): string {
    return `${this.name}-${at}`.padEnd(at % 4 === 1 ? 300 : 0, "x");
  }
}
