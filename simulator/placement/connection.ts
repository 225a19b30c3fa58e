/**
 * A client's connection to one process of a member. It loses nothing, and ends with the process.
 */
import { delay } from "../../src/base/time/clock.ts";
import { type ErrorCode, TrubaError, errorText } from "../../src/base/errors.ts";
import type { Random } from "../../src/base/random.ts";
import type { Owner } from "../../src/machines/owner.ts";
import type { Node } from "../../src/node/node.ts";
import type { RequestOf, ResponseOf, Verb } from "../../src/protocol/verbs/requests.ts";
import { Violation } from "../cluster/violation.ts";
import { pick } from "../draws.ts";
import type { MemberHost } from "../members/member-host.ts";
import type { Scene } from "./placement-shape.ts";

/** After this long without a fault, the cluster must serve normally. */
export const recoveryMs = 5_000;

/** The errors that a fault or a starting or stopping node explains. */
const transientCodes: ReadonlySet<ErrorCode> = new Set([
  "NOTLEADER",
  "NOQUORUM",
  "LOADING",
  "STOPPED",
  "OVERLOADED",
  "SHUTTINGDOWN",
  "UNKNOWNOUTCOME",
]);

/** The subset that a replica move alone must not cause. */
const faultCodes: ReadonlySet<ErrorCode> = new Set(["NOTLEADER", "NOQUORUM", "UNKNOWNOUTCOME"]);

export class Connection {
  readonly host: MemberHost;
  readonly node: Node;
  readonly owner: Owner;
  /** `died` means that its process ended. */
  state: "open" | "closed" | "died" = "open";
  readonly #scene: Scene;
  /** A node that is joining or leaving may refuse. */
  readonly #wasReady: boolean;
  readonly #closing = new AbortController();
  /** Callbacks to run when the connection ends. */
  readonly #endListeners = new Set<() => void>();
  readonly #onHostEnd = (host: MemberHost): void => {
    if (host === this.host) this.#end("died");
  };

  private constructor(scene: Scene, host: MemberHost, node: Node, reclaims: boolean) {
    this.#scene = scene;
    this.host = host;
    this.node = node;
    this.#wasReady = host.isReady;
    this.owner = node.requests.openOwner({ reclaims, cutOff: () => this.#cutOff() });
    scene.world.endListeners.add(this.#onHostEnd);
  }

  /** Connects to any running member, ready or not. */
  static async open(
    scene: Scene,
    random: Random,
    wanted?: MemberHost,
    reclaims = false,
  ): Promise<Connection> {
    for (;;) {
      const host = wanted ?? pick(random, scene.outages.members);
      if (host.node !== undefined) return new Connection(scene, host, host.node, reclaims);
      await delay(scene.world.time, 50);
    }
  }

  /** Like {@link open}, for a client that reclaims its work. */
  static openReclaiming(scene: Scene, random: Random): Promise<Connection> {
    return Connection.open(scene, random, undefined, true);
  }

  get isOpen(): boolean {
    return this.state === "open";
  }

  /** Requests reach the node in the order of the calls. See {@link run}. */
  call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    options: { expected?: readonly ErrorCode[]; consistency?: "local" | undefined } = {},
  ): Promise<ResponseOf<V> | TrubaError> {
    const { owner } = this;
    const context = { owner, signal: this.#closing.signal, consistency: options.consistency };
    return this.run(verb, () => this.node.requests.call(verb, request, context), options.expected);
  }

  /**
   * Runs a task in the node's process. Resolves with its result or its error; UNKNOWNOUTCOME if
   * the connection ends first. An error that is neither `expected` nor explained is a violation.
   */
  run<T>(
    what: string,
    task: () => T | Promise<T>,
    expected: readonly ErrorCode[] = [],
  ): Promise<T | TrubaError> {
    return new Promise((resolve) => {
      const end = (): void => resolve(new TrubaError("UNKNOWNOUTCOME", "the connection has ended"));
      if (!this.isOpen) return end();
      this.#endListeners.add(end);
      const attempt = async (): Promise<void> => {
        try {
          const result = await task();
          if (this.isOpen) resolve(result);
        } catch (error) {
          if (!this.isOpen) return;
          if (!(error instanceof TrubaError && expected.includes(error.code)))
            this.judge(what, error);
          if (error instanceof TrubaError) resolve(error);
        }
        this.#endListeners.delete(end);
      };
      this.host.clock?.soon(() => void (this.isOpen && attempt()));
    });
  }

  /** Reports an error as a violation unless something explains it. */
  judge(what: string, error: unknown): void {
    const code = error instanceof TrubaError ? error.code : undefined;
    const text = `${what} at ${this.host.name} got ${code}: ${errorText(error)}`;
    this.#scene.world.trace.say("client", -1, text);
    if (code === undefined || !transientCodes.has(code))
      this.#scene.world.violate(new Violation(-1, `Placement: ${text}`, { cause: error }));
    else if (faultCodes.has(code)) this.#requireFault(text);
  }

  /** Calls `listener` when the connection ends. */
  onEnd(listener: () => void): void {
    if (this.isOpen) this.#endListeners.add(listener);
    else listener();
  }

  /** Closes the connection in order to reclaim its work at another node. */
  leave(): void {
    if (this.isOpen) this.node.requests.owners.expectReconnect(this.owner);
    this.close();
  }

  close(): void {
    if (!this.isOpen) return;
    this.#end("closed");
    this.host.clock?.soon(() => {
      this.#closing.abort(new TrubaError("CLOSED", "the connection is closed"));
      this.node.requests.closeOwner(this.owner);
    });
  }

  #cutOff(): void {
    if (!this.isOpen) return;
    const text = `${this.host.name} has cut off a client`;
    this.#scene.world.trace.say("client", -1, text);
    this.#requireFault(text);
    this.close();
  }

  #requireFault(text: string): void {
    const { world, outages } = this.#scene;
    if (outages.quietMs > recoveryMs && this.#wasReady && !this.host.isStopping)
      world.violate(new Violation(-1, `Placement: without a fault, ${text}`));
  }

  #end(state: "closed" | "died"): void {
    this.state = state;
    this.#scene.world.endListeners.delete(this.#onHostEnd);
    for (const end of this.#endListeners) end();
    this.#endListeners.clear();
  }
}
