/** The changes of an alter operation, which follow the queue's name. */
import { type PolicyValues, policies } from "../../../protocol/verbs/queue-policies.ts";
import { type Layout, encode } from "../../layout.ts";
import { type QueueRules, defaultRules, fixedLayout, tailLayout } from "./queue-rules.ts";

export interface RuleChanges {
  /** The policies to change, with their new values. Any other fields are ignored. */
  readonly changed: Partial<PolicyValues>;
  /** Holds the new values of the fixed policies, and the priorities that the queue may gain. */
  readonly rules: QueueRules;
}

const withBits = policies.flatMap(({ name, stored }) =>
  "bit" in stored ? { name, mask: 1 << stored.bit } : [],
);

/**
 * A mask has the bit of each fixed policy that changes. It has grown in two steps, and older
 * versions ignore what follows the rules:
 *
 *     u8      bits 0 to 6, plus 128 if the next byte is there
 *     [u8]    bits 7 to 14
 *             `fixedLayout`
 *     [u8]    bit 15
 *     [tail]  the later policies that change, even to their defaults; only after that byte
 */
export const changesLayout: Layout<RuleChanges> = {
  write(to, { changed, rules }) {
    let mask = 0;
    for (const each of withBits) if (changed[each.name] !== undefined) mask |= each.mask;
    const tail = encode(tailLayout, changed);
    to.u8(mask < 0x80 ? mask : 0x80 | (mask & 0x7f));
    if (mask >= 0x80) to.u8((mask >> 7) & 0xff);
    fixedLayout.write(to, rules);
    if (mask >= 0x8000 || tail.length > 0) to.u8(mask >> 15);
    to.bytesOf(tail);
  },
  read(from) {
    const low = from.u8();
    let mask = low < 0x80 ? low : (low & 0x7f) | (from.u8() << 7);
    const rules = { ...defaultRules, ...fixedLayout.read(from) };
    if (from.at < from.end) mask |= from.u8() << 15;
    const fixed = withBits.filter((each) => (mask & each.mask) !== 0);
    const changed = {
      ...Object.fromEntries(fixed.map(({ name }) => [name, rules[name]])),
      ...tailLayout.read(from),
    };
    return { changed, rules };
  },
};
