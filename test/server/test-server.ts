/** A node with its client port in virtual time. The test sees every write to a connection. */
import { must } from "../../src/base/assert.ts";
import type {
  Address,
  Connection,
  ConnectionEvents,
  Listener,
  Network,
} from "../../src/base/network/network.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import type { KindSettings } from "../../src/machines/sessions/kinds.ts";
import type { Node } from "../../src/node/node.ts";
import type { ClientPort } from "../../src/server/resp/client-port.ts";
import type { ServerContext } from "../../src/server/server-context.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { SimulatedFileSystem } from "../../simulator/simulated-file-system.ts";
import { SimulatedNetwork } from "../../simulator/simulated-network.ts";
import type { ValueOptions } from "../../src/node/start/node-start.ts";
import { type GatewayChoice, TestedNode, isGatewayRun } from "../support/tested-node.ts";
import { advertised, clientPort, type ContextOptions, serverContext } from "./ports.ts";

/** The server's end of a fake connection. The test plays the client. */
export class Wire implements Connection {
  readonly remote: Address;
  readonly #clock: SimulatedClock;
  /** The server's writes. Corked writes count as one. */
  readonly writes: string[] = [];
  /** When true, the client does not read. */
  stalled = false;
  paused = false;
  bufferedBytes = 0;
  state: "open" | "ended" | "destroyed" = "open";
  #events: ConnectionEvents | undefined;
  #corked: string[] | undefined;

  constructor(remote: Address, clock: SimulatedClock) {
    this.remote = remote;
    this.#clock = clock;
  }

  /** Returns and clears the server's output since the last call. */
  take(): string {
    return this.writes.splice(0).join("");
  }

