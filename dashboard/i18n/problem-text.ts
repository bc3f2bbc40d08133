/**
 * The words for an error, chosen by its code and facts. A server's message is never searched or
 * edited. Where the page has no words for a code, it quotes the message whole.
 */
import type { Facts, Problem } from '../api/http.ts';
import { integer, size, w } from './index.ts';
import { isRightToLeft } from './language.ts';

const words = w.errors;

const own = <T>(table: Readonly<Record<string, T>>, key = ''): T | undefined =>
  Object.hasOwn(table, key) ? table[key] : undefined;

export function problemText({ status, code, facts, message }: Problem): string {
  const lead = own(words.statuses, String(status)) ?? (status < 500 ? words.refused : words.failed);
  return own(withFacts, code)?.(facts) ?? own(words.codes, code) ?? `${lead} ${quoted(message)}`;
}

/** For an operation that failed after its request was accepted. */
export const failureText = ({
  code,
  message,
}: {
  readonly code: string;
  readonly message: string;
}): string => own(words.codes, code) ?? quoted(message);

/** The direction marks stay outside the quotes, so that a copied command contains no marks. */
export const quoted = (message: string): string =>
  words.reported(isRightToLeft ? `\u2066“${message}”\u2069` : `“${message}”`);

/** Undefined if the facts do not suffice. */
const withFacts: Readonly<Record<string, (facts: Facts) => string | undefined>> = {
  'schema-invalid': ({ keyword, wanted = '' }) =>
    keyword === 'blank' || (keyword === 'minLength' && wanted === '1')
      ? words.empty
      : own(words.keywords, keyword)?.(wanted),
  'stack-exists': () => words.codes.duplicate,
  'over-quota': quotaText,
  'router-subnets-overlap': ({ cidr = '', other = '' }) => words.routerOverlap(cidr, other),
};

/** The quotas that do not count resources. */
const quotaUnitBytes = { ram: 2 ** 20, gigabytes: 2 ** 30, backup_gigabytes: 2 ** 30 };

function quotaText({ resource, limit, used, requested }: Facts): string | undefined {
  const name = resource?.split('.').at(-1);
  const label = own(words.quotas, name);
  if (label === undefined || limit === undefined) return undefined;
  const unit = own(quotaUnitBytes, name);
  const amount = (value = '0') => (unit ? size(Number(value) * unit) : integer(Number(value)));
  return words.overQuota(label, amount(used), amount(limit), amount(requested));
}
