/** The documents on a run's hosts, and their disks. Data on only one disk is lost with it. */
import type { DocumentExchange } from "../../src/documents/exchange.ts";
import type { DocumentService } from "../../src/documents/vocabulary.ts";
import { must } from "../../src/base/assert.ts";
import type { Host } from "./host.ts";

export class DocumentNodes {
  readonly hosts: readonly Host[];

  constructor(hosts: readonly Host[]) {
    this.hosts = hosts;
  }

  on(host: number): (DocumentService & DocumentExchange) | undefined {
    return must(this.hosts[host]).node?.documents;
  }

  /**
   * Calls the document service of a running host once its process is scheduled. Never settles if
   * the process ends first.
   */
  ask<T>(
    host: number,
    question: (documents: DocumentService & DocumentExchange) => Promise<T>,
  ): Promise<T> {
    return new Promise((resolve) => {
      must(this.hosts[host]).arrive(() => resolve(question(must(this.on(host)))));
    });
  }

  get up(): readonly number[] {
    return this.hosts.filter(({ node }) => node !== undefined).map(({ number }) => number);
  }

  /**
   * Identifies the host's disk. Another value later means that writes may be lost: the disk was
   * replaced, or a start found damage. Journal entries after a damaged place are lost too, even if
   * written later.
   */
  disk(host: number): string {
    const { disks, rotsAtStart } = must(this.hosts[host]);
    return `${disks}.${rotsAtStart}`;
  }
}
