/**
 * An error's code and facts, for clients that choose their own words. They are in a header, since
 * the bodies keep OpenStack's shapes and wording.
 */
import type { Facts } from '#common';
import { pointerParts } from './schema.ts';

export const errorHeader = 'X-Pileus-Error';

/** Other facts may be meant for the log alone. */
const published = ['keyword', 'wanted', 'resource', 'limit', 'used', 'requested', 'cidr', 'other'];
const valueLengthMax = 200;

/** The fact `problem` narrows a code that OpenStack uses for many causes. */
export function errorSummary(code: string, facts: Facts): string {
  const summary = new URLSearchParams({ code: String(facts.problem ?? code) });
  const path = typeof facts.at === 'string' ? pointerParts(facts.at) : [];
  const field = facts.field ?? path.findLast((part) => !/^\d+$/.test(part));
  for (const [name, value] of [['field', field], ...published.map((one) => [one, facts[one]])])
    if (value !== undefined) summary.set(String(name), String(value).slice(0, valueLengthMax));
  return summary.toString();
}
