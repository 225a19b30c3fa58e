/**
 * Starts the removal of a member and polls any reachable member until it is complete.
 *
 * The member is tracked by id, because a wiped node may take over its name in the meantime. The
 * request identifies it by name, so it is retried only while that id is listed and not yet marked
 * as leaving.
 */
import { errorText, errorTable } from "../../base/errors.ts";
import { codeOf, itemsIn, responseIn } from "../../client/resp/resp-responses.ts";
import type { Removal } from "../../cluster/cluster-view.ts";
import type { MemberStatus } from "../../protocol/cluster-status.ts";
import type { Heartbeat } from "../../protocol/heartbeat.ts";
import { RespError, type RespReply } from "../../protocol/resp/resp-reply.ts";
import { CommandFailure } from "../command-failure.ts";
import { failureOf } from "./node-commands.ts";

export interface RemovalParts {
  /** The client address to try first. */
  readonly address: string;
  /** Sends commands to the given address, like `askNode`. */
  ask(address: string, commands: readonly (readonly string[])[]): Promise<readonly RespReply[]>;
  /** Waits between two checks. */
  pause(): Promise<void>;
  /** Called with each new step. */
  report(step: string): void;
}

/** The member list as reported by one node. */
interface MemberView {
  readonly address: string;
  readonly members: readonly MemberStatus[];
}

/**
 * How often to try starting the removal. A few suffice, as each waits for any election.
 */
const attemptsMaxCount = 4;

export class MemberRemoval {
  /** The member's id, once it is known. */
  id: number | undefined;
  /** Whether the cluster has confirmed that the member is leaving. */
  hasBegun = false;
  /**
   * Whether a newer member has taken the name. Running the command again could remove that member.
   */
  hasSuccessor = false;
  /** The client addresses to try, in order. */
  addresses: readonly string[];
  readonly #removal: Removal;
  readonly #parts: RemovalParts;
  #clusterId: string | undefined;
  #attempts = 0;
  #step = "";

  constructor(removal: Removal, parts: RemovalParts) {
    this.#removal = removal;
    this.#parts = parts;
    this.addresses = [parts.address];
  }

  /** Resolves when the removal is complete. Throws CommandFailure if it does not begin. */
  async run(): Promise<void> {
    const first = await this.#viewAt(this.#parts.address);
    const named = first.members.filter(({ name }) => name === this.#removal.name);
    this.id = (named.find(({ removal }) => removal !== undefined) ?? named[0])?.id;
    this.#learnAddresses(first);
    while (!(await this.#check())) await this.#parts.pause();
  }

  /** Resolves with whether the removal is complete. */
  async #check(): Promise<boolean> {
    const view = await this.#view();
    if (view === undefined) return false;
    const member = view.members.find(({ id }) => id === this.id);
    this.hasSuccessor = view.members.some(
      ({ id, name }) => id !== this.id && name === this.#removal.name,
    );
    if (member === undefined && this.id !== undefined) return true;
    if (member?.removal !== undefined) {
      this.hasBegun = true;
      this.#report(member.removal);
    } else if (!this.hasBegun) await this.#begin(view.address);
    return false;
  }

  async #begin(address: string): Promise<void> {
    const { name, force } = this.#removal;
    const command = ["TRUBA.REMOVEMEMBER", name, ...(force ? ["FORCE"] : [])];
    const reply = await this.#parts.ask(address, [command]).then(
      (replies) => replies.at(-1),
      (error: unknown) => new RespError(`UNKNOWNOUTCOME ${firstLine(error)}`),
    );
    if (!(reply instanceof RespError)) {
      this.id = Number(reply);
      this.hasBegun = true;
      return;
    }
    const isRetryable = reply.code === "UNKNOWNOUTCOME" || errorTable[codeOf(reply.code)].retryable;
    if (!isRetryable) throw failureOf(reply, { address });
    this.#failed(reply.text);
    this.#askLast(address);
  }

  /** Fetches the member list from the first member that responds. */
  async #view(): Promise<MemberView | undefined> {
    let reason = "";
    for (const address of this.addresses) {
      try {
        const view = await this.#viewAt(address);
        this.#learnAddresses(view);
        return view;
      } catch (error) {
        if (!(error instanceof CommandFailure)) throw error;
        reason ||= firstLine(error);
        this.#askLast(address);
      }
    }
    if (this.hasBegun) this.#report("waiting for any member to respond");
    else this.#failed(reason);
    return undefined;
  }

  /** Fetches the member list from one address. Throws CommandFailure. */
  async #viewAt(address: string): Promise<MemberView> {
    const replies = await this.#parts.ask(address, [["HEARTBEAT"], ["TRUBA.MEMBERS"]]);
    const refusal = replies.find((reply) => reply instanceof RespError);
    if (refusal !== undefined) throw failureOf(refusal, { address });
    const { clusterId } = responseIn(replies.at(-2) ?? null) as Heartbeat;
    this.#clusterId ??= clusterId;
    // A different cluster would not list the member either, which would look like success.
    if (clusterId !== this.#clusterId)
      throw new CommandFailure(`the node at ${address} belongs to another cluster`);
    return { address, members: itemsIn(replies.at(-1)) as MemberStatus[] };
  }

  /**
   * Adds the addresses of running members. The leaving one goes last, as it disconnects clients.
   */
  #learnAddresses({ address, members }: MemberView): void {
    const isLeaving = ({ id }: MemberStatus): boolean => id === this.id;
    const others = members.filter((each) => each.up && !each.self && !isLeaving(each));
    const learned = others.map((each) => each.address).filter((each) => each !== "");
    this.addresses = [...new Set([...this.addresses, ...learned])];
    if (members.some((each) => each.self && isLeaving(each))) this.#askLast(address);
  }

  #askLast(address: string): void {
    this.addresses = [...this.addresses.filter((each) => each !== address), address];
  }

  #failed(reason: string): void {
    if (++this.#attempts < attemptsMaxCount) return this.#report(`retrying: ${reason}`);
    throw new CommandFailure(
      `the cluster has not confirmed the removal of ${this.#removal.name}: ${reason}\nRun "truba member list" to see whether it has started and which members are down`,
    );
  }

  #report(step: string): void {
    if (step !== this.#step) this.#parts.report(step);
    this.#step = step;
  }
}

function firstLine(error: unknown): string {
  return errorText(error).replace(/\n.*/s, "");
}
