/**
 * A private S3 server on loopback, with made-up keys. Clients reach it through a proxy in this
 * process, which counts requests and makes outages. So do not wait for them with `spawnSync`.
 *
 *     await using s3 = await S3Server.start();
 *     const url = `${await s3.bucket()}/shop`;
 *     open(directory, { archive: s3.place(url) }); // or a child process with `s3.variables`
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { type IncomingMessage, type ServerResponse, createServer, request } from "node:http";
import { delimiter, join } from "node:path";
import { pipeline } from "node:stream";
import type { ObjectStore } from "../../../src/base/objects/object-store.ts";
import { openStore } from "../../../src/base/objects/open-store.ts";
import { signedHeaders } from "../../../src/base/objects/s3-signature.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { eventually } from "../checks.ts";
import { TemporaryDirectory, freePort, listenLocally } from "../resources.ts";

/** The reason to skip a test, for the `skip` option. */
export const noS3 = !isInstalled("weed") && "not installed: weed (SeaweedFS)";
export const noRclone = !isInstalled("rclone") && "not installed: rclone";

/** rclone knows only `writer`. */
export const s3Keys = {
  admin: { accessKeyId: "made-up-admin", secretAccessKey: "made-up/admin+secret" },
  writer: { accessKeyId: "made-up-writer", secretAccessKey: "made-up/writer+secret" },
  reader: { accessKeyId: "made-up-reader", secretAccessKey: "made-up/reader+secret" },
};

type Program = "weed" | "rclone";

const weedParts = ["s3", "master", "volume", "filer"];

export class S3Server implements AsyncDisposable {
  /** `METHOD /path` of each request to `endpoint`, also during an outage. */
  readonly requests: string[] = [];
  /** The fate of new requests. With `lost-answer` they take effect before the connection breaks. */
  outage: "reset" | "silence" | "lost-answer" | undefined;
  /** The server itself, without the proxy. */
  readonly directEndpoint: string;
  readonly #folder = new TemporaryDirectory();
  readonly #proxy = createServer((incoming, outgoing) => this.#forward(incoming, outgoing));
  readonly #port: number;
  readonly #adminKeys: typeof s3Keys.admin;
  readonly #child: ChildProcess;
  readonly #kill = (): void => void this.#child.kill("SIGKILL");
  #proxyPort = 0;
  #bucketsCount = 0;
  #output = "";

