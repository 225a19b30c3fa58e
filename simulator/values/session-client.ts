/** Keeps one session at a time. Its values are the records, followed by the pending signals. */
import { must } from "../../src/base/assert.ts";
import { randomBelow } from "../../src/base/random.ts";
import { ValueClient, type Values } from "./value-client.ts";
import type { ValueHost } from "./value-host.ts";

export class SessionClient extends ValueClient {
  #session: string | undefined;

  async step(host: ValueHost): Promise<void> {
    const data = this.newValue();
    if (this.#session === undefined) {
      const opening = host.call("session.new", { kind: "job", data, afterMs: 0 });
      this.#session = (await this.write([data], opening)).session;
      return;
    }
    const draw = randomBelow(this.random, 12);
    if (draw === 0) return this.clear(host);
    const owner = host.node.requests.openOwner();
    const { sessions } = await host.call("session.take", { kinds: ["job"], waitMs: 60_000 }, owner);
    const { session, epoch, records } = must(sessions[0], "the session was not delivered");
    const held = { session, epoch };
    this.expect("the delivered records", records, this.values);
    if (draw === 1) await this.write([data], host.call("session.replace", { ...held, data }));
    else if (draw < 6) {
      await this.write([...this.values, data], host.call("session.signal", { session, data }));
      const { signals = [] } = await host.call("session.touch", held);
      this.expect(
        "the signals",
        signals.map(({ record }) => record),
        [data],
      );
    } else await this.write([...this.values, data], host.call("session.append", { ...held, data }));
    await host.call("session.turn", { ...held, next: "sleep" });
  }

  async clear(host: ValueHost): Promise<void> {
    if (this.#session === undefined) return;
    await this.write([], host.call("session.remove", { session: this.#session }));
    this.#session = undefined;
  }

  protected async readAll(host: ValueHost): Promise<Values> {
    const [found] = (await host.call("session.list", { steps: true })).sessions;
    this.#session = found?.session;
    return found === undefined ? [] : must(found.records, found.damaged);
  }
}
