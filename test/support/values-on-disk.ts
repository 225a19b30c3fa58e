/**
 * With TRUBA_TEST_VALUES=1,0 every node of this process keeps all values in its log,
 * without a cache. So the ordinary suites test that every surface can wait for a read.
 */
import { Node } from "../../src/node/node.ts";
import { testValueOptions } from "./value-options.ts";
import { mutate } from "./mutate.ts";

const values = testValueOptions();

if (values !== undefined)
  mutate(
    Node,
    "open",
    (open) => (environment, options) =>
      open(environment, { ...options, values: options.values ?? values }),
  );
