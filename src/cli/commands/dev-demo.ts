/** Runs the shop of `truba dev --demo`, and explains its errors. Loaded on demand. */
import { errorText } from "../../base/errors.ts";
import { TrubaError } from "../../index.ts";
import { CommandFailure } from "../command-failure.ts";
import { openShop } from "../demo/shop.ts";
import { tokenOf } from "../connection-options.ts";

const accessCodes = new Set(["NOAUTH", "WRONGPASS", "NOPERM"]);

/** Resolves with the function that stops the shop. */
export async function startDemo(addresses: readonly string[]): Promise<() => Promise<void>> {
  // The shop keeps running after errors, so print each error code only once.
  const printed = new Set<string>();
  const onError = (error: unknown): void => {
    const kind = error instanceof TrubaError ? error.code : "other";
    if (!printed.has(kind)) process.stderr.write(`shop | ${errorText(error)}\n`);
    printed.add(kind);
  };
  try {
    return await openShop(addresses, { token: tokenOf({ tls: false }), onError });
  } catch (error) {
    if (!(error instanceof TrubaError)) throw error;
    const cause = accessCodes.has(error.code)
      ? `access denied (${error.code}); set TRUBA_TOKEN to a token with the admin role`
      : error.message;
    throw new CommandFailure(`the demo did not start: ${cause}`);
  }
}
