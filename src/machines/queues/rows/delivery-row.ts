/**
 * A task's delivery state, in a separate row. A task without one is waiting and undelivered.
 *
 *     key    f64 number of the task
 *     body    0  u8   0 waiting, 1 delayed, 2 leased, 3 dead; 5 delayed by the wall clock;
 *                     plus 8 if it is also delayed until the leased task of its key ends
 *             1  u32  deliveries so far
 *             5  f64  log time at which the delay or the lease ends, ms; 0 = neither
 *                     for a waiting task: its turn (`serial-groups.ts`); 0 = none
 *            13  f64  number of the operation that delivered it, while it is leased
 *            21       its owner, if any: f64 node, f64 incarnation, f64 connection
 *
 * From feature level 4 on, a dead task has a {@link Death}:
 *
 *             0  plus 16 if it is reported
 *             5  f64  log time of its death, ms
 *            13  [f64 its last lease, until it is reported]
 *            21  [u8 starts and u8 failures of its hook, f64 that hook's deadline, f64 copy of,
 *                 u8 1 if the hook is open]
 *
 * A lease that begins from feature level 4 on always has an owner, which may be `detached`, and:
 *
 *             0  plus 32 if it outlasts its owner
 *            45  f64  log time at which the lease began, ms
 *            53       the name of its worker, in UTF-8; may be empty
 */
import { viewOf } from "../../../base/bytes.ts";
import type { TaskState } from "../../../protocol/results/queue-results.ts";
import type { State } from "../../../state/state.ts";
import type { Table } from "../../../state/table.ts";
import { type Owner, detached, isDetached } from "../../owner.ts";

const tableId = 5;
const keyBytes = 8;
const plainBytes = 13;
const leasedBytes = 21;
const heldBytes = 45;
const describedBytes = 53;
const stateMask = 3;
const delayedByWall = 5;
const flagBlocked = 8;
const flagReported = 16;
const flagOutlasts = 32;
const hookBytes = 40;

export const waiting = 0;
export const delayed = 1;
export const leased = 2;
export const dead = 3;
/** A state is stored as its index in this list, so the order must not change. */
export const taskStates = [
  "waiting",
  "delayed",
  "leased",
  "dead",
] as const satisfies readonly TaskState[];

/** The state of a dead task and of its `onDead` hook. See `deaths.ts`. */
export interface Death {
  readonly deliveries: number;
  /** 0 if it died below feature level 4. */
  readonly diedAtMs: number;
  /** The lease of the delivery in which it died. 0 if its queue had no hook, or once it is reported. */
  readonly lastLease: number;
  readonly isReported: boolean;
  readonly hookStarts: number;
  readonly hookFailures: number;
  /** Whether its latest start has neither failed nor been released. */
  readonly isHookOpen: boolean;
  /** When the hook's lease or back-off ends, or 0. */
  readonly hookUntilMs: number;
  /** For a copy, the number of its dead letter. Otherwise 0. */
  readonly copyOf: number;
}

const noHook = { hookStarts: 0, hookFailures: 0, isHookOpen: false, hookUntilMs: 0, copyOf: 0 };

/** A virtual clock may begin at 0, which here means that the time is unknown. */
export function newDeath(deliveries: number, atMs: number | undefined): Death {
  const diedAtMs = atMs === undefined ? 0 : Math.max(1, atMs);
  return { deliveries, diedAtMs, lastLease: 0, isReported: false, ...noHook };
}

/** What a lease keeps through extensions and reclaims. */
export interface LeaseOrigin {
  readonly sinceMs: number;
  readonly worker: Buffer | undefined;
  readonly outlastsOwner: boolean;
}

export class DeliveryRows {
  readonly table: Table;
  readonly #key = Buffer.alloc(keyBytes);
  readonly #keyView = viewOf(this.#key);

  constructor(state: State) {
    this.table = state.addMovableTable(tableId);
  }

