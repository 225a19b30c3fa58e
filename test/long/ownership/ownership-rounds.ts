/**
 * Eight processes in separate network namespaces contend for one directory. Each round waits for an
 * owner that serves, and then kills or closes it, so that the others race again.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { pick } from "../../../simulator/draws.ts";
import { must } from "../../../src/base/assert.ts";
import { type Random, chance, randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { eventually } from "../../support/checks.ts";
import { Contender } from "./contender.ts";
import { type Owner, OwnershipJournal } from "./ownership-journal.ts";

/** Whoever owns the directory, an exclusive process without `flock` is waiting for it. */
const roles = [
  { shared: false, hasFlock: false },
  { shared: false, hasFlock: false },
  { shared: true, hasFlock: false },
  { shared: true, hasFlock: false },
  { shared: true, hasFlock: false },
  { shared: true, hasFlock: true },
  { shared: true, hasFlock: true },
  { shared: false, hasFlock: true },
] as const;

export interface OwnershipRounds {
  readonly rounds: number;
  /** Chooses the faults. The system's scheduling still differs between runs. */
  readonly seed: number;
  /** How long the owner of the first round is paused. */
  readonly longPauseMs: number;
}

/** Returns a summary. */
export async function ownershipRounds({
  rounds,
  seed,
  longPauseMs,
}: OwnershipRounds): Promise<string> {
  using journal = new OwnershipJournal();
  const random = new SeededRandom(seed);
  const wins = { shared: 0, hasFlock: 0 };
  {
    await using race = new Race(journal, random);
    for (let round = 0; round < rounds; round++) {
      const { contender: owner, role } = await race.nextOwner();
      for (const trait of ["shared", "hasFlock"] as const) if (role[trait]) wins[trait]++;
      // Others connect meanwhile, so they have pushes in flight, and all notice the end at once.
      if (role.shared) await sleep(randomBelow(random, 300));
      if (round === 0) await pause(owner, longPauseMs);
      else if (chance(random, 0.1)) await pause(owner, randomBelow(random, 500));
      await (chance(random, 0.3) ? journal.kill(owner) : owner.attempt("yield"));
      await sleep(randomBelow(random, 50));
      if (chance(random, 0.1)) await journal.kill(race.anyContender());
      else if (chance(random, 0.2)) await pause(race.anyContender(), randomBelow(random, 200));
    }
    await race.nextOwner();
  }
  const waits = journal.count(/^warned .*heartbeat/);
  assert.equal(waits, 0, `${waits} warnings about a heartbeat, which a local disk does not need`);
  return [
    `${rounds} races with one owner (${wins.shared} shared, ${wins.hasFlock} with flock)`,
    `${journal.count(/^killed \d+$/) - roles.length} kills at random moments`,
    `${journal.count(/^killed \d+ before/)} kills and ${journal.count(/^paused/)} pauses between file calls`,
    `an owner paused for ${longPauseMs / 1_000} s`,
    `${await journal.assertStored()} acknowledged tasks stored once`,
  ].join(", ");
}

async function pause({ child }: Contender, forMs: number): Promise<void> {
  child.kill("SIGSTOP");
  await sleep(forMs);
  child.kill("SIGCONT");
}

/** Keeps a process running in each role. */
class Race implements AsyncDisposable {
  readonly #journal: OwnershipJournal;
  readonly #random: Random;
  readonly #contenders: Contender[] = [];
  #lastOwner: Owner | undefined;

  constructor(journal: OwnershipJournal, random: Random) {
    this.#journal = journal;
    this.#random = random;
  }

  async nextOwner() {
    const hasNewOwner = (): boolean => {
      this.#replaceKilled();
      const owner = this.#journal.check();
      if (owner === this.#lastOwner || owner?.hasServed !== true) return false;
      this.#lastOwner = owner;
      return true;
    };
    await eventually(hasNewOwner, () => this.#journal.explain("no process takes over"));
    const at = this.#contenders.findIndex(({ pid }) => pid === this.#lastOwner?.pid);
    return { contender: must(this.#contenders[at]), role: must(roles[at]) };
  }

  anyContender(): Contender {
    return pick(this.#random, this.#contenders);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#contenders.map((contender) => this.#journal.kill(contender)));
  }

  #replaceKilled(): void {
    for (const [at, { shared, hasFlock }] of roles.entries()) {
      // Such an owner has no socket until a process without `flock` has been here.
      if (!shared && hasFlock && this.#lastOwner === undefined) continue;
      const former = this.#contenders[at];
      if (former !== undefined) {
        const end = former.child.signalCode ?? former.child.exitCode;
        if (end === null) continue;
        assert.equal(end, "SIGKILL", `process ${former.pid} ended with ${end}: ${former.stderr}`);
      }
      const options = { hasFlock, hasOwnNetwork: true, faultSeed: this.#random.u32() };
      const contender = new Contender(this.#journal.directory, options);
      this.#contenders[at] = contender;
      void contender.attempt("contend", { shared });
    }
  }
}
