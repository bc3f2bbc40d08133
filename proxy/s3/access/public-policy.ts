/** Whether a bucket policy is public, in the sense of Block Public Access. */
import { BlockList, isIP } from 'node:net';
import type { Condition, Statement } from './policy-types.ts';

const sourceKeys =
  /^(aws:(sourceip|sourcearn|sourceaccount|sourcevpc|sourcevpce|principalorgid|userid)|s3:dataaccesspoint)/;

/**
 * A policy is public if it allows any principal without restricting it to fixed sources. As at
 * Amazon, address ranges are fixed up to a /8 of IPv4 and a /32 of IPv6, not counting private
 * ranges. The limit is for the whole policy, so that splitting a range does not evade it.
 */
export function isPublicPolicy(statements: readonly Statement[]): boolean {
  const ranges = new Set<string>();
  for (const { conditions } of statements.filter(admitsStrangers)) {
    const fixed = conditions.filter(isFixed);
    if (fixed[0] === undefined) return true;
    for (const range of fixed[0].values) ranges.add(range);
  }
  return [...ranges].reduce((sum, range) => sum + shareOfLimit(range), 0) > 1;
}

/** For a policy that is not public: whether it admits anyone who comes from certain addresses. */
export const admitsByAddress = (statements: readonly Statement[]): boolean =>
  statements.some(admitsStrangers);

const admitsStrangers = ({ allows, principals, conditions }: Statement): boolean =>
  allows &&
  (principals?.everyone === true || principals?.inverted === true) &&
  conditions.filter(isFixed).every(({ operator }) => operator.endsWith('IpAddress'));

/** The excluded operators also hold for a request that lacks the key. */
const isFixed = ({ operator, key, values }: Condition): boolean =>
  sourceKeys.test(key) &&
  !/Not|Null|IfExists|ForAllValues/.test(operator) &&
  !values.some((value) => /[*?]|\$\{/.test(value));

const privateRanges = [
  ['10.0.0.0', 8],
  ['172.16.0.0', 12],
  ['192.168.0.0', 16],
  ['127.0.0.0', 8],
  ['fc00::', 7],
] as const;

function contains(network: string, bits: number, address: string): boolean {
  const familyOf = (text: string) => (isIP(text) === 6 ? 'ipv6' : 'ipv4');
  const list = new BlockList();
  list.addSubnet(network, bits, familyOf(network));
  return list.check(address, familyOf(address));
}

function shareOfLimit(range: string): number {
  const [network = '', length] = range.split('/');
  const family = isIP(network);
  const bitsMax = family === 4 ? 32 : 128;
  const bits = Number(length ?? bitsMax);
  // Such a value matches no address.
  if (family === 0 || !Number.isInteger(bits) || bits < 0 || bits > bitsMax) return 0;
  const isPrivate = privateRanges.some(
    ([own, least]) => isIP(own) === family && bits >= least && contains(own, least, network),
  );
  if (isPrivate) return 0;
  // An IPv6 range may contain the mapped IPv4 addresses, or lie within them.
  const isIpv4 = family === 4 || contains(network, Math.min(bits, 96), '::ffff:0:0');
  return isIpv4 ? 2 ** (bitsMax - bits - 24) : 2 ** (32 - bits);
}
