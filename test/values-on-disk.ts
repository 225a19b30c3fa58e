/**
 * With TRUBA_TEST_VALUES=1,0 every standalone node of this process keeps all values on its disk,
 * without a cache. So the ordinary suites test that every surface can wait for a read.
 */
import { Node } from "../src/node/node.ts";
import { testValueOptions } from "../src/values/value-options.ts";
import { mutate } from "./mutate.ts";

const values = testValueOptions(process.env);

export const hasValuesOnDisk = values !== undefined;

if (hasValuesOnDisk)
  mutate(
    Node,
    "open",
    (open) => (environment, options) =>
      open(
        environment,
        (options.log ?? options.cluster) === undefined
          ? { ...options, values: options.values ?? values }
          : options,
      ),
  );
