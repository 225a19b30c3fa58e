/**
 * Sends sessions through a misbehaving handler under kill -9, on 1 and 3 nodes. Build first.
 *
 *     node --import tsx test/long/handlers/main.ts [--rounds 10]      1,000 sessions in each round
 */
import { parseArgs } from "node:util";
import { wholeNumber } from "../flags.ts";
import { handlerRounds } from "./handler-rounds.ts";

const { values } = parseArgs({ options: { rounds: { type: "string", default: "10" } } });
const rounds = wholeNumber(values, "rounds");
for (const nodes of [1, 3])
  console.log(await handlerRounds({ nodes, rounds, sessions: rounds * 1_000 }));