  /** The address of the task's delivery row, or 0. */
  find(number: number): number {
    if (this.table.count === 0) return 0;
    this.#keyView.setFloat64(0, number, true);
    return this.table.find(this.#key, 0, keyBytes);
  }

  /** Returns the state in a delivery row. Address 0 (no row) means that the task is waiting. */
  stateAt(address: number): number {
    return this.#stateByte(address) & stateMask;
  }

  /** Whether the task is delayed until a wall-clock time. */
  isWallClockDelay(address: number): boolean {
    return (this.#stateByte(address) & ~flagBlocked) === delayedByWall;
  }

  /** Whether the task waits for the end of the task that it replaces. */
  isBlocked(address: number): boolean {
    return (this.#stateByte(address) & flagBlocked) !== 0;
  }

  /** Whether the task is delayed after a delivery. Any other delayed task is planned. */
  isRetry(address: number): boolean {
    return this.#stateByte(address) === delayed && this.deliveriesAt(address) > 0;
  }

  /** Returns the turn of a waiting task (see `serial-groups.ts`), or 0. */
  turnAt(address: number): number {
    return this.dueAt(address);
  }

  deliveriesAt(address: number): number {
    if (address === 0) return 0;
    return this.table.slab.buffer(address).readUInt32LE(this.table.bodyStart(address) + 1);
  }

  dueAt(address: number): number {
    if (address === 0) return 0;
    return this.table.f64(address, 5);
  }

  leaseAt(address: number): number {
    return this.table.f64(address, 13);
  }

  numberOf(address: number): number {
    return this.table.slab.view(address).getFloat64(this.table.keyStart(address), true);
  }

  isHeld(address: number): boolean {
    const bytes = this.table.bodyEnd(address) - this.table.bodyStart(address);
    return bytes >= heldBytes && this.table.f64(address, leasedBytes + 16) !== detached.connection;
  }

  /** Whether the lease becomes detached when its owner goes away, instead of ending. */
  outlastsOwner(address: number): boolean {
    return (this.#stateByte(address) & flagOutlasts) !== 0;
  }

  /** When a lease began, or `undefined` if that was below feature level 4. */
  leasedAt(address: number): number | undefined {
    const bytes = this.table.bodyEnd(address) - this.table.bodyStart(address);
    return bytes < describedBytes ? undefined : this.table.f64(address, heldBytes);
  }

  /** Returns a copy, or `undefined` for a lease that began below feature level 4. */
  leaseOriginAt(address: number): LeaseOrigin | undefined {
    const { table } = this;
    const start = table.bodyStart(address) + describedBytes;
    const end = table.bodyEnd(address);
    if (end < start) return undefined;
    const worker =
      end > start ? Buffer.from(table.slab.buffer(address).subarray(start, end)) : undefined;
    return {
      sinceMs: table.f64(address, heldBytes),
      worker,
      outlastsOwner: this.outlastsOwner(address),
    };
  }

  /** Returns the task's owner. Requires that {@link isHeld} is true. */
  ownerAt(address: number): Owner {
    const view = this.table.slab.view(address);
    const at = this.table.bodyStart(address) + leasedBytes;
    return {
      node: view.getFloat64(at, true),
      incarnation: view.getFloat64(at + 8, true),
      connection: view.getFloat64(at + 16, true),
    };
  }

  putWaiting(number: number, deliveries: number): void {
    if (deliveries > 0) this.#put(number, waiting, deliveries, 0);
    else this.remove(number);
  }

  putDelayed(number: number, deliveries: number, dueAtMs: number): void {
    this.#put(number, delayed, deliveries, dueAtMs);
  }

  putUntil(number: number, deliveries: number, wallMs: number): void {
    this.#put(number, delayedByWall, deliveries, wallMs);
  }

  /**
   * Sets the turn of a waiting task. Its group must still block it, because the turn is only read
   * when the task becomes unblocked.
   */
  putTurn(number: number, deliveries: number, turn: number): void {
    this.#put(number, waiting, deliveries, turn);
  }

  /** Delays an undelivered task until {@link unblock}. It keeps its own due time, if any. */
  block(number: number): void {
    const address = this.find(number);
    this.#put(number, this.#stateByte(address) | delayed | flagBlocked, 0, this.dueAt(address));
  }

  unblock(number: number, nowMs: number): void {
    const address = this.find(number);
    const dueAtMs = this.dueAt(address);
    if (this.isWallClockDelay(address)) this.putUntil(number, 0, dueAtMs);
    else if (dueAtMs > nowMs) this.putDelayed(number, 0, dueAtMs);
    else this.putWaiting(number, 0);
  }

  deathAt(address: number): Death {
    const view = this.table.slab.view(address);
    const body = this.table.bodyStart(address);
    const bytes = this.table.bodyEnd(address) - body;
    const death = {
      deliveries: this.deliveriesAt(address),
      diedAtMs: this.dueAt(address),
      lastLease: bytes === plainBytes ? 0 : this.leaseAt(address),
      isReported: (this.#stateByte(address) & flagReported) !== 0,
      ...noHook,
    };
    if (bytes < hookBytes) return death;
    death.hookStarts = view.getUint8(body + 21);
    death.hookFailures = view.getUint8(body + 22);
    death.hookUntilMs = view.getFloat64(body + 23, true);
    death.copyOf = view.getFloat64(body + 31, true);
    death.isHookOpen = view.getUint8(body + 39) === 1;
    return death;
  }

  putDead(number: number, death: Death): void {
    const { deliveries, diedAtMs, lastLease, hookStarts, copyOf } = death;
    const state = death.isReported ? dead | flagReported : dead;
    const hasHook = hookStarts !== 0 || copyOf !== 0;
    if (!hasHook && lastLease === 0) return this.#put(number, state, deliveries, diedAtMs);
    const bytes = hasHook ? hookBytes : leasedBytes;
    const address = this.#prepare(number, state, deliveries, diedAtMs, bytes);
    const view = this.table.slab.view(address);
    const body = this.table.bodyStart(address);
    view.setFloat64(body + 13, lastLease, true);
    if (hasHook) {
      view.setUint8(body + 21, hookStarts);
      view.setUint8(body + 22, death.hookFailures);
      view.setFloat64(body + 23, death.hookUntilMs, true);
      view.setFloat64(body + 31, copyOf, true);
      view.setUint8(body + 39, Number(death.isHookOpen));
    }
    this.table.put(address);
  }

  putLeased(
    number: number,
    deliveries: number,
    dueAtMs: number,
    lease: number,
    owner: Owner,
    origin: LeaseOrigin | undefined,
  ): void {
    let bytes = isDetached(owner) ? leasedBytes : heldBytes;
    if (origin !== undefined) bytes = describedBytes + (origin.worker?.length ?? 0);
    const state = origin?.outlastsOwner === true ? leased | flagOutlasts : leased;
    const address = this.#prepare(number, state, deliveries, dueAtMs, bytes);
    const view = this.table.slab.view(address);
    const body = this.table.bodyStart(address);
    view.setFloat64(body + 13, lease, true);
    if (bytes >= heldBytes) {
      view.setFloat64(body + leasedBytes, owner.node, true);
      view.setFloat64(body + leasedBytes + 8, owner.incarnation, true);
      view.setFloat64(body + leasedBytes + 16, owner.connection, true);
    }
    if (origin !== undefined) {
      view.setFloat64(body + heldBytes, origin.sinceMs, true);
      if (origin.worker) this.table.slab.buffer(address).set(origin.worker, body + describedBytes);
    }
    this.table.put(address);
  }

  /** Extends the current lease until `dueAtMs`. */
  putExtended(address: number, dueAtMs: number): void {
    this.#changeLease(address, dueAtMs, this.isHeld(address) ? this.ownerAt(address) : detached);
  }

  /** Gives the current lease to another owner. */
  putOwner(address: number, owner: Owner): void {
    this.#changeLease(address, this.dueAt(address), owner);
  }

  remove(number: number): void {
    this.#keyView.setFloat64(0, number, true);
    this.table.remove(this.#key, 0, keyBytes);
  }

  #changeLease(address: number, dueAtMs: number, owner: Owner): void {
    const number = this.numberOf(address);
    const lease = this.leaseAt(address);
    const origin = this.leaseOriginAt(address);
    this.putLeased(number, this.deliveriesAt(address), dueAtMs, lease, owner, origin);
  }

  #stateByte(address: number): number {
    if (address === 0) return waiting;
    return this.table.slab.buffer(address)[this.table.bodyStart(address)] as number;
  }

  #put(number: number, state: number, deliveries: number, dueAtMs: number): void {
    this.table.put(this.#prepare(number, state, deliveries, dueAtMs, plainBytes));
  }

  #prepare(
    number: number,
    state: number,
    deliveries: number,
    dueAtMs: number,
    bytes: number,
  ): number {
    this.#keyView.setFloat64(0, number, true);
    const address = this.table.prepare(this.#key, 0, keyBytes, bytes);
    const view = this.table.slab.view(address);
    const body = this.table.bodyStart(address);
    view.setUint8(body, state);
    view.setUint32(body + 1, deliveries, true);
    view.setFloat64(body + 5, dueAtMs, true);
    return address;
  }
}