  private constructor(program: Program, port: number) {
    const cwd = this.#folder.path;
    const keys = program === "weed" ? s3Keys.admin : s3Keys.writer;
    this.#port = port;
    this.directEndpoint = `http://127.0.0.1:${port}`;
    this.#adminKeys = keys;
    const words = program === "weed" ? prepareWeed(cwd, port) : rcloneWords(port);
    const env = { PATH: process.env["PATH"], HOME: cwd, TMPDIR: cwd };
    this.#child = spawn(program, words.split(/\s+/), {
      cwd,
      env,
      stdio: ["ignore", "ignore", "pipe"],
    });
    this.#child.stderr?.on("data", (chunk: Buffer) => {
      this.#output = (this.#output + chunk.toString()).slice(-4_000);
    });
    this.#proxy.on("checkContinue", (incoming, outgoing) => this.#forward(incoming, outgoing));
    process.on("exit", this.#kill);
  }

  /** SeaweedFS enforces `If-None-Match`, and rclone ignores it. */
  static async start(program: Program = "weed"): Promise<S3Server> {
    const server = new S3Server(program, await freePort(8));
    try {
      server.#proxyPort = await listenLocally(server.#proxy);
      const failure = (): string => `${program} does not start: ${server.#output}`;
      await eventually(() => server.#maybePut("ready"), failure, 90_000);
      await eventually(() => server.#maybePut("ready/object", "1"), failure, 90_000);
      return server;
    } catch (error) {
      await server[Symbol.asyncDispose]();
      throw error;
    }
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.#proxyPort}`;
  }

  /** For a child process. They override all that it may inherit. */
  get variables(): Record<string, string> {
    return {
      AWS_ENDPOINT_URL_S3: this.endpoint,
      AWS_REGION: "us-east-1",
      AWS_ACCESS_KEY_ID: s3Keys.writer.accessKeyId,
      AWS_SECRET_ACCESS_KEY: s3Keys.writer.secretAccessKey,
      AWS_SESSION_TOKEN: "",
      AWS_PROFILE: "",
      AWS_SHARED_CREDENTIALS_FILE: join(this.#folder.path, "no-credentials"),
    };
  }

  /** Creates a bucket, and resolves with `s3://NAME`. */
  async bucket(name = `bucket-${++this.#bucketsCount}`): Promise<string> {
    assert.ok(await this.#maybePut(name), `cannot create the bucket ${name}: ${this.#output}`);
    if (this.#child.spawnfile === "weed") {
      // In its first 15 s, the master makes a write wait instead of adding a volume for it.
      const master = `http://127.0.0.1:${this.#port + weedParts.indexOf("master")}`;
      const answer = await fetch(`${master}/vol/grow?collection=${name}&count=1`);
      assert.ok(answer.ok, await answer.text());
    }
    return `s3://${name}`;
  }

  /** For `openStore`, and for the library's option `archive`. */
  place(url: string, keys = s3Keys.writer) {
    return { url, endpoint: this.endpoint, region: "us-east-1", credentials: () => keys };
  }

  /** A store whose requests are not counted, and that has no outages. */
  store(url: string, keys = s3Keys.writer): ObjectStore {
    const place = { ...this.place(url, keys), endpoint: this.directEndpoint };
    return openStore(place, new SystemClock());
  }

  /** Breaks all connections, such as those that wait in a `silence`. */
  cut(): void {
    this.#proxy.closeAllConnections();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#proxy.close();
    this.cut();
    process.off("exit", this.#kill);
    if (this.#child.kill("SIGKILL")) await once(this.#child, "exit");
    this.#folder[Symbol.dispose]();
    // No option moves these sockets into the folder.
    const firstPort = this.#port + weedParts.length;
    for (const [at, part] of weedParts.entries())
      rmSync(`/tmp/seaweedfs-${part}-grpc-${firstPort + at}.sock`, { force: true });
  }

  async #maybePut(path: string, body = ""): Promise<boolean> {
    const url = new URL(`${this.directEndpoint}/${path}`);
    const bodyHash = createHash("sha256").update(body).digest("hex");
    const headers = signedHeaders(
      { method: "PUT", url, headers: {}, bodyHash },
      { keys: this.#adminKeys, region: "us-east-1", wallMs: Date.now() },
    );
    const answer = await fetch(url, { method: "PUT", headers, body }).catch(() => undefined);
    await answer?.arrayBuffer();
    return answer?.ok === true;
  }

  #forward(incoming: IncomingMessage, outgoing: ServerResponse): void {
    const { method, url: path, headers } = incoming;
    const { outage } = this;
    this.requests.push(`${method} ${path}`);
    if (outage === "reset") outgoing.destroy();
    if (outage === "reset" || outage === "silence") return;
    const onward = request(this.directEndpoint, { method, path, headers }, (answer) => {
      if (outage === "lost-answer") outgoing.destroy();
      else pipeline(answer, outgoing.writeHead(answer.statusCode ?? 502, answer.headers), () => {});
    });
    onward.on("continue", () => outgoing.writeContinue());
    incoming.pipe(onward).on("error", () => outgoing.destroy());
    outgoing.on("close", () => onward.destroy());
  }
}

/** Writes the configuration, and returns the arguments. The server uses eight ports from `port`. */
function prepareWeed(folder: string, port: number): string {
  const actions = { admin: ["Admin"], writer: ["Read", "List", "Write"], reader: ["Read", "List"] };
  const identities = (["admin", "writer", "reader"] as const).map((name) => ({
    name,
    actions: actions[name],
    credentials: [{ accessKey: s3Keys[name].accessKeyId, secretKey: s3Keys[name].secretAccessKey }],
  }));
  writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities }));
  // By default, each bucket begins with seven volumes.
  writeFileSync(join(folder, "master.toml"), "[master.volume_growth]\ncopy_1 = 1\n");
  const ports = weedParts.map(
    (part, at) => `-${part}.port=${port + at} -${part}.port.grpc=${port + 4 + at}`,
  );
  return `-logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 ${ports.join(" ")}
    -master.telemetry=false -master.peers=none -master.electionTimeout=100ms
    -master.volumeSizeLimitMB=1024 -volume.max=1000 -volume.minFreeSpace=0
    -filer.localSocket=filer.sock -s3 -s3.config=s3.json -s3.localSocket=s3.sock -s3.port.iceberg=0`;
}

function rcloneWords(port: number): string {
  const { accessKeyId, secretAccessKey } = s3Keys.writer;
  return `serve s3 . --addr 127.0.0.1:${port} --auth-key ${accessKeyId},${secretAccessKey}`;
}

function isInstalled(program: Program): boolean {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  return folders.some((folder) => existsSync(join(folder, program)));
}
