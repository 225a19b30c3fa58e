/**
 * Warns of an atomic group that has succeeded only because its names happen to share one of several
 * partitions. A test with one user passes in that way, and most other users then get CROSSSLOT.
 */
import type { Logger } from "../base/logger.ts";
import type { Channel } from "../protocol/channel.ts";
import type { AnyRequest } from "../protocol/verbs/requests.ts";
import { verbs } from "../protocol/verbs/verbs.ts";
import { keyIn } from "../slots/request-slot.ts";
import { lastSlotKey, slotOfName } from "../slots/slots.ts";

export const crossSlotRemedy =
  "put one tag in braces into all names, as in {shop}mails and {shop}user/7 (a new name is a new queue or record, so drain or copy the old one), or use a new database with one partition, which is the default unless it is spread";

export class ChanceGroups {
  readonly #channel: Channel;
  readonly #logger: Logger;
  #hasChecked = false;

  constructor(channel: Channel, logger: Logger) {
    this.#channel = channel;
    this.#logger = logger;
  }

  /** `requests` are the program's own operations. The group does not wait for the check. */
  succeeded(requests: readonly AnyRequest[]): void {
    if (this.#hasChecked) return;
    const [first, ...others] = requests.flatMap(
      ({ verb, request }) => keyIn(request, verbs[verb].traits.partition) ?? [],
    );
    if (first === undefined) return;
    const slot = slotOfName(first);
    const other = others.find((name) => slotOfName(name) !== slot);
    if (other === undefined) return;
    this.#hasChecked = true;
    // A hint is not worth a second request.
    this.#warnUnlessSinglePartition(first, other).catch(() => {});
  }

  async #warnUnlessSinglePartition(first: string, other: string): Promise<void> {
    const place = await this.#channel.where?.(lastSlotKey);
    if (place === undefined || place.partition === 0) return;
    const text = `an atomic group has succeeded by chance: ${JSON.stringify(first)} and ${JSON.stringify(other)} have no common tag, so the same group with other names can fail with CROSSSLOT; ${crossSlotRemedy}`;
    this.#logger.warn({}, text);
  }
}
