/** Finds a range that a machine does not use. */
import { bitsOf, cidrAt, cidrOf, overlaps, parseCidr, renderCidr } from './ip.ts';

/** `range`, or the next range of the same size that contains none of `taken`. */
export function firstFreeRange(range: string, taken: readonly string[]): string {
  const used = taken.flatMap((text) => parseCidr(text) ?? []);
  let cidr = cidrOf(range);
  const size = 1n << BigInt(bitsOf(cidr.version) - cidr.prefixLength);
  while (used.some((one) => overlaps(one, cidr)))
    cidr = cidrAt(cidr.version, cidr.first + size, cidr.prefixLength);
  return renderCidr(cidr);
}
