/** Reads and sets the rate limits of a project and its buckets. */

import { accountPath } from './buckets/requests.ts';
import { call, fetchChecked, unless } from './http.ts';

/** For each second, as decimal numbers. Empty for no limit. */
export interface Rates {
  readonly requests: string;
  readonly bytes: string;
}

/** By bucket. The empty name stands for the project. */
export type RateLimits = ReadonlyMap<string, Rates>;

export const noRates: Rates = { requests: '', bytes: '' };

const requestsHeader = 'X-Account-Quota-Requests-Per-Second';
const bytesHeader = 'X-Account-Quota-Bytes-Per-Second';
const bucketsHeader = 'X-Account-Quota-Bucket-Rates';

/** Includes the buckets without a limit. Undefined if the user may not see the account. */
export async function rateLimitsOf(project: string): Promise<RateLimits | undefined> {
  const answer = await unless(403, fetchChecked(`${accountPath(project)}?format=json`));
  if (answer === undefined) return undefined;
  const header = (name: string) => answer.headers.get(name) ?? '';
  const limits = new Map([['', { requests: header(requestsHeader), bytes: header(bytesHeader) }]]);
  const buckets: readonly { readonly name: string }[] = await answer.json();
  for (const { name } of buckets) limits.set(name, noRates);
  for (const [name, pair] of new URLSearchParams(header(bucketsHeader))) {
    const [requests = '', bytes = ''] = pair.split(',');
    limits.set(name, { requests, bytes });
  }
  return limits;
}

export async function setRateLimits(project: string, limits: RateLimits): Promise<void> {
  const { requests, bytes } = limits.get('') ?? noRates;
  const buckets = [...limits]
    .filter(([name, rates]) => name !== '' && rates.requests + rates.bytes !== '')
    .map(([name, rates]) => `${encodeURIComponent(name)}=${rates.requests},${rates.bytes}`);
  const headers = {
    [requestsHeader]: requests,
    [bytesHeader]: bytes,
    [bucketsHeader]: buckets.join('&'),
  };
  await call(accountPath(project), { method: 'POST', headers });
}
