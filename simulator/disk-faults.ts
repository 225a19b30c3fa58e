/** Errors that a test injects: which calls fail, how often, and with which code. */

/** The operations on a disk. */
export type OperationKind =
  | "open"
  | "create"
  | "list"
  | "makeDirectory"
  | "rename"
  | "unlink"
  | "syncDirectory"
  | "read"
  | "write"
  | "sync";

export interface Operation {
  readonly kind: OperationKind;
  /** For a rename, the new path. */
  readonly path: string;
  /** The byte offset of a read or write. */
  readonly position?: number;
  readonly length?: number;
}

export interface Fault {
  readonly on: OperationKind;
  /** EIO, ENOSPC, EMFILE, … */
  readonly code: string;
  /** Default: any path. */
  readonly path?: string | RegExp;
  /** Only reads and writes that touch these bytes, the end excluded. Default: all. */
  readonly range?: { readonly start: number; readonly end: number };
  /** The number of matching calls that succeed first. Default 0. */
  readonly skip?: number;
  /** The number of calls that fail. Default 1; Infinity for a permanent fault. */
  readonly times?: number;
}

interface PlantedFault {
  readonly fault: Fault;
  skip: number;
  times: number;
}

export class DiskFaults {
  #planted: PlantedFault[] = [];

  plant(fault: Fault): void {
    this.#planted.push({ fault, skip: fault.skip ?? 0, times: fault.times ?? 1 });
  }

  clear(): void {
    this.#planted = [];
  }

  /** Counts the operation against the injected faults, and returns its error code if it fails. */
  take(operation: Operation): string | undefined {
    for (const planted of this.#planted) {
      if (!matches(planted.fault, operation)) continue;
      if (planted.skip > 0) {
        planted.skip--;
        continue;
      }
      planted.times--;
      if (planted.times <= 0) this.#planted = this.#planted.filter((one) => one !== planted);
      return planted.fault.code;
    }
    return undefined;
  }
}

function matches({ on, path, range }: Fault, operation: Operation): boolean {
  if (on !== operation.kind) return false;
  if (typeof path === "string" && path !== operation.path) return false;
  if (path instanceof RegExp && !path.test(operation.path)) return false;
  if (range === undefined) return true;
  const start = operation.position ?? 0;
  return start < range.end && start + (operation.length ?? 0) > range.start;
}

/** For the hash of a trace. */
export const operationNumbers: Readonly<Record<OperationKind, number>> = {
  open: 0,
  create: 1,
  list: 2,
  makeDirectory: 3,
  rename: 4,
  unlink: 5,
  syncDirectory: 6,
  read: 7,
  write: 8,
  sync: 9,
};

/** Operations that change the disk or its durability; `failAfter` counts these. */
export const changingKinds: ReadonlySet<OperationKind> = new Set<OperationKind>([
  "create",
  "makeDirectory",
  "rename",
  "unlink",
  "syncDirectory",
  "write",
  "sync",
]);
