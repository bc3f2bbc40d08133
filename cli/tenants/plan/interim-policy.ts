/** The policy of an IAM user between two versions: it allows only what both allow. */
import { isDeepStrictEqual } from 'node:util';
import { isMinioDocument } from '#proxy/s3/access/policy-document';
import type { Policy } from '../file/policy.ts';

type Fields = { readonly [key: string]: Policy };

export const denyingAll: Policy = { Statement: { Effect: 'Deny', Action: '*', Resource: '*' } };

const isFields = (value: Policy | null | undefined): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const listOf = (value: Policy | undefined): readonly Policy[] =>
  value === undefined ? [] : Array.isArray(value) ? value : [value];

function statementsOf(policy: Policy | null, effect: 'Allow' | 'Deny'): Fields[] {
  const all = isFields(policy) ? listOf(policy.Statement).filter(isFields) : [];
  return all.filter(({ Effect }) => Effect === effect).map(({ Sid: _, ...rest }) => rest);
}

/**
 * Whether `wide` applies to every request that `narrow` does. The result errs only towards false.
 */
function covers(wide: Fields, narrow: Fields): boolean {
  const rest = ({ Action: _a, Resource: _r, ...others }: Fields) => others;
  const matches = (pattern: Policy, value: Policy) =>
    pattern === value ||
    (/^[^*?$]*\*$/.test(String(pattern)) && String(value).startsWith(String(pattern).slice(0, -1)));
  const includes = (key: string) =>
    listOf(narrow[key]).every((value) => listOf(wide[key]).some((one) => matches(one, value)));
  return isDeepStrictEqual(rest(wide), rest(narrow)) && includes('Action') && includes('Resource');
}

const within = (others: readonly Fields[]) => (statement: Fields) =>
  others.some((other) => covers(other, statement));

const versionOf = (policy: Policy | null) => (isFields(policy) ? policy.Version : undefined);

/** A statement means something else in another version or dialect. */
const areComparable = (one: Policy | null, other: Policy | null): boolean =>
  ![one, other].some(isMinioDocument) &&
  (one === null || other === null || versionOf(one) === versionOf(other));

/** Whether `next` allows nothing more than `former` does, and denies nothing less. */
export const isNarrower = (next: Policy | null, former: Policy | null): boolean =>
  areComparable(next, former) &&
  statementsOf(next, 'Allow').every(within(statementsOf(former, 'Allow'))) &&
  statementsOf(former, 'Deny').every(within(statementsOf(next, 'Deny')));

/** Null stands for no policy. */
export function interimPolicy(former: Policy | null, next: Policy | null): Policy | null {
  if (!areComparable(former, next)) return denyingAll;
  const [before, after] = [statementsOf(former, 'Allow'), statementsOf(next, 'Allow')];
  const all = [
    ...[...before.filter(within(after)), ...after.filter(within(before))],
    ...[...statementsOf(former, 'Deny'), ...statementsOf(next, 'Deny')],
  ];
  const Statement = [...new Map(all.map((one) => [JSON.stringify(one), one])).values()];
  const Version = versionOf(next ?? former);
  return Statement.length === 0 ? null : { ...(Version && { Version }), Statement };
}
