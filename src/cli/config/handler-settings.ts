/** A handler's settings in truba.yaml, and the files that they name. Secrets are never shown. */
import { limits } from "../../base/limits.ts";
import type { DeliveryRoute } from "../../delivery/deliveries.ts";
import type { HandlerSettings } from "../../delivery/remote-handler.ts";
import { base64Bytes } from "../../delivery/webhook.ts";
import type { EndpointSettings } from "../../server/http-endpoint.ts";
import type { FileSetting } from "./configuration-file.ts";
import type { NamedFile, NamedFiles } from "./named-files.ts";
import { duration, httpUrl, path, wholeNumberKind } from "./value-kinds.ts";

export type ConfiguredHandler = DeliveryRoute & EndpointSettings & ShownUrl;

interface ShownUrl {
  /** The URL without parts that may hold a secret: the query, and a path from a variable. */
  readonly shownUrl: string;
}

const optionalFile = { ...path(), default: "" };

/** Settings shared by session kinds and queues. An empty string means that a setting is absent. */
export const handlerParts = {
  // The URL may contain a token.
  handler: { ...httpUrl(), default: "", hidden: true },
  "secret-file": optionalFile,
  "headers-file": optionalFile,
  ca: optionalFile,
  cert: optionalFile,
  key: optionalFile,
  timeout: {
    ...duration({ minMs: 1, maxMs: limits.handlerWaitMaxMs }),
    default: limits.handlerTimeoutDefaultMs,
  },
  concurrency: {
    ...wholeNumberKind({ min: 1, max: limits.handlerSlotsMaxCount }),
    default: limits.handlerSlotsDefaultCount,
  },
};

type FileName = "secret-file" | "headers-file" | "ca" | "cert" | "key";

interface HandlerEntry {
  /** How messages refer to the entry, such as `the kind "checkout"`. */
  readonly title: string;
  readonly settings: readonly FileSetting[];
  readonly values: Readonly<Record<FileName | "handler", string>> &
    Readonly<Record<"timeout" | "concurrency" | "delay", number>>;
}

const secretPrefix = "whsec_";
/** The key length that Standard Webhooks specifies. */
const keyBytes = { min: 24, max: 64 };
const headerLine = /^([\w!#$%&'*+.^`|~-]+):[ \t]*([\t -~]+)$/;
const reservedHeader =
  /^(webhook-.*|content-(type|length)|transfer-encoding|connection|traceparent)$/;

export class HandlerReader {
  readonly #files: NamedFiles;

  constructor(files: NamedFiles) {
    this.#files = files;
  }

  /** Returns `undefined` if the entry has no handler. Never throws. */
  read(
    entry: HandlerEntry,
  ): (Omit<HandlerSettings, "source" | "name"> & EndpointSettings & ShownUrl) | undefined {
    const { handler, timeout, concurrency, delay } = entry.values;
    if (handler === "") {
      this.#refuseAll(entry, Object.keys(handlerParts), "handler: URL");
      return undefined;
    }
    const url = new URL(handler);
    if (url.protocol !== "https:")
      this.#refuseAll(entry, ["ca", "cert", "key"], "a handler with https://");
    const written = unsubstitutedText(entry, "handler");
    const showsPath =
      written === undefined || url.pathname === "/" || written.includes(url.pathname);
    return {
      url,
      shownUrl: url.origin + (showsPath ? url.pathname : "/…"),
      keys: this.#keys(fileOf(entry, "secret-file")),
      headers: this.#headers(fileOf(entry, "headers-file")),
      trust: url.protocol === "https:" ? this.#trust(entry) : {},
      timeoutMs: timeout,
      concurrency,
      delayMs: delay,
    };
  }

  #keys(file: NamedFile | undefined): Buffer[] {
    if (file?.path.startsWith(secretPrefix) === true) {
      const text =
        "secret-file is set to the secret itself; it must be the path of a file that contains the secret";
      this.#files.problems.push({ source: file.source, text });
      return [];
    }
    return this.#lines(file, (line) => {
      const key = base64Bytes(line.startsWith(secretPrefix) ? line.slice(secretPrefix.length) : "");
      if (key !== undefined && key.length >= keyBytes.min && key.length <= keyBytes.max) return key;
      return `must be whsec_ followed by ${keyBytes.min} to ${keyBytes.max} bytes in Base64; generate one with: echo "whsec_$(openssl rand -base64 32)"`;
    });
  }

  #headers(file: NamedFile | undefined): Record<string, string> {
    const names = new Set<string>();
    const headers = this.#lines(file, (line) => {
      const [, spelled, value] = headerLine.exec(line) ?? [];
      if (spelled === undefined || value === undefined) return "must be NAME: VALUE in ASCII";
      const name = spelled.toLowerCase();
      if (reservedHeader.test(name)) return `sets the header ${name}, which is reserved for Truba`;
      if (names.has(name)) return `repeats the header ${name}`;
      names.add(name);
      return [name, value] as const;
    });
    return Object.fromEntries(headers);
  }

  #trust(entry: HandlerEntry): EndpointSettings["trust"] {
    const certificate = fileOf(entry, "cert");
    const key = fileOf(entry, "key");
    const authorities = this.#files.pem(fileOf(entry, "ca"));
    if (certificate === undefined || key === undefined) {
      this.#refuseAll(entry, ["cert", "key"], key === undefined ? "key" : "cert");
      return { authorities };
    }
    const own = this.#files.tls({ certificate, key });
    return { authorities, certificate: own?.certificate, key: own?.key };
  }

  /** Parses each line except blank lines and comments. `read` returns a value or an error text. */
  #lines<T extends object>(file: NamedFile | undefined, read: (line: string) => T | string): T[] {
    const text = this.#files.text(file);
    if (file === undefined || text === undefined) return [];
    const refuse = (problem: string): T[] => this.#files.refuse(file, problem) ?? [];
    const values: T[] = [];
    for (const [index, line] of text.split("\n").entries()) {
      if (/^\s*(#|$)/.test(line)) continue;
      const filled = this.#files.variables.substitute(line);
      const value = "text" in filled ? read(filled.text.trim()) : filled.problem;
      if (typeof value === "string") return refuse(`line ${index + 1} ${value}`);
      values.push(value);
    }
    return values.length > 0 ? values : refuse("is empty");
  }

  #refuseAll({ title, settings }: HandlerEntry, names: readonly string[], needed: string): void {
    for (const { key, source } of settings.filter((setting) => names.includes(setting.key)))
      this.#files.problems.push({ source, text: `${key} of ${title} requires ${needed}` });
  }
}

function fileOf(entry: HandlerEntry, name: FileName): NamedFile | undefined {
  const setting = entry.settings.find(({ key }) => key === name);
  const written = unsubstitutedText(entry, name);
  return setting && { path: entry.values[name], source: setting.source, written };
}

/** The setting's text before substitution, or `undefined` if it contains no variables. */
function unsubstitutedText({ settings }: HandlerEntry, name: string): string | undefined {
  const value = settings.find(({ key }) => key === name)?.value;
  return value?.kind === "plain" && value.written !== value.text ? value.written : undefined;
}
