/** Reads the soak's command line, which test/long/soak/main.ts describes, and plans its runs. */
import { existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { refuse } from "../../../scripts/checks/options.mjs";
import { limits } from "../../../src/base/limits.ts";
import { repository } from "../../support/repository.ts";
import { defaultScenarioNames, scenarioNames, scenarioOf } from "./scenarios.ts";
import { type Plan, type TargetName, targetNames } from "./targets.ts";

const mebibyte = 2 ** 20;

/** Exits with code 2 if the command line is invalid. */
export function readOptions(): { plans: Plan[]; cores: number; out: string; seed: number } {
  const values = readFlags();
  const seed = Math.floor(numberOf("seed", values.seed, { min: 0, max: 2 ** 32 }));
  const loadMs = 60_000 * numberOf("minutes", values.minutes, { min: 0.5, max: 10_000 });
  const build = resolve(values.build);
  if (!existsSync(join(build, "dist", "index.js")))
    refuse(`${build} has no dist/index.js; run npm run build there`);
  const given = values["segment-bytes"];
  const segmentBytes = given === undefined ? undefined : segmentBytesOf(given);
  const names = listOf("scenarios", values.scenarios, scenarioNames);
  const plans = listOf<TargetName>("only", values.only, targetNames).flatMap((target) =>
    names.map((name) => {
      const scenario = scenarioOf(name, seed + targetNames.indexOf(target));
      return { target, scenario, loadMs, segmentBytes, build };
    }),
  );
  const cores = numberOf("cores", values.cores, { min: 0.1, max: 1_024 });
  return { plans, cores, out: resolve(values.out), seed };
}

function readFlags() {
  try {
    return parseArgs({
      options: {
        only: { type: "string", default: targetNames.join() },
        scenarios: { type: "string", default: defaultScenarioNames.join() },
        minutes: { type: "string", default: "20" },
        "segment-bytes": { type: "string" },
        cores: { type: "string", default: String(availableParallelism()) },
        seed: { type: "string", default: String(Math.floor(Date.now() / 1_000)) },
        build: { type: "string", default: repository },
        out: { type: "string", default: join(repository, "test-artifacts", "soak") },
      },
    }).values;
  } catch (error) {
    return refuse(`${(error as Error).message}; test/long/soak/main.ts lists the flags`);
  }
}

function segmentBytesOf(text: string): number {
  const bytes = text.endsWith("MiB") ? Number(text.slice(0, -3)) * mebibyte : Number(text);
  const { walSegmentMinBytes: min, walSegmentMaxBytes: max } = limits;
  if (Number.isInteger(bytes) && bytes >= min && bytes <= max) return bytes;
  const range = `${min / mebibyte}MiB to ${max / mebibyte}MiB`;
  return refuse(`--segment-bytes is ${text}; it must be a size from ${range}`);
}

function numberOf(flag: string, text: string, { min, max }: { min: number; max: number }): number {
  const value = Number(text);
  if (value >= min && value <= max) return value;
  return refuse(`--${flag} is ${text}; it must be a number from ${min} to ${max}`);
}

function listOf<Name extends string>(flag: string, text: string, known: readonly Name[]): Name[] {
  return [...new Set(text.split(","))].map(
    (word) =>
      known.find((name) => name === word) ??
      refuse(`--${flag} names "${word}"; it accepts ${known.join(", ")}`),
  );
}
