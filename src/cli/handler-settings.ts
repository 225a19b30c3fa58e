/** A handler's settings in truba.yaml, and the files that they name. Secrets are never shown. */
import { errorText } from "../base/errors.ts";
import { readText } from "../base/given-text.ts";
import { limits } from "../base/limits.ts";
import { readCertificates } from "../base/pem.ts";
import type { Route } from "../delivery/deliveries.ts";
import type { HandlerSettings } from "../delivery/remote-handler.ts";
import { base64Bytes } from "../delivery/webhook.ts";
import type { EndpointSettings } from "../server/http-endpoint.ts";
import type { ConfigurationFiles, FileSetting } from "./configuration-file.ts";
import type { ConfigurationProblem } from "./configuration-problem.ts";
import { type NamedFile, readPem, readTlsFiles } from "./tls-files.ts";
import { duration, httpUrl, path, whole } from "./value-kinds.ts";

export type ConfiguredHandler = Route & EndpointSettings;

const optionalFile = { ...path(), default: "" };

/** Settings that kinds and queues share. An empty text stands for a setting that is absent. */
export const handlerParts = {
  // An address may carry a token.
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
    ...whole({ min: 1, max: limits.handlerSlotsMaxCount }),
    default: limits.handlerSlotsDefaultCount,
  },
};

type FileName = "secret-file" | "headers-file" | "ca" | "cert" | "key";

interface HandlerEntry {
  /** `the kind "checkout"` */
  readonly title: string;
  readonly settings: readonly FileSetting[];
  readonly values: Readonly<Record<FileName | "handler", string>> &
    Readonly<Record<"timeout" | "concurrency" | "delay", number>>;
}

const secretPrefix = "whsec_";
/** The range that Standard Webhooks gives. */
const keyBytes = { min: 24, max: 64 };
const headerLine = /^([\w!#$%&'*+.^`|~-]+):[ \t]*([\t -~]+)$/;
const ownHeader = /^(webhook-.*|content-(type|length)|transfer-encoding|connection|traceparent)$/;

export class HandlerReader {
  readonly #files: ConfigurationFiles;
  readonly #problems: ConfigurationProblem[];

  constructor(files: ConfigurationFiles, problems: ConfigurationProblem[]) {
    this.#files = files;
    this.#problems = problems;
  }

  /** `undefined`: the entry names no handler. Never throws. */
  read(
    entry: HandlerEntry,
  ): (Omit<HandlerSettings, "source" | "name"> & EndpointSettings) | undefined {
    const { handler, timeout, concurrency, delay } = entry.values;
    if (handler === "") {
      this.#refuseAll(entry, Object.keys(handlerParts), "handler: URL");
      return undefined;
    }
    const url = new URL(handler);
    if (url.protocol !== "https:")
      this.#refuseAll(entry, ["ca", "cert", "key"], "a handler with https://");
    return {
      url,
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
      const text = "secret-file is a secret; it must be the name of a file that holds the secret";
      this.#problems.push({ source: file.source, text });
      return [];
    }
    return this.#lines(file, (line) => {
      const key = base64Bytes(line.startsWith(secretPrefix) ? line.slice(secretPrefix.length) : "");
      if (key !== undefined && key.length >= keyBytes.min && key.length <= keyBytes.max) return key;
      return `must be whsec_ and ${keyBytes.min} to ${keyBytes.max} bytes in Base64; make one with: echo "whsec_$(openssl rand -base64 32)"`;
    });
  }

  #headers(file: NamedFile | undefined): Record<string, string> {
    const names = new Set<string>();
    const headers = this.#lines(file, (line) => {
      const [, spelled, value] = headerLine.exec(line) ?? [];
      if (spelled === undefined || value === undefined) return "must be NAME: VALUE in ASCII";
      const name = spelled.toLowerCase();
      if (ownHeader.test(name)) return `names ${name}, which Truba sets itself`;
      if (names.has(name)) return `names ${name} a second time`;
      names.add(name);
      return [name, value] as const;
    });
    return Object.fromEntries(headers);
  }

  #trust(entry: HandlerEntry): EndpointSettings["trust"] {
    const ca = fileOf(entry, "ca");
    const certificate = fileOf(entry, "cert");
    const key = fileOf(entry, "key");
    const authorities = ca && readPem(this.#files, ca, readCertificates, this.#problems);
    if (certificate === undefined || key === undefined) {
      this.#refuseAll(entry, ["cert", "key"], key === undefined ? "key" : "cert");
      return { authorities };
    }
    const named = { certificate, key, clientAuthorities: undefined };
    const own = readTlsFiles(this.#files, named, this.#problems);
    return { authorities, certificate: own?.certificate, key: own?.key };
  }

  /** Reads each line but empty ones and comments. `read` returns a value, or a problem as text. */
  #lines<T extends object>(file: NamedFile | undefined, read: (line: string) => T | string): T[] {
    if (file === undefined) return [];
    const refuse = (text: string): T[] => {
      this.#problems.push({ source: file.source, text: `${file.path} ${text}` });
      return [];
    };
    let bytes: Uint8Array | undefined;
    try {
      bytes = this.#files.read(file.path);
    } catch (error) {
      return refuse(`cannot be read: ${errorText(error)}`);
    }
    if (bytes === undefined) return refuse("does not exist");
    const reading = readText(bytes);
    if ("problem" in reading) return refuse(reading.problem);
    const values: T[] = [];
    for (const [index, line] of reading.text.split("\n").entries()) {
      if (/^\s*(#|$)/.test(line)) continue;
      const value = read(line.trim());
      if (typeof value === "string") return refuse(`line ${index + 1} ${value}`);
      values.push(value);
    }
    return values.length > 0 ? values : refuse("is empty");
  }

  #refuseAll({ title, settings }: HandlerEntry, names: readonly string[], needed: string): void {
    for (const { key, source } of settings.filter((setting) => names.includes(setting.key)))
      this.#problems.push({ source, text: `${key} of ${title} needs ${needed}` });
  }
}

function fileOf({ settings, values }: HandlerEntry, name: FileName): NamedFile | undefined {
  const setting = settings.find(({ key }) => key === name);
  return setting && { path: values[name], source: setting.source };
}
