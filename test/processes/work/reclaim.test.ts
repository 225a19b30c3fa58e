/** Handlers outlive restarts of real nodes. `test/long/deploys/main.ts` has all deployments. */
import { suite, test } from "node:test";
import { deployRound } from "../../long/deploys/deploy-rounds.ts";

const small = { count: 4, handlerMs: 0, flags: ["--shutdown-seconds", "4"] };

suite("Q28, S15: restarts under running handlers", { concurrency: true }, () => {
  test("a graceful restart of a server repeats no work", async () => {
    await deployRound({ ...small, nodes: 1, signal: "SIGTERM", transport: "RESP" });
  });

  test("killing each of three nodes repeats no work of an HTTP client", async () => {
    await deployRound({ ...small, nodes: 3, signal: "SIGKILL", transport: "HTTP" });
  });
});
