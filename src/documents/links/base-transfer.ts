/** Sends and receives, in pieces, the base of a document whose history was trimmed. */
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { DocumentExchange } from "../exchange.ts";
import { baseMaxBytes } from "../order/replica-base.ts";
import type { BasePart, Control } from "./wire.ts";

export interface BaseTransferParts {
  readonly exchange: DocumentExchange;
  send(control: Control): void;
}

export class BaseTransfer {
  readonly #parts: BaseTransferParts;
  /** The pieces received so far, by document. Pieces must arrive in order. */
  readonly #arriving = new Map<string, string[]>();

  constructor(parts: BaseTransferParts) {
    this.#parts = parts;
  }

  async send(document: string): Promise<void> {
    let base: string | undefined;
    try {
      base = await this.#parts.exchange.base(document);
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
    }
    if (base === undefined) return;
    const parts = Math.max(1, Math.ceil(base.length / limits.documentBatchMaxBytes));
    for (let part = 1; part <= parts; part++) {
      const from = (part - 1) * limits.documentBatchMaxBytes;
      const text = base.slice(from, from + limits.documentBatchMaxBytes);
      this.#parts.send({ type: "base", document, part, parts, text });
    }
  }

  /** Resolves with an error text, `""` once installed, or `undefined` while pieces are missing. */
  async receive({ document, part, parts, text }: BasePart): Promise<string | undefined> {
    const pieces = part === 1 ? [] : this.#arriving.get(document);
    this.#arriving.delete(document);
    if (pieces === undefined || pieces.length !== part - 1)
      return `the peer sent the base of ${document} out of order`;
    if (parts > Math.ceil(baseMaxBytes / limits.documentBatchMaxBytes))
      return `the peer sent a base of ${document} that is larger than ${baseMaxBytes} bytes`;
    pieces.push(text);
    if (part < parts) {
      this.#arriving.set(document, pieces);
      return undefined;
    }
    try {
      const installed = await this.#parts.exchange.installBase(document, pieces.join(""));
      return installed ? "" : `the peer sent a base of ${document} that cannot be used`;
    } catch (error) {
      if (!(error instanceof TrubaError)) throw error;
      return `the peer sent a base of ${document} that cannot be used: ${error.message}`;
    }
  }
}