  /** Sends bytes from the client, given as a latin1 string. */
  send(text: string): void {
    if (this.state !== "open" && this.state !== "ended") return;
    const chunk = Buffer.from(text, "latin1");
    must(this.#events).data(chunk);
    // Overwrite the chunk, as the next read of a real socket would.
    chunk.fill(0xdd);
  }

  /** Sends `text` and lets the node run without advancing time. */
  async deliver(text: string): Promise<void> {
    this.send(text);
    await this.#clock.settle();
  }

  /** Delivers `text` and returns the server's output. */
  async ask(text: string): Promise<string> {
    await this.deliver(text);
    return this.take();
  }

  /** Sends one RESP command and returns the reply. */
  call(...words: readonly string[]): Promise<string> {
    return this.ask(request(...words));
  }

  /** Half-closes the connection from the client's side. */
  shut(): void {
    must(this.#events).ended();
  }

  /** Disconnects the client. */
  hangUp(): void {
    this.state = "destroyed";
    must(this.#events).closed();
  }

  /** Makes a stalled client read all buffered output. */
  takeStalled(): void {
    this.stalled = false;
    this.bufferedBytes = 0;
    must(this.#events).drained();
  }

  bind(events: ConnectionEvents): void {
    this.#events = events;
  }

  writeText(text: string): void {
    if (this.state !== "open") return;
    if (this.stalled) this.bufferedBytes += text.length;
    if (this.#corked === undefined) this.writes.push(text);
    else this.#corked.push(text);
  }

  writeBytes(bytes: Uint8Array): void {
    this.writeText(Buffer.from(bytes).toString("latin1"));
  }

  cork(): void {
    this.#corked = [];
  }

  uncork(): void {
    this.writes.push((this.#corked ?? []).join(""));
    this.#corked = undefined;
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    this.paused = false;
  }

  end(): void {
    if (this.state === "open") this.state = "ended";
  }

  destroy(): void {
    if (this.state === "destroyed") return;
    this.state = "destroyed";
    this.#clock.soon(() => must(this.#events).closed());
  }
}

/** A network that passes the test's wires to the listener. */
export class WireNetwork implements Network {
  accept: ((connection: Connection) => void) | undefined;

  listen(address: Address, accept: (connection: Connection) => void): Promise<Listener> {
    this.accept = accept;
    return Promise.resolve({ address, close: () => Promise.resolve() });
  }

  connect(): Promise<Connection> {
    return Promise.reject(new Error("the test server makes no outgoing connections"));
  }
}

export interface TestServerOptions extends ContextOptions, GatewayChoice {
  readonly partitions?: number;
  readonly seed?: number;
  readonly values?: ValueOptions;
  readonly replicationFactor?: number;
  /** Session kinds. There are none by default. */
  readonly kinds?: readonly KindSettings[];
  /** Clients connect with {@link TestServer.connect} (`wires`) or {@link TestServer.network}. */
  readonly network?: "wires" | "simulated";
}

/** The wall time at which a test begins. A gateway starts earlier, to join its host. */
const beginMs = Date.UTC(2026, 0, 1);
const joinMs = 1_000;

export class TestServer {
  readonly clock: SimulatedClock;
  readonly files: SimulatedFileSystem;
  /** For tests that want a network with delays, splits and half-closed connections. */
  readonly network: SimulatedNetwork;
  readonly #wires = new WireNetwork();
  readonly #options: TestServerOptions;
  readonly #random: SeededRandom;
  #running: { tested: TestedNode; context: ServerContext; port: ClientPort } | undefined;
  #nextPort = 50_001;

  private constructor(options: TestServerOptions) {
    this.#options = options;
    const isGateway = options.gateway ?? isGatewayRun;
    this.clock = new SimulatedClock({ wallMs: beginMs - (isGateway ? joinMs : 0) });
    this.#random = new SeededRandom(options.seed ?? 1);
    this.files = new SimulatedFileSystem({ clock: this.clock });
    this.network = new SimulatedNetwork({ clock: this.clock, random: this.#random });
  }

  static async start(options: TestServerOptions = {}): Promise<TestServer> {
    const server = new TestServer(options);
    await server.#serve(await server.#open());
    return server;
  }

  get node(): Node {
    return must(this.#running).tested.node;
  }

  /** The node that holds the replicas. */
  get host(): Node {
    return must(this.#running).tested.host;
  }

  get context(): ServerContext {
    return must(this.#running).context;
  }

  get port(): ClientPort {
    return must(this.#running).port;
  }

  connect(): Wire {
    const wire = new Wire({ host: "127.0.0.1", port: this.#nextPort++ }, this.clock);
    must(this.#wires.accept)(wire);
    return wire;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async stop(): Promise<void> {
    const { port, tested } = must(this.#running);
    this.#running = undefined;
    await this.clock.drive(tested.stop(port));
  }

  async restart(): Promise<void> {
    const { port, tested } = must(this.#running);
    const numbers = tested.host.partitions.map(({ number }) => number);
    await this.clock.drive(tested.restart(port));
    continueNumbers(tested, numbers);
    await this.#serve(tested);
  }

  async #open(): Promise<TestedNode> {
    const { clock, files } = this;
    const { partitions = 4, replicationFactor = 1, kinds = [], gateway, values } = this.#options;
    const setup = { partitions, replicationFactor, kinds, name: "test", dataDirectory: "/data" };
    const world = { clock, files, random: this.#random, gateway, values };
    const tested = await clock.drive(TestedNode.open({ ...world, ...setup }));
    if (clock.wallMs() < beginMs) await clock.advanceSettled(beginMs - clock.wallMs());
    // At this point a single node has applied one operation, which sets its session kinds.
    continueNumbers(tested, Array<number>(partitions).fill(1));
    return tested;
  }

  async #serve(tested: TestedNode): Promise<void> {
    const { clock } = this;
    const context = serverContext(tested.node, clock, this.#options);
    const port = clientPort(context);
    this.#running = { tested, context, port };
    const network = this.#options.network === "simulated" ? this.network : this.#wires;
    await clock.drive(port.listen(network, advertised));
  }
}

/**
 * Resets a gateway's host to the given operation numbers. Versions, task ids and leases are
 * operation numbers, and transcripts contain them literally. Starting a gateway uses up numbers
 * that a single node does not. The reset is safe because the host is the only replica and never
 * replays its log.
 */
function continueNumbers({ node, host }: TestedNode, numbers: readonly number[]): void {
  if (node === host) return;
  for (const { id, stack } of host.partitions) {
    stack.apply = (operation, moment, isReleased) => {
      Reflect.deleteProperty(stack, "apply");
      moment.number = must(numbers[id]);
      return stack.apply(operation, moment, isReleased);
    };
  }
}

/** Encodes a RESP request as a latin1 string. */
export function request(...words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((word) => `$${Buffer.byteLength(word, "latin1")}\r\n${word}\r\n`).join("")}`;
}
