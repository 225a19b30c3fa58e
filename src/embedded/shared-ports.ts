/** `listen` of a shared database: its ports are open whenever this process is the owner. */
import { TrubaError, errorText } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { addressText } from "../base/network/addresses.ts";
import { warnOfSurplus } from "../base/surplus-arguments.ts";
import type { Node } from "../node/node.ts";
import type { Listening, ListenOptions } from "./embedded-truba.ts";
import { Ports, checkedListenOptions } from "./ports.ts";

export class SharedPorts {
  readonly #logger: Logger;
  /** The options of each `listen`, and its ports at the latest takeover. */
  readonly #wanted = new Map<ListenOptions, Promise<Listening> | undefined>();
  #ports: Ports | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  get isWanted(): boolean {
    return this.#wanted.size > 0;
  }

  /** `askOwner` may make this process the owner. */
  async listen(
    given: ListenOptions | undefined,
    askOwner: () => Promise<void>,
  ): Promise<Listening> {
    const { clientPort, ...rest } = await checkedListenOptions(given);
    const { host, port } = rest;
    if (port === 0 || clientPort === 0) {
      const text = `${port === 0 ? "port" : "clientPort"} is 0; a shared database needs a fixed port, because any process may open it later`;
      throw new TrubaError("BADCONFIG", text);
    }
    const options = clientPort === undefined ? rest : { ...rest, clientPort };
    const close = async (...surplus: unknown[]): Promise<void> => {
      warnOfSurplus("listening.close", surplus);
      const opening = this.#wanted.get(options);
      this.#wanted.delete(options);
      await (await opening?.catch(() => undefined))?.close();
    };
    this.#wanted.set(options, this.#ports?.listen(options));
    if (this.#ports === undefined) await askOwner();
    await this.#wanted.get(options)?.catch((error: unknown) => {
      this.#wanted.delete(options);
      throw error;
    });
    const clientAddress =
      clientPort === undefined ? undefined : addressText({ host, port: clientPort });
    const url = `http://${addressText({ host, port })}`;
    return { url, port, clientAddress, close, [Symbol.asyncDispose]: close };
  }

  /** Called when this process has become the owner. The socket serves meanwhile. */
  open(node: Node): Pick<Ports, "close" | "stop"> {
    const freeBytes = (): number => node.diskSize()?.freeBytes ?? Infinity;
    const ports = new Ports({ node, logger: this.#logger, freeBytes });
    this.#ports = ports;
    for (const options of this.#wanted.keys()) {
      const opening = ports.listen(options);
      this.#wanted.set(options, opening);
      opening.catch((error: unknown) => {
        if (this.#ports === ports)
          this.#logger.error({}, `cannot listen after taking over: ${errorText(error)}`);
      });
    }
    const close = (): Promise<void> => {
      this.#ports = undefined;
      return ports.close();
    };
    return { close, stop: () => ports.stop() };
  }
}
