/** Real nodes that exchange documents, and plain peers of the course exercise. */
import assert from "node:assert/strict";
import { join } from "node:path";
import type {
  Agreement,
  DocumentStatus,
  LinkStatus,
  VectorClock,
} from "../../../src/documents/vocabulary.ts";
import { eventually } from "../checks.ts";
import { Deadline } from "../durations.ts";
import { freePort } from "../resources.ts";
import { type ServerOptions, anyPort, RunningProcess, ServerProcess } from "./program.ts";

// @inputs test/support/processes/plain-peer.mjs

/** The fields of a history entry on which all nodes must agree. */
export interface Judged {
  readonly source: string;
  readonly id: number;
  readonly verdict: string;
}

/** An HTTP response. */
export interface Told {
  readonly status: number;
  readonly text: string;
  readonly etag: string;
}

export interface DocumentNodeOptions extends ServerOptions {
  /** The peers' HTTP addresses, as HOST:PORT. */
  readonly peers?: readonly string[];
}

export const add = (path: string, value: unknown) => ({ op: "add", path, value });

export async function documentNode(
  name: string,
  options?: DocumentNodeOptions,
): Promise<DocumentNode> {
  const node = new DocumentNode(name, options);
  await node.start();
  return node;
}

/** A node whose documents the test reaches over HTTP. */
export class DocumentNode extends ServerProcess {
  readonly name: string;

  constructor(name: string, { peers = [], flags = [], ...options }: DocumentNodeOptions = {}) {
    const linked = peers.length === 0 ? [] : ["--document-peers", peers.join(",")];
    super({ http: anyPort, ...options, flags: ["--name", name, ...linked, ...flags] });
    this.name = name;
  }

  /** The address that peers use for this node. */
  get host(): string {
    return new URL(this.url).host;
  }

  async ask(path: string, request: RequestInit = {}): Promise<Told> {
    const answer = await fetch(`${this.url}${path}`, request);
    const text = await answer.text();
    return { status: answer.status, text, etag: answer.headers.get("etag") ?? "" };
  }

  /** Returns the response body. Throws unless the patch is accepted. */
  async patch(operations: readonly object[], name = "default"): Promise<string> {
    using deadline = new Deadline(20_000);
    const { status, text } = await this.ask(`/v1/documents/${name}`, {
      method: "PATCH",
      headers: { "content-type": "application/json-patch+json" },
      body: JSON.stringify(operations),
      signal: deadline.signal,
    });
    assert.equal(status, 200, text);
    return text;
  }

  /** Waits until the default document has this text. */
  async holds(text: string): Promise<void> {
    await eventually(
      async () => (await this.text()) === text,
      () => `${this.name} lacks ${text}`,
    );
  }

  async document(name = "default"): Promise<unknown> {
    return JSON.parse((await this.ask(`/v1/documents/${name}`)).text) as unknown;
  }

  async text(): Promise<string> {
    return (await this.ask("/get")).text;
  }

  async hash(name = "default"): Promise<string> {
    return (await this.ask(`/v1/documents/${name}`)).etag;
  }

  async vclock(): Promise<VectorClock> {
    return JSON.parse((await this.ask("/vclock")).text) as VectorClock;
  }

  /** Sends a patch to the exercise's `/replace` route. */
  async replace(...operations: readonly object[]): Promise<void> {
    const { status, text } = await this.tryReplace(...operations);
    assert.equal(status, 200, text);
  }

  tryReplace(...operations: readonly object[]): Promise<Told> {
    return this.ask("/replace", { method: "POST", body: JSON.stringify(operations) });
  }

  async links(): Promise<readonly LinkStatus[]> {
    const { text } = await this.ask("/v1/document-links");
    return (JSON.parse(text) as { links: readonly LinkStatus[] }).links;
  }

  async status(): Promise<DocumentStatus> {
    return JSON.parse((await this.ask("/v1/documents/default/status")).text) as DocumentStatus;
  }

  /** Waits until the node's status reports this agreement. */
  async agrees(agreement: Agreement): Promise<void> {
    let status: DocumentStatus | undefined;
    await eventually(
      async () => (status = await this.status()).agreement === agreement,
      () => `not ${agreement}: ${JSON.stringify(status)}`,
    );
  }

  /** Returns all transactions in order, with their verdicts. */
  async history(name = "default"): Promise<readonly Judged[]> {
    const all: Judged[] = [];
    let from = 1;
    for (;;) {
      const path = `/v1/documents/${name}/history?count=1000&from=${from}`;
      const page = JSON.parse((await this.ask(path)).text) as {
        transactions: { source: string; id: number; verdict: { kind: string } }[];
        next?: number;
      };
      for (const { source, id, verdict } of page.transactions)
        all.push({ source, id, verdict: verdict.kind });
      if (page.next === undefined) return all;
      from = page.next;
    }
  }
}

/** A node of the course exercise; see plain-peer.mjs. */
export class PlainPeer extends RunningProcess {
  readonly address: string;

  private constructor(source: string, address: string, rest: readonly string[]) {
    super([
      process.execPath,
      join(import.meta.dirname, "plain-peer.mjs"),
      source,
      address,
      ...rest,
    ]);
    this.address = address;
  }

  static async start(
    source: string,
    peers: readonly string[] = [],
    { port, firstId = 1 }: { port?: number; firstId?: 0 | 1 } = {},
  ): Promise<PlainPeer> {
    const address = `127.0.0.1:${port ?? (await freePort())}`;
    const peer = new PlainPeer(source, address, [String(firstId), ...peers]);
    await eventually(
      () => peer.stdout !== "",
      () => peer.stderr,
    );
    return peer;
  }

  async document(): Promise<unknown> {
    const answer = await fetch(`http://${this.address}/get`);
    return answer.json();
  }

  async replace(...operations: readonly object[]): Promise<void> {
    const body = JSON.stringify(operations);
    const answer = await fetch(`http://${this.address}/replace`, { method: "POST", body });
    assert.equal(answer.status, 200, await answer.text());
  }
}

/** Waits until all nodes have the same document, order and verdicts. Returns the document. */
export async function converged(
  nodes: readonly DocumentNode[],
  name = "default",
): Promise<unknown> {
  let hashes: readonly string[] = [];
  let histories: readonly string[] = [];
  await eventually(
    async () => {
      hashes = await Promise.all(nodes.map((node) => node.hash(name)));
      if (new Set(hashes).size !== 1) return false;
      const all = await Promise.all(nodes.map((node) => node.history(name)));
      histories = all.map((one) => JSON.stringify(one));
      return new Set(histories).size === 1;
    },
    () => `the nodes do not agree: ${hashes.join(" ")}\n${histories.join("\n")}`,
    45_000,
  );
  const [first] = nodes;
  assert.ok(first !== undefined);
  return first.document(name);
}
