/** Parses the expiration time of a secret. */

import { parseIsoTime } from '#common';
import { invalid } from '../failures.ts';

/** Null means that the secret never expires. */
export function expirationOf(input: string | null | undefined, nowUs: number): number | null {
  const text = input?.trim() ?? '';
  if (text === '') return null;
  const refuse = (why: string) =>
    invalid(
      `Provided object does not match schema 'Secret': ${why}. Invalid property: 'expiration'`,
    );
  const at = parseIsoTime(text);
  if (at === undefined) throw refuse("Invalid date for 'expiration'");
  if (at <= nowUs) throw refuse("'expiration' is before current time");
  return at;
}
