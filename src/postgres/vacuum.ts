/**
 * Frees the space of deleted rows for the next writes. Autovacuum runs once a minute at best,
 * and the tables would grow by everything written in between. It still handles tables that the role
 * does not own, and any failure here. Truncation is off because its lock would block appends.
 *
 * A large table would delay the heartbeats, so it is vacuumed in the background, on a connection
 * that is open only for that time.
 */
import { limits } from "../base/limits.ts";
import type { Clock } from "../base/time/clock.ts";
import type { Lane } from "./lane.ts";
import { quoted } from "./schema.ts";
import type { PostgresSession } from "./session.ts";

const command = "VACUUM (SKIP_LOCKED, TRUNCATE false)";

/** Each vacuum reads the whole indexes, so a pause of this many times its duration follows. */
const pauseRatio = 4;
const pauseMaxMs = 10_000;

type Lanes = Readonly<Record<"side" | "background", Lane>>;

export class Vacuum {
  readonly #lanes: Lanes;
  readonly #schema: string;
  readonly #clock: Clock;
  /** The large tables that have had deletions since their last vacuum began. */
  readonly #due = new Set<string>();
  /** Whether a background vacuum, or the pause after it, is in progress. */
  #isBusy = false;
  /** Whether the last background vacuum failed, for example at a limit on connections. */
  #hasFailed = false;

  constructor(lanes: Lanes, schema: string, clock: Clock) {
    this.#lanes = lanes;
    this.#schema = quoted(schema);
    this.#clock = clock;
  }

  /** Resolves when the small tables are done. Never rejects. */
  async run(names: readonly string[]): Promise<void> {
    const work = async (session: PostgresSession): Promise<void> => {
      for (const table of names.map((name) => `${this.#schema}.${name}`)) {
        const [[bytes] = []] = await session.query("SELECT pg_total_relation_size($1)", [table]);
        const isLarge = Number(bytes) > limits.databaseVacuumMaxBytes;
        if (isLarge) this.#due.add(table);
        if (!isLarge || (this.#hasFailed && Number(bytes) <= limits.databaseVacuumFallbackBytes))
          await session.query(`${command} ${table}`);
      }
    };
    await this.#lanes.side.run(work).catch(() => {});
    if (!this.#isBusy) void this.#runInBackground();
  }

  async #runInBackground(): Promise<void> {
    this.#isBusy = this.#due.size > 0;
    if (!this.#isBusy) return;
    const { background } = this.#lanes;
    const text = `${command} ${[...this.#due].join(", ")}`;
    this.#due.clear();
    const startMs = this.#clock.monotonicMs();
    this.#hasFailed = await background
      .run((session) => session.slowCommand(text, limits.databaseVacuumMaxMs))
      .then(
        () => false,
        () => true,
      );
    background.disconnect();
    const pauseMs = pauseRatio * (this.#clock.monotonicMs() - startMs);
    this.#clock.after(
      this.#hasFailed ? pauseMaxMs : Math.min(pauseMs, pauseMaxMs),
      () => void this.#runInBackground(),
    );
  }
}
